// Decides from the members' statuses who leads the cluster of `raftbase dev`, and renders its
// table.

import type { Status } from '../../../wire/rest-contract.ts'
import type { PlannedMember, PlannedProcess } from './plan.ts'
import { renderTable } from '../output/table.ts'

/**
 * One member at the last poll. It has a status, or is `silent` (running but not responding),
 * `refusing` (requires a login) or `down` (exited).
 */
export interface MemberView {
  readonly plan: PlannedMember
  readonly seen: Status | 'silent' | 'refusing' | 'down'
}

export interface ClientView {
  readonly plan: PlannedProcess
  readonly isRunning: boolean
}

export interface Leadership {
  /** The name of the leader. */
  readonly leader: string
  /** True if every running member follows it. */
  readonly isAgreed: boolean
}

/**
 * Returns the leader of the highest term, or undefined if there is none. A deposed leader that has
 * not noticed does not count.
 */
export function findLeadership(views: readonly MemberView[]): Leadership | undefined {
  const responded = views.flatMap(({ plan, seen }) =>
    typeof seen === 'string' ? [] : [{ name: plan.name, status: seen }],
  )
  const term = Math.max(...responded.map(({ status }) => status.term ?? 0))
  const leader = responded.find(({ status }) => status.role === 'leader' && status.term === term)
  if (leader === undefined) return undefined
  const { memberId } = leader.status
  const isAgreed = views.every(
    ({ seen }) => seen === 'down' || (typeof seen !== 'string' && seen.leader === memberId),
  )
  return { leader: leader.name, isAgreed }
}

export function renderViews(
  views: readonly MemberView[],
  leadership: Leadership,
  clients: readonly ClientView[] = [],
): string {
  const headings = 'NAME,ROLE,CLIENT URL,PEER URL,API URL,DATA DIRECTORY'.split(',')
  if (views[0]?.plan.program !== undefined) headings.splice(2, 0, 'PORT')
  const rows = views.map((view) => {
    const { name, clientUrl, peerUrl, apiUrl, displayDataDir, program } = view.plan
    const port = program === undefined ? [] : [String(program.port)]
    return [name, roleOf(view, leadership), ...port, clientUrl, peerUrl, apiUrl, displayDataDir]
  })
  for (const { plan, isRunning } of clients) {
    const cells = [plan.name, isRunning ? 'client' : 'down', String(plan.program?.port)]
    rows.push(headings.map((_, column) => cells[column] ?? ''))
  }
  return renderTable(headings, rows)
}

/**
 * Prefers a follower's console, which stays up when the user kills the leader to see what happens.
 */
export function renderConsoleLink(views: readonly MemberView[], { leader }: Leadership): string {
  const responding = views.filter(({ seen }) => typeof seen !== 'string')
  const { plan } = responding.find((view) => view.plan.name !== leader) ?? responding[0]!
  return `console: ${plan.apiUrl}/console/`
}

function roleOf({ plan, seen }: MemberView, { leader }: Leadership): string {
  if (typeof seen === 'string') return seen
  // A deposed leader may not know it yet.
  if (seen.role === 'leader' && plan.name !== leader) return 'follower'
  return seen.role ?? seen.state
}
