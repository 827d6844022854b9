// What a command of the plugin declares, and what it is given to run. Types only.

import type { Flag, Flags } from './flags.ts'
import type { KubeApi } from './kube/api.ts'
import type { Output } from './output.ts'

/** The manual's paragraph about a reason, and where it stands. */
export type Advice = Readonly<Record<string, { readonly text: string; readonly page: string }>>

export interface Invocation {
  /** The one word after the command. */
  readonly name: string | undefined
  readonly flags: Flags
  readonly api: KubeApi
  readonly output: Output
  readonly advice: Advice
}

export interface Command {
  readonly name: string
  /** As help shows it: `[NAME]`. */
  readonly argument: string
  readonly summary: string
  readonly description: string
  readonly examples: readonly string[]
  readonly flags: readonly Flag[]
  /** What a Role has to allow, beside reading RaftClusters. */
  readonly rights: string
  /** Resolves with the exit code. */
  run(invocation: Invocation): Promise<number>
}
