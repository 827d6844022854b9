// Cron expressions mean what they mean to a Kubernetes CronJob, and those of 0.2.0 stay valid.

import { expect, test } from 'vitest'
import { parseCron } from '../../lib/cron.ts'

const FRIDAY_NOON_MS = Date.parse('2027-01-01T12:00:00Z')

test.each([
  ['0 0 */1 * MON', '2027-01-04T00:00'],
  ['0 0 2,* * MON', '2027-01-04T00:00'],
  ['0 0 15 * */1', '2027-01-15T00:00'],
  ['0 0 0 15 * ?/1', '2027-01-15T00:00'],
  ['0 0 */2 * MON', '2027-01-03T00:00'],
  ['*/90 * * * *', '2027-01-01T13:00'],
  ['0 */48 * * *', '2027-01-02T00:00'],
  ['0 6,18, * * *', '2027-01-01T18:00'],
  // A CronJob refuses these.
  ['0 0 L * *', '2027-01-31T00:00'],
  ['0 0 3W * *', '2027-01-04T00:00'],
  ['0 0 * * 1#2', '2027-01-11T00:00'],
  ['0 0 * * 7', '2027-01-03T00:00'],
])('%s runs next at %s', (expression, next) => {
  const timetable = parseCron(expression, { timeZone: 'UTC', allowsSeconds: true })
  if ('problem' in timetable) throw new Error(timetable.problem)
  expect(timetable.after(FRIDAY_NOON_MS)).toBe(Date.parse(`${next}:00Z`))
})

test.each([
  ['@every 5m', true, 'use five fields, or six with seconds first, such as'],
  ['0 0 0 * * * *', true, 'use five fields, or six with seconds first, such as'],
  ['@every 5m', false, 'use five fields, such as'],
])('the error for %s offers only what is accepted', (expression, allowsSeconds, advice) => {
  const parsed = parseCron(expression, { timeZone: 'UTC', allowsSeconds })
  expect(parsed).toHaveProperty('problem', expect.stringContaining(advice))
})
