// The times of a schedule. Where clocks go forward, a run in the missing hour happens at its end; where they go back, a run at a
// fixed time happens once. Pure: the library is given every time, and starts no timer.

import { Cron } from 'croner'

export interface Timetable {
  /** The first run after `ms`. */
  after(ms: number): number | undefined
  /** The newest run up to and including `ms`. */
  upTo(ms: number): number | undefined
}

/** The timetable, or what is wrong with the fields in words for people. */
export function readTimetable(
  { schedule, timeZone }: { readonly schedule: string; readonly timeZone: string },
  nowMs: number,
): Timetable | { readonly problem: string } {
  if (timeZone !== 'UTC' && !isTimeZone(timeZone)) {
    const cure = 'use a name of the IANA database, such as Europe/Berlin'
    return { problem: `spec.timeZone ${timeZone} is not known: ${cure}` }
  }
  let cron: Cron
  try {
    // Sloppy ranges are `0/15`, which CronJobs accept too.
    cron = new Cron(schedule, {
      // An offset spares the library its slow look-ups.
      ...(timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: timeZone }),
      mode: '5-part',
      sloppyRanges: true,
      fixedTimeRule: 'no-wildcard',
    })
  } catch (error) {
    const cause = (error instanceof Error ? error.message : '').replace(/^CronPattern: /, '')
    return { problem: `spec.schedule "${schedule}" cannot be read: ${cause}` }
  }
  const timetable: Timetable = {
    after: (ms) => cron.nextRun(new Date(ms))?.getTime(),
    upTo: (ms) => cron.previousRuns(1, new Date(ms - (ms % 1000) + 1000))[0]?.getTime(),
  }
  if (timetable.after(nowMs) !== undefined) return timetable
  return { problem: `spec.schedule "${schedule}" names a day that never comes: choose another` }
}

function isTimeZone(timeZone: string): boolean {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone !== ''
  } catch {
    // The only way to ask.
    return false
  }
}
