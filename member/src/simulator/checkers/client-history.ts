// The LIN check: the clients saw the responses that a single store would give if it handled one
// request at a time (linearizability.ts).

import { CheckFailure, type Checker } from './checker.ts'
import type { Operation } from './history.ts'
import { checkLinearizable } from './linearizability.ts'

export class ClientHistory implements Checker {
  readonly name = 'linearizability'

  finish(operations: readonly Operation[]): void {
    const result = checkLinearizable(operations)
    if (!result.accepted) throw new CheckFailure(this.name, result.explanation)
  }
}
