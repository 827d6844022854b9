// What `raftbase dev` knows of its cluster, and when that is worth a table: pure.

import type { Status } from '../../rest/contract.ts'
import type { PlannedMember } from './plan.ts'
import { renderTable } from '../output/table.ts'

/** One member as it was seen last: its own words, `silent` (running but without an answer), `refusing` (asks for a user) or `down` (ended). */
export interface MemberView {
  readonly plan: PlannedMember
  readonly seen: Status | 'silent' | 'refusing' | 'down'
}

export interface Leadership {
  /** Name of the leader. */
  readonly leader: string
  /** Whether every member that has not ended follows it. */
  readonly isAgreed: boolean
}

/** The leader of the highest term; undefined while there is none. A deposed leader that has not noticed does not count. */
export function findLeadership(views: readonly MemberView[]): Leadership | undefined {
  const answered = views.flatMap(({ plan, seen }) =>
    typeof seen === 'string' ? [] : [{ name: plan.name, status: seen }],
  )
  const term = Math.max(...answered.map(({ status }) => status.term ?? 0))
  const leader = answered.find(({ status }) => status.role === 'leader' && status.term === term)
  if (leader === undefined) return undefined
  const { memberId } = leader.status
  const isAgreed = views.every(
    ({ seen }) => seen === 'down' || (typeof seen !== 'string' && seen.leader === memberId),
  )
  return { leader: leader.name, isAgreed }
}

export function renderViews(views: readonly MemberView[], leadership: Leadership): string {
  const headings = 'NAME,ROLE,CLIENT URL,PEER URL,API URL,DATA DIRECTORY'.split(',')
  if (views[0]?.plan.program !== undefined) headings.splice(2, 0, 'PORT')
  const rows = views.map((view) => {
    const { name, clientUrl, peerUrl, apiUrl, shownDataDir, program } = view.plan
    const port = program === undefined ? [] : [String(program.port)]
    return [name, roleOf(view, leadership), ...port, clientUrl, peerUrl, apiUrl, shownDataDir]
  })
  return renderTable(headings, rows)
}

/** Of a follower where one answers: its page stays up while somebody tries what happens when the leader dies. */
export function renderConsoleLink(views: readonly MemberView[], { leader }: Leadership): string {
  const answering = views.filter(({ seen }) => typeof seen !== 'string')
  const { plan } = answering.find((view) => view.plan.name !== leader) ?? answering[0]!
  return `console: ${plan.apiUrl}/console/`
}

function roleOf({ plan, seen }: MemberView, { leader }: Leadership): string {
  if (typeof seen === 'string') return seen
  // A deposed leader may not know it yet.
  if (seen.role === 'leader' && plan.name !== leader) return 'follower'
  return seen.role ?? seen.state
}
