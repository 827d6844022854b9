// The metrics of the client memory budget. They are read at each scrape.

import type { Registry } from '../../../../lib/telemetry/metrics.ts'
import type { ByteBudget } from './byte-budget.ts'

export function registerBudgetMetrics(registry: Registry, budget: ByteBudget): void {
  const gauge = (name: string, help: string, read: () => number): void =>
    registry.gaugeFrom({ name: `raftbase_budget_${name}_bytes`, help }, read)
  const counter = (name: string, help: string, read: () => number): void =>
    registry.counterFrom({ name: `raftbase_budget_${name}_total`, help }, read)
  gauge('limit', 'The value of -client-memory-bytes.', () => budget.limitBytes)
  gauge('call', 'Memory of open HTTP/2 calls.', () => budget.callBytes)
  gauge('request', 'Memory of unanswered requests.', () => budget.requestBytes)
  gauge('watcher', 'Memory of watchers.', () => budget.watcherBytes)
  gauge('answer', 'Memory of unread responses, and memory reserved for pending ones.', () => {
    budget.measure()
    return budget.responseBytes
  })
  counter(
    'refused_requests',
    'Requests and watchers rejected for lack of client memory.',
    () => budget.refusedCount,
  )
  counter('paused_answers', 'Times that a response waited for memory.', () => budget.pausedCount)
  counter('closed_connections', 'Slow readers disconnected.', () => budget.disconnectedCount)
}
