// The types for what a plugin command declares and what it receives when it runs.

import type { Flag, Flags } from './flags.ts'
import type { KubeApi } from './kube/api.ts'
import type { Output } from './output.ts'

/** The manual's entry for each reason, with its URL. */
export type Advice = Readonly<Record<string, { readonly text: string; readonly page: string }>>

export interface Invocation {
  /** The positional argument after the command. */
  readonly name: string | undefined
  readonly flags: Flags
  readonly api: KubeApi
  readonly output: Output
  readonly advice: Advice
}

export interface Command {
  readonly name: string
  /** The argument as the help shows it, such as `[NAME]`. */
  readonly argument: string
  readonly summary: string
  readonly description: string
  readonly examples: readonly string[]
  readonly flags: readonly Flag[]
  /** The RBAC permissions that the command needs in addition to reading RaftClusters. */
  readonly permissions: string
  /** Resolves with the exit code. */
  run(invocation: Invocation): Promise<number>
}
