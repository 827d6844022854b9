// PURE: whether the cluster is well and, if not, what to do: the first thing that the page says. The worst finding wins.

import type { ConsoleState, Figures, MemberState } from '../state.ts'
import { counted, listed, sentence } from './format.ts'

export type Tone = 'good' | 'warn' | 'bad'

export interface Verdict {
  readonly tone: Tone
  readonly title: string
  readonly detail: string
}

/** A member that lags by more is behind; the operator and a promotion draw the same line. */
export const LAG_MAX = 1000
/** Of a disk or a quota. */
export const NEARLY_FULL = 0.9

/** By the reason that /readyz gives. */
const NOT_TAKING_PART: ReadonlyMap<string | undefined, string> = new Map([
  ['starting', 'is starting'],
  ['recovering', 'is reading its log'],
  ['stopping', 'is stopping'],
  ['parked', 'is parked'],
  ['failed', 'has failed'],
])

export function verdictOf(state: ConsoleState): Verdict {
  return (
    ofOwnMember(state) ??
    ofMajority(state) ??
    ofAlarms(state) ??
    ofWarnings(state) ??
    healthy(state)
  )
}

export function diskShare({ diskBytes, diskFreeBytes }: Figures): number | undefined {
  if (diskBytes === undefined || diskFreeBytes === undefined || diskBytes === 0) return undefined
  return 1 - diskFreeBytes / diskBytes
}

export function quotaShare({ quotaBytes, quotaUsedBytes }: Figures): number | undefined {
  return quotaBytes === undefined ? undefined : quotaUsedBytes / quotaBytes
}

function ofOwnMember({
  name,
  notReadyReason,
  directoryProblem,
}: ConsoleState): Verdict | undefined {
  const what = NOT_TAKING_PART.get(notReadyReason)
  if (what === undefined) return undefined
  const tone = notReadyReason === 'parked' || notReadyReason === 'failed' ? 'bad' : 'warn'
  const why = directoryProblem === undefined ? '' : `${sentence(directoryProblem)} `
  return {
    tone,
    title: `${name} ${what}`,
    detail: `${why}The console of another member shows the cluster.`,
  }
}

function ofMajority(state: ConsoleState): Verdict | undefined {
  const { voters, reached, majority } = votersOf(state)
  const leader = leaderOf(state)
  // A follower that is served by a leader need not reach the others.
  const isServed =
    leader !== undefined && leader.id !== state.memberId && state.notReadyReason !== 'unconfirmed'
  if (reached.length < majority && !isServed) {
    const lost = namesOf(voters.filter(({ isReachable }) => !isReachable))
    const detail =
      `${state.name} reaches ${reached.length} of ${voters.length} voters, and ${majority} are needed. ` +
      `Writes through it fail. Bring back ${lost}, or the network to them.`
    return { tone: 'bad', title: 'No majority', detail }
  }
  if (leader !== undefined) return undefined
  return {
    tone: 'bad',
    title: 'No leader',
    detail: 'The members are electing one. Writes wait for it.',
  }
}

function ofAlarms({ members }: ConsoleState): Verdict | undefined {
  const raising = (alarm: string) =>
    members.filter(({ figures }) => figures?.alarms.includes(alarm))
  if (raising('CORRUPT').length > 0) {
    const detail = `The alarm CORRUPT is raised on ${namesOf(raising('CORRUPT'))}. The log there says why.`
    return { tone: 'bad', title: 'Damaged data', detail }
  }
  if (raising('NOSPACE').length === 0) return undefined
  const detail =
    `The disk is full or the quota is reached on ${namesOf(raising('NOSPACE'))}. ` +
    'Delete keys and compact the history, or give the members more room.'
  return { tone: 'bad', title: 'No space', detail }
}

function ofWarnings(state: ConsoleState): Verdict | undefined {
  const { members, name, notReadyReason } = state
  const warn = (title: string, detail = marginOf(state)): Verdict => ({
    tone: 'warn',
    title,
    detail,
  })
  const lost = members.filter(({ isReachable }) => !isReachable)
  if (lost.length > 0) return warn(`${are(lost)} unreachable`)
  if (notReadyReason === 'catchingUp') return warn(`${name} is catching up`)
  if (notReadyReason === 'unconfirmed') {
    return warn(
      `${name} is not ready`,
      'The leader has confirmed none of its reads for some seconds.',
    )
  }
  const behind = members.filter(({ lag = 0 }) => lag > LAG_MAX)
  if (behind.length > 0) return warn(`${are(behind)} behind`)
  const filling = (shareOf: typeof diskShare) =>
    members.filter(({ figures }) => figures !== undefined && (shareOf(figures) ?? 0) >= NEARLY_FULL)
  if (filling(quotaShare).length > 0) {
    return warn(
      'The quota is nearly reached',
      'Delete keys and compact the history, or raise the quota.',
    )
  }
  if (filling(diskShare).length === 0) return undefined
  return warn(
    `${are(filling(diskShare))} nearly out of disk space`,
    'A member with a full disk stores no writes.',
  )
}

function healthy(state: ConsoleState): Verdict {
  return { tone: 'good', title: 'Healthy', detail: marginOf(state) }
}

function marginOf(state: ConsoleState): string {
  const { voters, reached, majority } = votersOf(state)
  const leads = `${leaderOf(state)?.name} leads`
  if (voters.length === 1) return `${leads}, as the only voter.`
  const spare = reached.length - majority
  if (spare <= 0) return `${leads}. Writes stop if another voter fails.`
  return `${leads}. Writes go on if ${counted(spare, 'voter fails', 'voters fail')}.`
}

function votersOf({ members }: ConsoleState) {
  const voters = members.filter(({ role }) => role !== 'learner')
  const reached = voters.filter(({ isReachable }) => isReachable)
  // A member that joins knows no voters yet.
  return { voters, reached, majority: voters.length === 0 ? 0 : Math.floor(voters.length / 2) + 1 }
}

function leaderOf({ members }: ConsoleState): MemberState | undefined {
  return members.find(({ role }) => role === 'leader')
}

function namesOf(members: readonly MemberState[]): string {
  return listed(members.map(({ name, id }) => name || id))
}

/** `n1 is`, `n1 and n2 are`. */
function are(members: readonly MemberState[]): string {
  return `${namesOf(members)} ${members.length === 1 ? 'is' : 'are'}`
}
