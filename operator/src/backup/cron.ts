// Caches the timetables of backup schedules, and names the field of a schedule that cannot be read.

import { parseCron, type Timetable } from '../../../lib/cron.ts'

interface Fields {
  readonly schedule: string
  readonly timeZone: string
}

/** A message for the user about an invalid field. */
interface Problem {
  readonly problem: string
}

/** At these sizes, a cache is cleared and then refilled on demand. */
const TIMETABLES_MAX = 256
const RESULTS_MAX = 64

/**
 * Caches timetables and their results, which depend only on the arguments. Every reconcile repeats
 * the same queries.
 */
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
  const parsed = parseCron(schedule, { timeZone, allowsSeconds: false })
  if ('problem' in parsed) {
    const field = parsed.field === 'timeZone' ? 'spec.timeZone' : 'spec.schedule'
    return { problem: `${field} ${parsed.problem}` }
  }
  return { after: memoized(parsed.after), upTo: memoized(parsed.upTo) }
}

function memoized(find: Timetable['after']): Timetable['after'] {
  const results = new Map<number, number | undefined>()
  return (ms) => {
    if (!results.has(ms)) {
      if (results.size >= RESULTS_MAX) results.clear()
      results.set(ms, find(ms))
    }
    return results.get(ms)
  }
}
