// Computes the times of a cron expression, for backup schedules and for the schedules of programs.
// When clocks go forward, a run at a fixed time in the missing hour happens at the end of that hour.
// When they go back, it happens once. The library is given every time and starts no timer.

import { Cron } from 'croner'

/** How many values each field has, from the second to the day of the week. */
const FIELD_SIZES = [60, 60, 24, 31, 12, 7]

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
    cron = new Cron(asCronJobReads(expression), {
      // An offset spares the library its slow look-ups.
      ...(timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: timeZone }),
      mode: allowsSeconds ? '5-or-6-parts' : '5-part',
      // Sloppy ranges are `0/15`, which CronJobs accept too.
      sloppyRanges: true,
      fixedTimeRule: 'no-wildcard',
    })
  } catch (error) {
    const cause = error instanceof Error ? error.message : ''
    // The library's advice on the number of fields includes forms that are refused here.
    if (/exactly .* parts/.test(cause)) {
      const fields = allowsSeconds ? 'five fields, or six with seconds first' : 'five fields'
      return unreadable(expression, `use ${fields}, such as "*/5 * * * *" for every five minutes`)
    }
    return unreadable(expression, cause.replace(/^CronPattern: /, ''))
  }
  return {
    after: (ms) => cron.nextRun(new Date(ms))?.getTime(),
    upTo: (ms) => cron.previousRuns(1, new Date(ms - (ms % 1000) + 1000))[0]?.getTime(),
  }
}

/** Rewrites what the library refuses, or reads otherwise than a Kubernetes CronJob does. */
function asCronJobReads(expression: string): string {
  const fields = expression.trim().split(/\s+/)
  const rewritten = fields.map((field, position) => {
    const size = FIELD_SIZES.at(position - fields.length) ?? Infinity
    const items = field
      .split(',')
      .filter((item) => item !== '')
      // A step beyond the end of the field leaves only the first value.
      .map((item) => item.replace(/(?<=\/)\d+$/, (step) => String(Math.min(Number(step), size))))
    // A wildcard in one day field lets the other decide. The library sees only a leading `*`.
    if (items.some((item) => /^[*?](\/1)?$/.test(item))) return '*'
    return items.join(',') || field
  })
  return rewritten.join(' ')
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
