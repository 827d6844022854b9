// Caches the timetables of backup schedules, and names the field of a schedule that cannot be read.

import { parseCron, type Timetable } from '../../../lib/cron.ts'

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
  const parsed = parseCron(schedule, { timeZone, allowsSeconds: false })
  if ('problem' in parsed) {
    const field = parsed.field === 'timeZone' ? 'spec.timeZone' : 'spec.schedule'
    return { problem: `${field} ${parsed.problem}` }
  }
  return { after: remembering(parsed.after), upTo: remembering(parsed.upTo) }
}

function remembering(find: Timetable['after']): Timetable['after'] {
  const answers = new Map<number, number | undefined>()
  return (ms) => {
    if (!answers.has(ms)) {
      if (answers.size >= ANSWERS_MAX) answers.clear()
      answers.set(ms, find(ms))
    }
    return answers.get(ms)
  }
}
