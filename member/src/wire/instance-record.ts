// The record by which a running program is known to the others. Its key is `instance/ID`, and is
// attached to the program's lease. Programs of different versions read it, and so does the console.

export const INSTANCE_PREFIX = 'instance/'

/** The key holds this as JSON. A reader ignores fields that it does not know. */
export interface InstanceRecord {
  /** The ID is random, and stays the same until the program closes its member or client. */
  readonly id: string
  /** This is the name of the member or pod, or else `HOST/PID`. It need not be unique. */
  readonly name: string
  /** A `member` embeds a member of the cluster, and a `client` connects to it. */
  readonly kind: 'member' | 'client'
  /** The time at which the program first registered, by its own clock. */
  readonly startedAtMs: number
  /** Other programs reach the program here. The library does not interpret it. */
  readonly address?: string | undefined
  readonly data?: unknown
}

/** Returns undefined for any other value, because applications may have own keys in the prefix. */
export function parseInstanceRecord(text: string): InstanceRecord | undefined {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return undefined
  }
  return isInstanceRecord(value) ? value : undefined
}

export function isInstanceRecord(value: unknown): value is InstanceRecord {
  if (typeof value !== 'object' || value === null) return false
  const { id, name, kind, startedAtMs, address } = value as Record<string, unknown>
  return (
    typeof id === 'string' &&
    typeof name === 'string' &&
    (kind === 'member' || kind === 'client') &&
    typeof startedAtMs === 'number' &&
    (address === undefined || typeof address === 'string')
  )
}
