// Plans the backups and schedules of one cluster, without I/O. Each action is safe by itself, so a
// reconcile may end after any of them.

import type { Observed, Plan } from './model.ts'
import { planDiscards } from './plan-discard.ts'
import { planSchedule } from './plan-schedule.ts'
import { planTakes } from './plan-take.ts'

/**
 * A reconcile has one minute, and shares the rate limit with all clusters. Its writes trigger the
 * next reconcile.
 */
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
