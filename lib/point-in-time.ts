// A point of a cluster's past as users type it: a revision, a time, or so long ago.

import type { Parsed } from './typed-text.ts'

export type PointInTime =
  | { readonly kind: 'revision'; readonly revision: number }
  | { readonly kind: 'time'; readonly timeMs: number }

export const POINT_FORMS = 'a revision, a time such as 2027-01-31T14:05:00Z, or "10m ago"'

const UNIT_MS = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const
const AGO = /^(\d{1,6}) ?(s|secs?|seconds?|m|mins?|minutes?|h|hours?|d|days?)[ -]ago$/i
const TIME =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$/i

/** Without `nowMs`, a relative time is refused. */
export function parsePointInTime(text: string, nowMs: number | undefined): Parsed<PointInTime> {
  if (/^\d+$/.test(text)) {
    const revision = Number(text)
    if (revision < 1 || !Number.isSafeInteger(revision)) return refused('is not a valid revision')
    return { ok: true, value: { kind: 'revision', revision } }
  }
  const ago = AGO.exec(text)
  if (ago === null) return parseTime(text)
  if (nowMs === undefined) return refused('is relative, so it would differ from member to member')
  const unitMs = UNIT_MS[ago[2]![0]!.toLowerCase() as keyof typeof UNIT_MS]
  return { ok: true, value: { kind: 'time', timeMs: nowMs - Number(ago[1]) * unitMs } }
}

export function showTime(timeMs: number): string {
  return new Date(timeMs).toISOString()
}

export function showPointInTime(point: PointInTime): string {
  return point.kind === 'time' ? showTime(point.timeMs) : `revision ${point.revision}`
}

function parseTime(text: string): Parsed<PointInTime> {
  const match = TIME.exec(text)
  if (match === null) return refused('is neither a revision nor a time')
  const [, day, minute, second = '00', fraction = '', zone] = match
  if (zone === undefined)
    return refused('has no time zone: add Z for UTC, or an offset like +01:00')
  const local = `${day}T${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}`
  const digits = zone.replace(':', '').padEnd(5, '0')
  const offset = /^[+-]/.test(zone) ? `${digits.slice(0, 3)}:${digits.slice(3)}` : 'Z'
  const timeMs = Date.parse(local + offset)
  // Date.parse takes 30 February for a day in March.
  if (Number.isNaN(timeMs) || showTime(Date.parse(`${local}Z`)) !== `${local}Z`) {
    return refused('is not a time that exists')
  }
  return { ok: true, value: { kind: 'time', timeMs } }
}

function refused(reason: string): Parsed<never> {
  return { ok: false, reason }
}
