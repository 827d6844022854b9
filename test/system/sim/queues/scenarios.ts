// All scenarios of BullMQ's backend, by the behaviour that they show.

import { JOB_SCENARIOS } from './job-scenarios.ts'
import { STORE_SCENARIOS } from './store-scenarios.ts'

export const QUEUE_SCENARIOS = { ...STORE_SCENARIOS, ...JOB_SCENARIOS }

export type QueueScenarioName = keyof typeof QUEUE_SCENARIOS
