// Compares a live object with the desired one, giving readable paths for the differences, and
// extracts what was stored for the applied fields. The API server omits empty values and normalizes
// quantities, and neither counts as a difference.

import { isSameQuantity } from './quantity.ts'

export interface Difference {
  /** Such as `spec.template.spec.containers[member].image`. */
  readonly path: string
  readonly live: unknown
  readonly desired: unknown
}

/**
 * True if `live` contains everything in `desired`. Fields that the API server or other writers
 * added are ignored. List items are matched by a merge key if one is unique, and otherwise by
 * position.
 */
export function includes(live: unknown, desired: unknown): boolean {
  return differences(live, desired).length === 0
}

/** A null in `desired` requires the field to be absent. */
export function differences(live: unknown, desired: unknown, path = ''): readonly Difference[] {
  if (isPlainlyIncluded(live, desired) || (isAbsent(live) && isEmpty(desired))) return []
  const difference = [{ path, live, desired }]
  if (Array.isArray(desired)) {
    if (!Array.isArray(live)) return difference
    const key = mergeKeyOf(desired)
    return desired.flatMap((item: unknown, position) =>
      differences(
        counterpart(live, item, { key, position }),
        item,
        `${path}[${nameOf(item, key) ?? position}]`,
      ),
    )
  }
  if (!isFields(desired)) return isSameScalar(live, desired, path) ? [] : difference
  if (!isFields(live)) return difference
  return Object.entries(desired).flatMap(([key, value]) =>
    differences(live[key], value, joined(path, key)),
  )
}

/**
 * A fast path that builds no paths, for the usual case of equal values in the same places. A false
 * result is inconclusive.
 */
function isPlainlyIncluded(live: unknown, desired: unknown): boolean {
  if (desired === undefined || live === desired) return true
  if (Array.isArray(desired)) {
    if (!Array.isArray(live) || live.length !== desired.length) return false
    return desired.every((item: unknown, position) => isPlainlyIncluded(live[position], item))
  }
  if (!isFields(desired) || !isFields(live)) return false
  for (const key of Object.keys(desired)) {
    if (!isPlainlyIncluded(live[key], desired[key])) return false
  }
  return true
}

/**
 * Returns the fields of `stored` that `desired` names, so that a later reconcile can check whether
 * they have changed.
 */
export function storedOf(stored: unknown, desired: unknown): unknown {
  if (desired === undefined) return undefined
  if (isAbsent(stored)) return isEmpty(desired) ? desired : null
  if (Array.isArray(desired) && Array.isArray(stored)) {
    const key = mergeKeyOf(desired)
    const items = desired.map((item: unknown, position) => [
      counterpart(stored, item, { key, position }),
      item,
    ])
    const isWhole = items.every(([found]) => found !== undefined)
    return isWhole ? items.map(([found, item]) => storedOf(found, item)) : stored
  }
  if (!isFields(desired) || !isFields(stored)) return stored
  const fields = Object.entries(desired).map(([key, value]) => [key, storedOf(stored[key], value)])
  return Object.fromEntries(fields) as unknown
}

type Fields = Readonly<Record<string, unknown>>

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isAbsent(value: unknown): boolean {
  return value === undefined || value === null
}

/** True for values that the API server does not store, and which therefore read back as absent. */
function isEmpty(value: unknown): boolean {
  if (isAbsent(value) || value === '') return true
  if (Array.isArray(value)) return value.length === 0
  return isFields(value) && Object.values(value).every(isEmpty)
}

function isSameScalar(live: unknown, desired: unknown, path: string): boolean {
  if (live === desired) return true
  if (isAbsent(live) && (desired === false || desired === 0)) return OMITTED_ZEROS.test(path)
  return QUANTITIES.test(path) && isSameQuantity(live, desired)
}

const QUANTITIES = /(?:^|\.)(requests|limits)(\.[^.[\]]+|\[[^\]]+\])$|\.(sizeLimit|divisor)$/
/** The API server does not store these fields when they are false or 0. */
const OMITTED_ZEROS = /\.(readOnly|initialDelaySeconds)$/

const MERGE_KEYS = ['name', 'mountPath', 'key', 'uid', 'port'] as const
type MergeKey = (typeof MERGE_KEYS)[number]

/**
 * Returns the field that identifies a list's items. There may be none, as with several tolerations
 * of one taint.
 */
function mergeKeyOf(items: readonly unknown[]): MergeKey | undefined {
  return MERGE_KEYS.find((key) => {
    const names = new Set(items.map((item) => nameOf(item, key)))
    return !names.has(undefined) && names.size === items.length
  })
}

function nameOf(item: unknown, key: MergeKey | undefined): string | number | undefined {
  if (key === undefined || !isFields(item)) return undefined
  const name = item[key]
  return typeof name === 'string' || typeof name === 'number' ? name : undefined
}

function counterpart(
  live: readonly unknown[],
  item: unknown,
  by: { readonly key: MergeKey | undefined; readonly position: number },
): unknown {
  const { key, position } = by
  if (key === undefined) return live[position]
  return live.find((other) => nameOf(other, key) === nameOf(item, key))
}

function joined(path: string, key: string): string {
  if (!/^\w+$/.test(key)) return `${path}[${key}]`
  return path === '' ? key : `${path}.${key}`
}

/** More fields or longer values would not help a reader. */
const DISPLAY_LIMITS = { fields: 3, letters: 80 } as const

/** Returns text such as `spec.replicas is 5 instead of 3`. */
export function describeDifferences(found: readonly Difference[]): string {
  const displayed = found
    .slice(0, DISPLAY_LIMITS.fields)
    .map(
      ({ path, live, desired }) =>
        `${path} is ${displayValue(live)} instead of ${displayValue(desired)}`,
    )
  const more = found.length - displayed.length
  return [...displayed, ...(more > 0 ? [`${more} more`] : [])].join(', ')
}

function displayValue(value: unknown): string {
  if (isAbsent(value)) return 'absent'
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return text.length > DISPLAY_LIMITS.letters ? `${text.slice(0, DISPLAY_LIMITS.letters)}…` : text
}
