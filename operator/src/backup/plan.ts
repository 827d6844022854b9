// What is to be done about the backups and schedules of one cluster. Each action is safe by itself, so a pass may end after any of
// them. Pure.

import type { Observed, Plan } from './model.ts'
import { planDiscards } from './plan-discard.ts'
import { planSchedule } from './plan-schedule.ts'
import { planTakes } from './plan-take.ts'

/** A pass has a minute, and shares its requests with all clusters. Its writes wake the next one. */
const ACTIONS_MAX = 20

export function planBackups(observed: Observed): Plan {
  const plans = [
    planTakes(observed),
    ...observed.schedules.map((schedule) => planSchedule(schedule, observed)),
    planDiscards(observed),
  ]
  const waits = plans.flatMap(({ afterMs }) => afterMs ?? [])
  return {
    actions: plans.flatMap(({ actions }) => actions.slice(0, ACTIONS_MAX)),
    afterMs: waits.length === 0 ? undefined : Math.min(...waits),
  }
}
