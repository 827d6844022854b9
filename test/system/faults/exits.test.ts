// Kills a process at each step that it takes (docs/internals/testing.md, F5, F10, F11): at every failpoint in
// turn, as leader and as follower, and at every step of its very first start.

import { once } from 'node:events'
import { expect, test, vi } from 'vitest'
import { FAILPOINTS, type FailpointName } from '../../../member/failpoints.ts'
import { eventually } from '../../support/eventually.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { pollReady } from '../../support/poll.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { BUSY, dies, type Role, ROLES, visit } from './support/failpoint-visits.ts'
import { FaultRun } from './support/fault-run.ts'
import { statusOf } from './support/status-watch.ts'

/**
 * How often the nightly run visits each failpoint in each role. Every round has its own cluster.
 */
const ROUNDS = IS_NIGHTLY ? Number(process.env['RAFTBASE_TEST_FAULT_ROUNDS'] ?? 1) : 1

vi.setConfig({ testTimeout: IS_NIGHTLY ? 1_500_000 + 300_000 * ROUNDS : 400_000 })

const READY_MS = 5000

/**
 * These failpoints need requests that the load does not make yet, or occur only in a first start.
 */
const NOT_UNDER_LOAD: readonly FailpointName[] = [
  'afterMembership',
  'beforeMembership',
  'compactionStep',
  'directoryLocked',
  'directoryMade',
  'identityBeforeWrite',
  'identityRenamed',
  'identityStored',
  'identityWritten',
  'logRecovered',
]
/** A member reaches these failpoints only when it has fallen behind. */
const BEHIND: readonly FailpointName[] = [
  'snapshotReceiving',
  'snapshotReceived',
  'snapshotCommitted',
  'snapshotRestored',
  'snapshotInstalled',
]
/** A leader reaches these failpoints when it sends such a member a snapshot. */
const HELPING: readonly FailpointName[] = ['snapshotSending', 'snapshotSent']

const UNDER_LOAD = FAILPOINTS.filter(
  (name) =>
    !NOT_UNDER_LOAD.includes(name) &&
    !name.startsWith('segment') &&
    !BEHIND.includes(name) &&
    !HELPING.includes(name),
)

/** Returns the roles in which a member reaches the failpoint. */
function rolesAt(name: FailpointName): readonly Role[] {
  if (name === 'beforeSendAsLeader') return ['leader']
  if (name === 'beforeSendAsFollower') return ['follower']
  return ROLES
}

/** CI visits every eighth failpoint, always the same ones. The nightly run visits all. */
function chosen(places: readonly FailpointName[]): readonly FailpointName[] {
  return IS_NIGHTLY ? places : places.filter((_, i) => i % 8 === 0)
}

/** The rate of acknowledged operations per second during each visit. */
const VISIT_RATE = 20

test('a leader or a follower that exits at any failpoint recovers (F5)', async () => {
  for (let round = 1; round <= ROUNDS; round++) {
    const id = ROUNDS === 1 ? 'F5' : `F5, round ${round}`
    await FaultRun.scenario(id, BUSY, visitAll)
  }
})

async function visitAll(run: FaultRun): Promise<void> {
  const visited: string[] = []
  const unreached: string[] = []
  const fromMs = performance.now()
  for (const name of chosen(UNDER_LOAD)) {
    for (const role of rolesAt(name)) {
      const figure = await visit(run, { name, role, rate: VISIT_RATE })
      if (figure === undefined) unreached.push(`${name} (${role})`)
      else {
        visited.push(`${name} (${role})`)
        run.limitTime(`ready after ${name} (${role})`, READY_MS, figure)
      }
    }
  }
  run.note('places', visited.join(' '))
  run.note('a visit', `${Math.round((performance.now() - fromMs) / visited.length)} ms on average`)
  run.note('not reached', unreached.join(' ') || 'none')
  expect(unreached).toEqual([])
}

/**
 * Waits until the leader has discarded the entries that the member lacks, so that it needs a
 * snapshot.
 */
async function fallBehind(run: FaultRun, member: MemberProcess): Promise<void> {
  const leader = await run.leader(run.others(member))
  const { lastIndex } = await run.status(leader)
  await eventually(
    'the log has moved on',
    async () => ((await run.status(leader)).firstIndex > lastIndex + 1 ? true : undefined),
    { everyMs: 100, explain: () => run.explain() },
  )
}

test('a member that exits during a snapshot transfer catches up later (F5, F34, F39) [nightly]', async () => {
  const load = { workers: 3, keys: 2, valueBytes: 60_000, timeoutMs: 5000, probeEveryMs: 50 }
  await FaultRun.scenario('F5 snapshot', { ...BUSY, load, rate: 10 }, async (run) => {
    for (const name of chosen([...BEHIND, ...HELPING])) {
      const leader = await run.leader(run.members)
      const follower = run.others(leader)[0]!
      await run.cluster.kill(follower)
      await fallBehind(run, follower)
      const isHelper = HELPING.includes(name)
      const dying = isHelper ? leader : follower
      if (!isHelper) run.cluster.start(follower)
      await eventually('the process is there', () =>
        dying.child?.connected === true ? true : undefined,
      )
      const died = dies(dying, name)
      if (isHelper) run.cluster.start(follower)
      expect(await died, `${dying.name} reaches ${name}`).toBeDefined()
      run.cluster.start(dying)
      await run.ready(dying)
      await run.ready(follower)
      run.note('ended at, and back', `${name} (${isHelper ? 'sender' : 'receiver'})`)
    }
  })
})

/** The failpoints of a first start, in the order in which it reaches them. */
const FIRST_START: readonly FailpointName[] = [
  'directoryMade',
  'directoryLocked',
  'segmentCreated',
  'segmentRenamed',
  'segmentNamed',
  'logRecovered',
  'identityBeforeWrite',
  'identityWritten',
  'identityRenamed',
  'identityStored',
  'walReserve',
  'walBeforeWrite',
  'walAfterWrite',
  'walAfterFlush',
]

test('a member killed at any step of its first start completes it the next time (F10) [nightly]', async () => {
  const cluster = await ProcessCluster.create(FIRST_START.length)
  try {
    for (const [i, name] of FIRST_START.entries()) {
      const member = cluster.members[i]!
      const flags = cluster
        .flags(member)
        .map((flag) =>
          flag.startsWith('-initial-cluster=')
            ? `-initial-cluster=${member.name}=http://127.0.0.1:${member.peerPort}`
            : flag,
        )
      member.environment = { RAFTBASE_FAILPOINTS: `${name}=exit` }
      const child = cluster.start(member, flags)
      const [, signal] = (await once(child, 'exit')) as [number | null, string | null]
      expect(signal, `${name}\n${member.output}`).toBe('SIGKILL')
      member.environment = {}
      cluster.start(member, flags)
      await isReady(member)
      const put = await fetch(`${member.api}/v1/kv/k`, { method: 'PUT', body: name })
      expect(put.status).toBe(200)
      expect(await (await fetch(`${member.api}/v1/kv/k`)).text()).toBe(name)
      expect(await cluster.kill(member, 'SIGTERM')).toBe(0)
    }
    console.log(`F10: ended at, and completed the next time: ${FIRST_START.join(' ')}`)
  } finally {
    await cluster.destroy()
  }
})

/**
 * Guarantee 6: at whichever step one of three members is killed, it returns with the same identity
 * to the same cluster.
 */
test('one of three members killed at any step of its first start joins the same cluster the next time (F10)', async () => {
  const steps = chosen(FIRST_START)
  for (const name of steps) {
    const cluster = await ProcessCluster.create(3)
    try {
      const [a, b, victim] = cluster.members as [MemberProcess, MemberProcess, MemberProcess]
      victim.environment = { RAFTBASE_FAILPOINTS: `${name}=exit` }
      const exited = once(cluster.start(victim), 'exit')
      for (const member of [a, b]) cluster.start(member)
      const [, signal] = (await exited) as [number | null, string | null]
      expect(signal, `${name}\n${victim.output}`).toBe('SIGKILL')
      await cluster.agreedLeader({ among: [a, b] })
      const put = await fetch(`${a.api}/v1/kv/k`, { method: 'PUT', body: name })
      expect(put.status).toBe(200)
      victim.environment = {}
      cluster.start(victim)
      await isReady(victim)
      expect(await (await fetch(`${victim.api}/v1/kv/k`)).text()).toBe(name)
      const all = await Promise.all(cluster.members.map(statusOf))
      expect(new Set(all.map((status) => status?.clusterId)).size).toBe(1)
      const ids = all.map((status) => String(status?.memberId)).toSorted()
      for (const status of all) {
        expect(status?.members.map(({ id }) => id).toSorted()).toEqual(ids)
      }
      for (const member of cluster.members) expect(await cluster.kill(member, 'SIGTERM')).toBe(0)
    } finally {
      await cluster.destroy()
    }
  }
  console.log(`F10: one of three ended at, and came back as itself: ${steps.join(' ')}`)
})

test('a member that hits its memory limit while it applies is back within 5 s (F11) [nightly]', async () => {
  const environment = { RAFTBASE_FAILPOINTS: '', NODE_OPTIONS: '--max-old-space-size=96' }
  await FaultRun.scenario('F11', { members: 3, environment }, async (run) => {
    for (const role of ['follower', 'leader'] as const) {
      const leader = await run.leader(run.members)
      const member = role === 'leader' ? leader : run.others(leader)[0]!
      await run.loaded()
      const exited = once(member.child!, 'exit') as Promise<[number | null, string | null]>
      member.child!.send({ failpoints: 'beforeApply=exhaust' })
      const [code, signal] = await exited
      run.note(`${role} out of memory`, `exit code ${code}, signal ${signal}`)
      expect(member.output).toContain('heap out of memory')
      run.cluster.start(member)
      const back = await run.ready(member)
      run.limitTime('ready again', READY_MS, back)
    }
  })
})

async function isReady(member: MemberProcess): Promise<void> {
  const ask = () => pollReady(member.api)
  await eventually(`${member.name} is ready`, ask, { explain: () => member.output })
}
