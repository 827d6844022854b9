// The error that ends a command with a one-line message, and the plugin's exit codes.

import { EXIT_FAILED, EXIT_USAGE } from '../../lib/process/exit-codes.ts'

/** `status` exits with this if the command succeeded but the cluster needs attention. */
export const EXIT_UNHEALTHY = 3

/** `unreachable` means that the request was not sent, and `broken` that it may have arrived. */
type FailureKind =
  'usage' | 'forbidden' | 'notFound' | 'unreachable' | 'broken' | 'conflict' | 'refused'

export class Failure extends Error {
  readonly kind: FailureKind

  constructor(kind: FailureKind, message: string) {
    super(message)
    this.kind = kind
  }

  get exitCode(): number {
    return this.kind === 'usage' ? EXIT_USAGE : EXIT_FAILED
  }
}

export function isFailure(error: unknown, ...kinds: readonly FailureKind[]): error is Failure {
  return error instanceof Failure && (kinds.length === 0 || kinds.includes(error.kind))
}

/** Returns a Failure as a value, for parts that a command can do without. Bugs still reject. */
export async function orFailure<T>(work: Promise<T>): Promise<T | Failure> {
  try {
    return await work
  } catch (error) {
    if (error instanceof Failure) return error
    throw error
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
