// Computes the times of a cron expression, for backup schedules and for the schedules of programs.
// When clocks go forward, a run at a fixed time in the missing hour happens at the end of that hour.
// When they go back, it happens once. The library is given every time and starts no timer.

import { Cron } from 'croner'

export interface Timetable {
  /** Returns the first run after `ms`. */
  readonly after: (ms: number) => number | undefined
  /** Returns the latest run up to and including `ms`. */
  readonly upTo: (ms: number) => number | undefined
}

interface CronProblem {
  readonly field: 'expression' | 'timeZone'
  /** This text continues a sentence that begins with the caller's name for the field. */
  readonly problem: string
}

/** With `allowsSeconds`, the expression may begin with a sixth field for the second. */
export function parseCron(
  expression: string,
  { timeZone, allowsSeconds }: { readonly timeZone: string; readonly allowsSeconds: boolean },
): Timetable | CronProblem {
  if (timeZone !== 'UTC' && !isTimeZone(timeZone)) {
    const remedy = 'use a name of the IANA database, such as Europe/Berlin'
    return { field: 'timeZone', problem: `${timeZone} is not known: ${remedy}` }
  }
  // The library would take such a text for a single date.
  if (expression.includes(':')) return unreadable(expression, 'cron fields contain no colon')
  let cron: Cron
  try {
    cron = new Cron(expression, {
      // An offset spares the library its slow look-ups.
      ...(timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: timeZone }),
      mode: allowsSeconds ? '5-or-6-parts' : '5-part',
      // Sloppy ranges are `0/15`, which CronJobs accept too.
      sloppyRanges: true,
      fixedTimeRule: 'no-wildcard',
    })
  } catch (error) {
    const cause = error instanceof Error ? error.message : ''
    return unreadable(expression, cause.replace(/^CronPattern: /, ''))
  }
  return {
    after: (ms) => cron.nextRun(new Date(ms))?.getTime(),
    upTo: (ms) => cron.previousRuns(1, new Date(ms - (ms % 1000) + 1000))[0]?.getTime(),
  }
}

function unreadable(expression: string, cause: string): CronProblem {
  return { field: 'expression', problem: `"${expression}" cannot be read: ${cause}` }
}

function isTimeZone(timeZone: string): boolean {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone !== ''
  } catch {
    // Intl has no other way to tell whether it knows a name or an alias.
    return false
  }
}
