// Invariant checks, which stay enabled in production. A violation stops the member, because the
// cluster survives a dead member, whereas an incorrect one can lose data. External input from the
// network, disk or users must never violate an invariant. It is validated and rejected with an
// error.

/**
 * A bug in our own code, with the values needed to debug it. Only the process's top-level handler
 * catches it.
 */
export class InvariantViolation extends Error {
  readonly details: Readonly<Record<string, unknown>>

  constructor(message: string, details: Readonly<Record<string, unknown>>) {
    super(message)
    this.name = 'InvariantViolation'
    this.details = details
  }
}

/**
 * Throws an {@link InvariantViolation} unless `condition` holds. Check one fact per call, and let
 * `message` describe the violation.
 */
export function invariant(
  condition: boolean,
  message: string,
  details: Readonly<Record<string, unknown>> = {},
): asserts condition {
  if (!condition) throw new InvariantViolation(message, details)
}

/** The `default` branch of a switch over a union. It fails to compile if a case is missing. */
export function unreachable(value: never): never {
  throw new InvariantViolation('unreachable case', { value })
}
