// Revisions and times as users type them.

import { expect, test } from 'vitest'
import { parsePointInTime, showPointInTime } from '../../lib/point-in-time.ts'

const NOW_MS = Date.UTC(2027, 0, 31, 12)

test.for([
  ['42', 'revision 42'],
  ['2027-01-31T14:05:06Z', '2027-01-31T14:05:06.000Z'],
  ['2027-01-31t14:05:06.5z', '2027-01-31T14:05:06.500Z'],
  ['2027-01-31 14:05 UTC', '2027-01-31T14:05:00.000Z'],
  ['2027-01-31T14:05:06,123999999+01:00', '2027-01-31T13:05:06.123Z'],
  ['2027-01-31 23:05:06 -0530', '2027-02-01T04:35:06.000Z'],
  ['2028-02-29 14:05:06+02', '2028-02-29T12:05:06.000Z'],
  ['90s ago', '2027-01-31T11:58:30.000Z'],
  ['10 Minutes ago', '2027-01-31T11:50:00.000Z'],
  ['2h-ago', '2027-01-31T10:00:00.000Z'],
  ['revision 42', 'revision 42'],
  ['now', '2027-01-31T12:00:00.000Z'],
  ['1h30m ago', '2027-01-31T10:30:00.000Z'],
  ['1w ago', '2027-01-24T12:00:00.000Z'],
  ['1 day ago', '2027-01-30T12:00:00.000Z'],
] as const)('"%s" is %s', ([text, shown]) => {
  const parsed = parsePointInTime(text, NOW_MS)
  expect(parsed.ok && showPointInTime(parsed.value)).toBe(shown)
})

test.for([
  ['0', 'not a valid revision'],
  ['9007199254740992', 'not a valid revision'],
  ['', 'neither'],
  ['-1', 'neither'],
  ['10m', 'neither'],
  ['2027-01-31', 'neither'],
  ['2027-01-31T14:05:00', 'no time zone'],
  ['2027-02-29T14:05:00Z', 'not a time that exists'],
  ['2027-13-01T14:05:00Z', 'not a time that exists'],
  ['2027-01-31T24:00:00Z', 'not a time that exists'],
  ['2027-01-31T14:05:00+25:00', 'not a time that exists'],
  ['10m ago', 'is relative'],
  ['1M ago', 'unknown unit M'],
  ['10 ago', 'write 10min for minutes'],
  ['999999999w ago', 'more than 50 years'],
] as const)('"%s" is refused: %s', ([text, why]) => {
  const reason = expect.stringContaining(why)
  expect(parsePointInTime(text, undefined)).toEqual({ ok: false, reason })
})
