// The cases of an archive's ownership that the simulated instances (sim/discovery/owning.ts) do not
// reach: long waits, rolled-back disks, the operator's archiver, the index, and tidying up.

import { expect, test } from 'vitest'
import { credentialsFrom } from '../../../../member/src/server/discovery/secret.ts'
import { BackupFailure } from '../../../../member/src/server/backup/failure.ts'
import { currentTimelines, endOf } from '../../../../member/src/server/archive/ancestry.ts'
import {
  nameOf as fileNameOf,
  noteOf,
  timelinesOf,
} from '../../../../member/src/server/archive/catalog.ts'
import { decideStart, DEPLOY_MS_MAX } from '../../../../member/src/server/archive/decide-start.ts'
import {
  type Deployment,
  discoveredDeployment,
} from '../../../../member/src/server/archive/deployment.ts'
import { deleteTimeline, handOver } from '../../../../member/src/server/archive/hand-over.ts'
import { Overview } from '../../../../member/src/server/archive/overview.ts'
import {
  decideOwnership,
  type StorePhase,
} from '../../../../member/src/server/archive/decide-ownership.ts'
import { seal } from '../../../../member/src/server/archive/sealed-file.ts'
import { StartWatch } from '../../../../member/src/server/archive/start-watch.ts'
import { MemoryArchive } from '../../../support/memory-archive.ts'
import { ArchiveRig, LogOnlyCluster } from './archive-rig.ts'

const NOW_MS = 1_893_456_010_000
const clock = { wallMs: () => NOW_MS, monotonicMs: () => 0 }
const OWN = { isContinuable: true, deployment: ['a'.repeat(16)] }

const idOf = (n: number): string => String(n).padStart(16, '0')
const nameOf = (n: number): string => `${idOf(n)}-1`

/** Returns an archive in which each timeline has ended, and was restored as the next. */
function chainOf(length: number, revisionOf = (n: number) => n + 2): MemoryArchive {
  const names = Array.from({ length }, (_, n) => {
    const stem = `${nameOf(n)}/${idOf(n + 2)}-t${n}-r${revisionOf(n)}`
    const own = ['base', 'live', 'ready', 'end'].map((kind) => `${stem}-${idOf(n)}.${kind}`)
    return n === length - 1 ? own : [...own, `${stem}-${idOf(n + 1)}.child`]
  })
  return new MemoryArchive(names.flat().map((name) => [name, new Uint8Array(1)]))
}

async function startOf(store: MemoryArchive): Promise<string> {
  const listing = await new Overview({ store, keys: [], clock }).list()
  const decision = decideStart({ listing, nowMs: NOW_MS, unchangedMs: 0, mayCreate: true })
  if (decision.type === 'restore') return decision.timeline
  return decision.type === 'wait' ? decision.reason : decision.type
}

function tags(...secrets: string[]) {
  return discoveredDeployment(credentialsFrom(secrets).ca)
}

function lose(store: MemoryArchive, pattern: RegExp): void {
  for (const name of store.files.keys()) if (pattern.test(name)) store.files.delete(name)
}

test('the tag of a secret and the names of the notes are those that archives already have', () => {
  expect(tags('0123456789abcdef'.repeat(2))).toEqual(['118ca49a4750a557'])
  const kinds = ['owner', 'handOver', 'fork', 'rejected'] as const
  expect(kinds.map((kind) => fileNameOf('t', noteOf(kind, 's'))).join(' ')).toBe(
    't/owner-s t/heir-s t/rival-s t/rejected-s',
  )
})

/** Adds a timeline that was restored from the end of the rig's own, and has this writer. */
function addSuccessor(rig: ArchiveRig, n: number, tag: string): void {
  const own = rig.store.timelines[0]!
  const facts = { ...endOf(own), timeMs: rig.cluster.timeMs, clusterId: idOf(n) }
  for (const name of [
    fileNameOf(own.name, { ...facts, kind: 'child' }),
    fileNameOf(nameOf(n), { ...facts, kind: 'base' }),
    fileNameOf(nameOf(n), { ...facts, kind: 'live' }),
    fileNameOf(nameOf(n), noteOf('owner', tag)),
  ]) {
    rig.store.files.set(name, new Uint8Array(1))
  }
}

async function restartAs(rig: ArchiveRig, phase: StorePhase, deployment: Deployment) {
  rig.process.kill()
  await rig.start([], { isContinuable: true, deployment, phase: () => phase })
  await rig.pass(2000)
  return rig.archiver.verdict
}

const [OLD, NEW, STRAY] = ['a'.repeat(16), 'b'.repeat(16), 'c'.repeat(16)]

test.for([
  ['the former secret', OLD, NEW, 'replaced'],
  ['the new secret', NEW, OLD, 'replaced'],
  ['the new secret', NEW, STRAY, 'free'],
] as const)(
  'after a rotation, a store with %s (%s) beside a successor with %s is %s',
  async ([, own, successor, verdict]) => {
    const rig = await ArchiveRig.started({}, [], OWN)
    await restartAs(rig, 'serving', [NEW, OLD])
    await restartAs(rig, 'serving', [NEW])
    addSuccessor(rig, 7, successor)
    expect(await restartAs(rig, 'serving', [own])).toBe(verdict)
  },
)

test.for([
  ['a rotation', [NEW, OLD], 'replaced'],
  ['a stray copy of its data', [NEW], 'free'],
] as const)('a store whose timeline has grown after %s (%s) is %s', async ([, first, verdict]) => {
  const rig = await ArchiveRig.started({}, [], OWN)
  rig.process.kill()
  await rig.pass(60_000)
  await restartAs(rig, 'serving', first)
  await restartAs(rig, 'serving', [NEW])
  await rig.write(3)
  rig.process.kill()
  await rig.pass(60_000)
  rig.cluster.rollBack(2)
  expect(await restartAs(rig, 'starting', [OLD])).toBe(verdict)
  expect(rig.archiver.isLockedOut).toBe(true)
})

test('an instance with only a former secret restores nothing that may still run', async () => {
  const rig = await ArchiveRig.started({}, [], OWN)
  await restartAs(rig, 'serving', [NEW, OLD])
  await restartAs(rig, 'serving', [NEW])
  const watchAs = (...deployment: string[]) => {
    const watch = new StartWatch({ deployment, store: rig.store, keys: [], clock: rig.process })
    return async (isConfirmed = false) => {
      const decision = await watch.look({ mayCreate: true, isConfirmed })
      return decision.type === 'wait' ? decision.reason : decision.type
    }
  }
  const early = watchAs(OLD)
  await early()
  await rig.write(1)
  expect(await early()).toBe('notOurs')
  rig.process.kill()
  const late = [watchAs(OLD), watchAs(NEW), watchAs(STRAY)] as const
  for (const look of late) await look()
  await rig.pass(35_000)
  const outcomes = await Promise.all(late.map((look) => look()))
  expect([...outcomes, await late[0](true)]).toEqual(['unconfirmed', ...Array(3).fill('restore')])
  await restartAs(rig, 'serving', [NEW])
  rig.archiver.finish()
  await rig.pass(2000)
  expect(await watchAs(OLD)()).toBe('restore')
})

test('a successor that a person has given up lends no proof to a later stray copy', async () => {
  const rig = await ArchiveRig.started({}, [], OWN)
  const own = rig.timeline.name
  await rig.write(1)
  addSuccessor(rig, 7, OLD)
  await rig.write(1)
  await handOver({ store: rig.store, keys: [], clock: rig.process }, own)
  addSuccessor(rig, 8, STRAY)
  expect(await restartAs(rig, 'serving', [OLD])).toBe('free')
})

const IS_SAFE = /^the archive has every write/
const MAY_LACK = /^the other history may lack writes .* To keep them, run .*snapshot save/

test.for([
  ['is as it was restored', 0, 0, true, IS_SAFE],
  ['has a later write', 0, 1, true, /lacks the writes .* after revision 4\. To keep them/],
  ['is older, and has reached the same revision with other writes', 2, 2, true, MAY_LACK],
  ['was rolled back', 2, 0, false, IS_SAFE],
  ['was rolled back, and has a write of its own', 2, 1, false, MAY_LACK],
] as const)(
  'the remedy compares the archive with a disk that %s',
  async ([, lostCount, writeCount, hasSuccessor, remedy]) => {
    const rig = await ArchiveRig.started({}, [], OWN)
    await rig.write(3)
    rig.process.kill()
    if (hasSuccessor) addSuccessor(rig, 7, OLD)
    rig.cluster.rollBack(lostCount)
    await rig.write(writeCount)
    expect(await restartAs(rig, 'starting', [OLD])).toBe('replaced')
    expect(rig.archiver.report().failures[0]!.cure).toMatch(remedy)
  },
)

test('the remedy does not promise that a recovered successor has every write', async () => {
  const rig = await ArchiveRig.started({}, [], OWN)
  await rig.write(3)
  rig.process.kill()
  // A recovery from a survivor that lacked the last write leaves these same files.
  addSuccessor(rig, 7, OLD)
  await restartAs(rig, 'starting', [OLD])
  expect(rig.archiver.report().failures[0]!.cure).toMatch(/a recovery has given up.* aside/)
})

test('a comparison that fails keeps the store closed, and promises nothing', async () => {
  const rig = await ArchiveRig.started({}, [], OWN)
  await rig.write(3)
  addSuccessor(rig, 7, OLD)
  rig.damage(rig.store.timelines[0]!.files.find(({ revision }) => revision === 4)!.name)
  expect(await restartAs(rig, 'starting', [OLD])).toBe('replaced')
  expect(rig.archiver.report().failures[0]!.cure).toMatch(MAY_LACK)
})

test('an instance gives up once it has watched its own deployment for longer than a deploy', async () => {
  const rig = await ArchiveRig.started({ cleanupMs: 600_000 }, [], OWN)
  const watch = new StartWatch({ ...OWN, store: rig.store, keys: [], clock: rig.process })
  const reasons: unknown[] = []
  for (let waitedMs = 0; waitedMs < DEPLOY_MS_MAX + 120_000; waitedMs += 60_000) {
    reasons.push({ reason: '', ...(await watch.look({ mayCreate: true })) }.reason)
    await rig.pass(60_000)
  }
  expect(reasons).toEqual([...Array.from({ length: 16 }, () => 'inUse'), 'notOurs'])
})

test('a rolled-back disk neither serves nor writes until it is chosen', async () => {
  const options = { ...OWN, phase: () => 'starting' as const }
  const rig = await ArchiveRig.started({}, [], options)
  await rig.write(3)
  rig.process.kill()
  rig.cluster.rollBack(2)
  const before = [...rig.store.files.keys()]
  await rig.start([], options)
  expect([rig.archiver.verdict, [...rig.store.files.keys()]]).toEqual(['replaced', before])
  const [chosen] = /\w+-2/.exec(rig.archiver.report().failures[0]!.cure)!
  await handOver({ store: rig.store, keys: [], clock }, chosen)
  await rig.pass(10_000)
  expect(rig.archiver.verdict).toBe('free')
  expect(currentTimelines(rig.store.timelines).map(({ name }) => name)).toEqual([chosen])
})

test.for([
  [true, true, 1],
  [true, false, 1],
  [false, true, 1],
  [false, false, 2],
] as const)(
  'if the first archiver is continuable (%s), and that of another cluster (%s), there are %i timelines',
  async ([first, second, count]) => {
    const rig = await ArchiveRig.started({}, [], { isContinuable: first })
    rig.process.kill()
    rig.cluster = new LogOnlyCluster(rig.world)
    await rig.start([], { isContinuable: second })
    expect(rig.store.timelines).toHaveLength(count)
    const codes = rig.archiver.report().failures.map(({ code }) => code)
    expect(codes).toEqual(count === 1 ? ['ARCHIVE_IN_USE'] : [])
  },
)

test('the index spares the listing of 1,000 timelines, and counts only while it fits', async () => {
  const store = chainOf(1001)
  await new Overview({ store, keys: [], clock }).maybeExtend(store.timelines)
  expect(await new Overview({ store, keys: [], clock }).list()).toHaveLength(4)
  expect(await startOf(store)).toBe(nameOf(1000))
  const index = [...store.files.keys()].at(-1)!
  const damaged = new MemoryArchive([...store.files, [index, new Uint8Array(9)]])
  expect(await startOf(damaged)).toBe(nameOf(1000))
  lose(store, new RegExp(`^${nameOf(1000)}`))
  expect(await startOf(store)).toBe(nameOf(999))
})

/** Writes an index as 0.7.0 does. */
function addOldIndex(store: MemoryArchive, atMs: number, index: object): Promise<unknown> {
  const name = `index-${atMs}/superseded`
  const content = Buffer.from(JSON.stringify({ ...index, surveyedAtMs: atMs }))
  return store.write(name, seal([content], { name, keys: [] }))
}

test('a chosen store is not hidden under the name of its expired timeline', async () => {
  const rig = await ArchiveRig.started({}, [], OWN)
  await rig.write(1)
  rig.process.kill()
  const { store, timeline } = rig
  const options = { store, keys: [], clock }
  addSuccessor(rig, 1, OWN.deployment[0]!)
  lose(store, new RegExp(`^${timeline.name}`))
  await handOver(options, timeline.name)
  // The command of 0.7.0 leaves the index in place.
  await addOldIndex(store, NOW_MS, { current: nameOf(1), superseded: [timeline.name] })
  const write = store.write.bind(store)
  const wasIndexed: boolean[] = []
  store.write = async (name, chunks) => {
    if (name.startsWith(timeline.name))
      wasIndexed.push((await new Overview(options).surveyedAtMs()) !== undefined)
    return write(name, chunks)
  }
  await rig.start([], OWN)
  await rig.pass(10_000)
  expect(new Set(wasIndexed)).toEqual(new Set([false]))
  const listed = timelinesOf(await new Overview(options).list())
  expect(currentTimelines(listed).map(({ name }) => name)).toEqual([timeline.name])
})

test('a hand-over discards an index that hides the chosen timeline', async () => {
  const store = chainOf(2)
  lose(store, /\.child$/)
  await addOldIndex(store, NOW_MS, { current: nameOf(1), superseded: [nameOf(0)] })
  await handOver({ store, keys: [], clock }, nameOf(0))
  expect(await startOf(store)).toBe(nameOf(0))
})

test('a survey discards an index that hides the current timeline', async () => {
  const store = chainOf(2)
  await addOldIndex(store, NOW_MS, { current: nameOf(0), superseded: [nameOf(1)] })
  await new Overview({ store, keys: [], clock }).rebuild(store.timelines)
  expect(await startOf(store)).toBe(nameOf(1))
})

test('the index hides no end that exceeds the current one, even if 0.7.0 wrote it', async () => {
  const store = chainOf(6, (n) => (n === 0 ? 900 : n + 2))
  let nowMs = NOW_MS
  const overview = new Overview({ store, keys: [], clock: { ...clock, wallMs: () => ++nowMs } })
  const revisions = async () => {
    const ends = await new Overview({ store, keys: [], clock }).highestEnds()
    return ends.map(({ revision }) => revision)
  }
  const extend = async () => overview.maybeExtend(timelinesOf(await overview.list()))
  await overview.maybeExtend(store.timelines.slice(0, 3))
  await extend()
  expect(await revisions()).toEqual([7, 900])

  await addOldIndex(store, ++nowMs, { current: nameOf(2), superseded: [nameOf(0), nameOf(1)] })
  await extend()
  expect(await revisions()).toEqual([900, 3, 4, 5, 6, 7])
  await overview.rebuild(store.timelines)
  expect(await revisions()).toEqual([7, 900])
})

test('the index hides no end that is ahead of the revision clock', async () => {
  const store = chainOf(3, (n) => (n === 0 ? 2 : 9e13 + n))
  const overview = new Overview({ store, keys: [], clock })
  await overview.maybeExtend(store.timelines)
  const ends = await overview.highestEnds()
  expect(ends.map(({ revision }) => revision)).toEqual([9e13 + 2, 9e13 + 1])
})

test('deleting timelines leaves the next start as it was, or is refused', async () => {
  const store = chainOf(4)
  const remove = (n: number) => deleteTimeline({ store, keys: [], clock }, nameOf(n))
  for (const n of [1, 2]) {
    await remove(n)
    expect(await startOf(store)).toBe(nameOf(3))
  }
  await expect(remove(3)).rejects.toThrow(`would use the older ${nameOf(0)}`)
  await remove(0)
  await remove(3)
  expect([...store.files.keys()]).toEqual([])
})

test('the marks that a lifecycle rule leaves of old timelines block no start', async () => {
  const store = chainOf(3)
  lose(store, /[01]-1\/.*\.(base|live|ready)$/)
  expect(await startOf(store)).toBe(nameOf(2))
  lose(store, /\.base$/)
  expect(await startOf(store)).toBe('unreadable')
})

test('one of two stopped histories can be chosen, and nothing is deleted', async () => {
  const store = chainOf(2)
  lose(store, /\.child$/)
  expect(await startOf(store)).toBe('twoHistories')
  await handOver({ store, keys: [], clock }, nameOf(7))
  expect(await startOf(store)).toBe('twoHistories')
  await handOver({ store, keys: [], clock }, nameOf(0))
  expect([...store.files.keys()].join()).not.toContain(`heir-${nameOf(7)}`)
  expect([await startOf(store), store.timelines.length]).toEqual([nameOf(0), 2])
})

test.for([handOver, deleteTimeline])(
  'a restored copy that %o has given up cannot return',
  async (giveUp) => {
    const store = chainOf(2)
    // The original has gone on after the copy was restored from it.
    store.files.set(`${nameOf(0)}/${idOf(9)}-t9-r9-${idOf(0)}.base`, new Uint8Array(1))
    await giveUp({ store, keys: [], clock }, nameOf(giveUp === handOver ? 0 : 1))
    lose(store, new RegExp(`^${nameOf(1)}`))
    const copy = {
      lineage: idOf(1),
      clusterId: idOf(1),
      predecessors: [],
      phase: 'starting',
    } as const
    const facts = {
      ...OWN,
      ...copy,
      divergedFrom: undefined,
      isAdmitted: false,
      nowMs: NOW_MS,
    }
    expect(decideOwnership(store.timelines, facts).mayWrite).toBe(false)
  },
)

test("a copy of the data in another deployment waits until the original's files are old", async () => {
  const rig = await ArchiveRig.started({}, [], OWN)
  rig.process.kill()
  const before = [...rig.store.files.keys()]
  await rig.start([], { ...OWN, deployment: ['b'.repeat(16)] })
  await rig.write(20)
  expect([rig.archiver.verdict, [...rig.store.files.keys()]]).toEqual(['free', before])
  await rig.write(30)
  expect(rig.archiver.report()).toMatchObject({ failures: [], gapCount: 0 })
})

test('a store that waits for a restore stops waiting if the storage fails', async () => {
  const options = { ...OWN, phase: () => 'starting' as const }
  const rig = await ArchiveRig.started({}, [], options)
  rig.process.kill()
  const claim = { ...endOf(rig.timeline), kind: 'child', clusterId: idOf(7) } as const
  rig.store.files.set(fileNameOf(rig.timeline.name, claim), new Uint8Array(1))
  await rig.start([], options)
  expect(rig.archiver.verdict).toBe('pending')
  const failure = new BackupFailure('STORAGE_DENIED', 'the token has expired', { remedy: '' })
  rig.store.list = () => Promise.reject(failure)
  await rig.pass(35_000)
  expect(rig.archiver.verdict).toBeUndefined()
})

/** The scenarios of test/system/models/archive-operator.pml begin with a restore by a copy. */
async function restoredElsewhere(run: (restoredAtMs: number) => ArchiveRig['run']) {
  const rig = await ArchiveRig.started({}, [], OWN)
  const own = rig.timeline.name
  const { timeMs } = rig.cluster
  rig.process.kill()
  addSuccessor(rig, 7, OLD)
  /** Restarts the archiver beside members that give this answer, and returns its order. */
  const restart = async (next: ArchiveRig['run']) => {
    rig.process.kill()
    rig.run = next
    await rig.start([], OWN)
    await rig.pass(3000)
    return rig.archiver.report().isReplaced
  }
  const choose = async (timeline: string) => {
    await handOver({ store: rig.store, keys: [], clock: rig.process }, timeline)
    await rig.pass(5000)
    return rig.archiver.report().isReplaced
  }
  const cold = { coldStartMs: timeMs + 1, isStopped: false }
  return { rig, own, cold, restart, choose, isReplaced: await restart(run(timeMs)) }
}

// MUTANT_SAME_NAME_STOPS, MUTANT_AGE_ALONE and MUTANT_IGNORES_FORK_MARK
test.for([
  ['was running during the restore', (atMs: number) => atMs - 1],
  ['has had only a rolling restart', () => undefined],
] as const)('a RaftCluster that %s stops only if the copy is chosen', async ([, startOfRun]) => {
  const { rig, cold, restart, choose, isReplaced } = await restoredElsewhere((atMs) => ({
    coldStartMs: startOfRun(atMs),
    isStopped: false,
  }))
  expect(isReplaced).toBe(false)
  expect(rig.archiver.report().failures[0]!.detail).toContain('both serve')
  expect(await restart(cold)).toBe(false)
  expect(await choose(nameOf(7))).toBe(true)
})

// MUTANT_MARKS_BEFORE_STOP and MUTANT_ARCHIVER_FORGETS
test('a RaftCluster that was down during the restore stays stopped until it is chosen', async () => {
  const { rig, own, cold, restart, choose, isReplaced } = await restoredElsewhere((atMs) => ({
    coldStartMs: atMs + 1,
    isStopped: false,
  }))
  expect(isReplaced).toBe(true)
  // The members accept writes until the order reaches them, and the archive gets those too.
  await rig.write(3)
  expect(rig.archiver.report().window!.to.revision).toBe(4)
  expect(await restart(cold)).toBe(true)
  expect(await restart({ coldStartMs: undefined, isStopped: true })).toBe(true)
  expect([...rig.store.files.keys()].join()).toContain('rival')
  expect(await choose(own)).toBe(false)
})

test('a voter that gives no status does not cancel the stop for good', async () => {
  const partial = { coldStartMs: undefined, isStopped: false, isPartial: true }
  const { cold, restart, isReplaced } = await restoredElsewhere(() => partial)
  expect([isReplaced, await restart(cold)]).toEqual([false, true])
})

test('a cluster that no operator can stop is not reported as stopped', async () => {
  expect((await restoredElsewhere(() => undefined)).isReplaced).toBe(false)
})
