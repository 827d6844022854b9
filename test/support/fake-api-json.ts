// A JSON type and helpers for the fake API server.

export type Json = null | boolean | number | string | Json[] | { [field: string]: Json | undefined }

export function isRecord(value: unknown): value is Record<string, Json | undefined> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns the value if it is a string, and the empty string otherwise. */
export function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/**
 * Returns a deep copy. It is many times cheaper than structuredClone, which matters because these
 * objects are copied constantly.
 */
export function cloneJson<Value>(value: Value): Value {
  if (Array.isArray(value)) return value.map((item: unknown) => cloneJson(item)) as Value
  if (!isRecord(value)) return value
  const copy: Record<string, unknown> = {}
  for (const name of Object.keys(value)) copy[name] = cloneJson(value[name])
  return copy as Value
}

/** Compares deeply, ignoring the order of fields. An undefined field equals a missing one. */
export function equalJson(left: Json | undefined, right: Json | undefined): boolean {
  if (left === right) return true
  if (Array.isArray(left) || Array.isArray(right)) {
    if (!Array.isArray(left) || !Array.isArray(right)) return false
    return left.length === right.length && left.every((item, i) => equalJson(item, right[i]))
  }
  if (!isRecord(left) || !isRecord(right)) return false
  for (const name in left) if (!equalJson(left[name], right[name])) return false
  for (const name in right) if (left[name] === undefined && right[name] !== undefined) return false
  return true
}
