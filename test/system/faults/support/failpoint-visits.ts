// Kills a member at a failpoint, in a chosen role and under load, and starts it again.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import type { FailpointName } from '../../../../member/failpoints.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { type Figure, type FaultRun, PATIENCE_MS } from './fault-run.ts'

/** The number of attempts to catch a member in the desired role. */
const ATTEMPTS = 3
export const ROLES = ['leader', 'follower'] as const

export type Role = (typeof ROLES)[number]

/** Only an idle log reaches these failpoints. Under steady writes it rarely or never does. */
const WHEN_IDLE: readonly FailpointName[] = ['walMarked']

/**
 * With these options every failpoint is reached within a second or two, and a restarted member has
 * little to read. Compaction keeps the state small, so snapshots are due all the time.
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
 * Sets the failpoint, and resolves with the process's output once it has died there. Resolves with
 * undefined if the process did not reach the failpoint.
 */
export async function dies(
  member: MemberProcess,
  name: FailpointName,
): Promise<string | undefined> {
  const { child } = member
  const said = member.output.length
  // Wait for `close` rather than `exit`, so that all of the output has arrived.
  const closed = once(child!, 'close') as Promise<[number | null, NodeJS.Signals | null]>
  child!.send({ failpoints: `${name}=exit` })
  const patience = new AbortController()
  const late = sleep(PATIENCE_MS, undefined, { signal: patience.signal }).catch(() => undefined)
  const ended = await Promise.race([closed, late])
  patience.abort()
  if (ended === undefined) return undefined
  expect(ended[1], `${member.name} at ${name}`).toBe('SIGKILL')
  expect(member.output.slice(said)).toContain(`failpoint ${name}: exit`)
  return lastProcessOutput(member.output)
}

/** Returns the output of a member's last process. Every process first logs its configuration. */
function lastProcessOutput(output: string): string {
  return output.slice(Math.max(0, output.lastIndexOf('"msg":"configuration"')))
}

/**
 * Returns the role that a process had when it exited. It logs each role change before acting on it.
 */
function lastRole(output: string): string {
  const line = output.split('\n').findLast((text) => text.includes('"role changed"'))
  return line === undefined ? 'follower' : (JSON.parse(line) as { to: string }).to
}

interface Visit {
  readonly name: FailpointName
  readonly role: Role
  /** The rate of acknowledged operations per second to reach before the visit. */
  readonly rate: number
}

/**
 * Kills a member at the failpoint, and returns how long it took to become ready again. Returns
 * undefined if no member reached the failpoint in that role.
 */
export async function visit(
  run: FaultRun,
  { name, role, rate }: Visit,
  restart: (member: MemberProcess) => Promise<Figure> = (member) => startAgain(run, member),
): Promise<Figure | undefined> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const leader = await run.leader(run.members)
    const member = role === 'leader' ? leader : run.others(leader)[0]!
    await run.loaded(rate)
    const output = WHEN_IDLE.includes(name)
      ? await run.paused(() => dies(member, name))
      : await dies(member, name)
    if (output === undefined) {
      member.child!.send({ failpoints: '' })
      return undefined
    }
    const back = await restart(member)
    const died = lastRole(output)
    if (died === role) return back
    // Leadership had moved in the meantime, which can happen with few CPUs, so this visit was in
    // the wrong role.
    run.note('visited in another role', `${name} as ${died} instead of ${role}`)
  }
  return undefined
}

export async function startAgain(run: FaultRun, member: MemberProcess): Promise<Figure> {
  run.cluster.start(member)
  return run.ready(member)
}
