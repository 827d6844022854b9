// Collects a member's responses to sequential requests, which a separate process sends and times
// (support/asker.ts).

import { fileURLToPath } from 'node:url'
import type { TimedResponse, Order } from '../../../support/asker.ts'
import { TestProcess } from '../../../support/test-process.ts'

const PROGRAM = fileURLToPath(new URL('../../../support/asker.ts', import.meta.url))

export class ResponseTimer {
  readonly answers: TimedResponse[] = []
  readonly #process: TestProcess

  constructor(order: Order) {
    this.#process = TestProcess.fork(['--single-threaded', PROGRAM, JSON.stringify(order)])
    this.#process.child.on('message', (answer) => this.answers.push(answer as TimedResponse))
  }

  /** Resolves once the process has exited. The collected responses remain available. */
  async stop(): Promise<void> {
    await this.#process.kill()
  }
}

/**
 * Describes the responses that exceeded the limit, excluding the time that client and server waited
 * for a CPU.
 */
export function slowerThan(limitMs: number, answers: readonly TimedResponse[]): readonly string[] {
  return answers
    .filter(({ ms, waitedMs }) => ms - waitedMs > limitMs)
    .map(({ ms, waitedMs }) => `${ms.toFixed(1)} ms, of which held up ${waitedMs.toFixed(1)} ms`)
}

/** Returns a printable summary of the response times. */
export function summaryOf(answers: readonly TimedResponse[]): string {
  const part = (of: (answer: TimedResponse) => number, share: number): string => {
    const sorted = answers.map(of).toSorted((a, b) => a - b)
    return sorted[Math.floor((sorted.length - 1) * share)]!.toFixed(1)
  }
  const whole = (share: number): string => part(({ ms }) => ms, share)
  const own = part(({ ms, waitedMs }) => ms - waitedMs, 1)
  return `${answers.length} answers, median ${whole(0.5)}, p99 ${whole(0.99)}, slowest ${whole(1)} ms; slowest beside what was held up ${own} ms`
}
