// The times of a schedule. Where clocks go forward, a run in the missing hour happens at its end; where they go back, a run at a
// fixed time happens once. Pure: the library is given every time, and starts no timer.

import { Cron } from 'croner'

export interface Timetable {
  /** The first run after `ms`. */
  after(ms: number): number | undefined
  /** The newest run up to and including `ms`. */
  upTo(ms: number): number | undefined
}

interface Fields {
  readonly schedule: string
  readonly timeZone: string
}

/** What is wrong with the fields, in words for people. */
interface Problem {
  readonly problem: string
}

/** Beyond these, all are dropped and made again when they are asked for. */
const TIMETABLES_MAX = 256
const ANSWERS_MAX = 64

/** Keeps timetables and their answers, which depend on nothing but the question: every pass asks the same again. */
export class Timetables {
  readonly #known = new Map<string, Timetable | Problem>()

  read(fields: Fields, nowMs: number): Timetable | Problem {
    const { schedule, timeZone } = fields
    const key = JSON.stringify([schedule, timeZone])
    const timetable = this.#known.get(key) ?? timetableOf(fields)
    if (!this.#known.has(key) && this.#known.size >= TIMETABLES_MAX) this.#known.clear()
    this.#known.set(key, timetable)
    if ('problem' in timetable || timetable.after(nowMs) !== undefined) return timetable
    return { problem: `spec.schedule "${schedule}" names a day that never comes: choose another` }
  }
}

function timetableOf({ schedule, timeZone }: Fields): Timetable | Problem {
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
  return {
    after: remembering((ms) => cron.nextRun(new Date(ms))),
    upTo: remembering((ms) => cron.previousRuns(1, new Date(ms - (ms % 1000) + 1000))[0]),
  }
}

function remembering(find: (ms: number) => Date | null | undefined): Timetable['after'] {
  const answers = new Map<number, number | undefined>()
  return (ms) => {
    if (!answers.has(ms)) {
      if (answers.size >= ANSWERS_MAX) answers.clear()
      answers.set(ms, find(ms)?.getTime())
    }
    return answers.get(ms)
  }
}

function isTimeZone(timeZone: string): boolean {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone !== ''
  } catch {
    // The only way to ask.
    return false
  }
}
