// Ends a member at a failpoint, in a chosen role and under load, and starts it again.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import type { FailpointName } from '../../../member/failpoints.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { type Figure, type FaultRun, PATIENCE_MS } from './fault-run.ts'

/** To find a member in the role that a visit wants. */
const ATTEMPTS = 3
export const ROLES = ['leader', 'follower'] as const

export type Role = (typeof ROLES)[number]

/** What a log does that has become idle: beside steady writes seldom, or never. */
const WHEN_IDLE: readonly FailpointName[] = ['walMarked']

/**
 * Every place is reached within a second or two, and a member that starts again has little to read: snapshots are due all the
 * time because the state stays small, which it does because history goes.
 */
export const BUSY = {
  members: 3,
  flags: ['-snapshot-log-bytes=65536', '-auto-compaction-retention=1s'],
  environment: { RAFTBASE_FAILPOINTS: '' },
  load: {
    workers: 4,
    keys: 4,
    valueBytes: 4000,
    probeEveryMs: 0,
    roundMs: 5,
    timeoutMs: 3000,
  },
} as const

/**
 * Sets the failpoint and resolves once the process has died of it, with all that this process said; undefined: it did not get
 * there.
 */
export async function dies(
  member: MemberProcess,
  name: FailpointName,
): Promise<string | undefined> {
  const { child } = member
  const said = member.output.length
  // Closed, not only gone: then nothing that it said is still on its way.
  const closed = once(child!, 'close') as Promise<[number | null, NodeJS.Signals | null]>
  child!.send({ failpoints: `${name}=exit` })
  const patience = new AbortController()
  const late = sleep(PATIENCE_MS, undefined, { signal: patience.signal }).catch(() => undefined)
  const ended = await Promise.race([closed, late])
  patience.abort()
  if (ended === undefined) return undefined
  expect(ended[1], `${member.name} at ${name}`).toBe('SIGKILL')
  expect(member.output.slice(said)).toContain(`failpoint ${name}: exit`)
  return lifeIn(member.output)
}

/** What the last process said of all that a member's processes said: the first is always how it is configured. */
function lifeIn(output: string): string {
  return output.slice(Math.max(0, output.lastIndexOf('"msg":"configuration"')))
}

/** The role that a process had at its end: it says each change before anything follows from it. */
function lastRole(life: string): string {
  const line = life.split('\n').findLast((text) => text.includes('"role changed"'))
  return line === undefined ? 'follower' : (JSON.parse(line) as { to: string }).to
}

interface Visit {
  readonly name: FailpointName
  readonly role: Role
  /** Acknowledged operations a second before it. */
  readonly rate: number
}

/** How long a member took to be ready again after it had ended there; undefined: it did not get there in that role. */
export async function visit(
  run: FaultRun,
  { name, role, rate }: Visit,
  restart: (member: MemberProcess) => Promise<Figure> = (member) => startAgain(run, member),
): Promise<Figure | undefined> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const leader = await run.leader(run.members)
    const member = role === 'leader' ? leader : run.others(leader)[0]!
    await run.loaded(rate)
    const life = WHEN_IDLE.includes(name)
      ? await run.paused(() => dies(member, name))
      : await dies(member, name)
    if (life === undefined) {
      member.child!.send({ failpoints: '' })
      return undefined
    }
    const back = await restart(member)
    const died = lastRole(life)
    if (died === role) return back
    // The leadership had moved meanwhile, as it may where processors are few: this was a visit, and not the one wanted.
    run.note('visited in another role', `${name} as ${died} instead of ${role}`)
  }
  return undefined
}

export async function startAgain(run: FaultRun, member: MemberProcess): Promise<Figure> {
  run.cluster.start(member)
  return run.ready(member)
}
