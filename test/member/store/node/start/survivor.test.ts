// A member whose membership file says Recovering, on a disk that tracks fsyncs. The tests check
// what it reports, which orders it refuses, and that an interrupted survivor has either its old
// data or the whole new cluster.

import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { RECOVERY_REVISION_RAISE } from '../../../../../lib/revision-raise.ts'
import { hasCode } from '../../../../../lib/errors.ts'
import { recoveredClusterIdOf } from '../../../../../lib/contracts/identity.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { SeededPrng } from '../../../../../lib/prng.ts'
import { encodeRequest } from '../../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { MemberHost } from '../../../../../member/src/store/node/host.ts'
import { identityOf, memberIdOf } from '../../../../../member/src/store/node/identity.ts'
import { LockedDirectory } from '../../../../../member/src/store/node/start/data-directory.ts'
import { MembershipSource } from '../../../../../member/src/store/node/start/membership-source.ts'
import {
  initialMembershipOf,
  recover,
} from '../../../../../member/src/store/node/start/recovery.ts'
import { Starter } from '../../../../../member/src/store/node/start/starter.ts'
import { Survivor } from '../../../../../member/src/store/node/start/survivor.ts'
import type { Entry } from '../../../../../member/src/wire/raft-types.ts'
import { writeMetadata } from '../../../../../member/src/store/wal/metadata.ts'
import { SnapshotStore } from '../../../../../member/src/store/wal/snapshot-file.ts'
import { Wal } from '../../../../../member/src/store/wal/wal.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { defaultSettings } from '../../../../support/member-cluster.ts'
import {
  type Fault,
  isChange,
  MemoryFileSystem,
  SimulatedCrash,
} from '../../../../../member/src/simulator/environment/memory-file-system.ts'
import { BASE_START } from '../../../../../member/src/store/node/start/start-plan.ts'

const [DIRECTORY, TOKEN] = ['/data', 'survivor']
const NAMES = ['a', 'b', 'c']
const urlOf = (name: string): string => `http://${name}:2380`
const INITIAL_MEMBERS = NAMES.map((name) => ({ name, peerUrls: [urlOf(name)] }))
const OLD = identityOf({ token: TOKEN, name: 'b', members: INITIAL_MEMBERS })
const ORDER = { requestId: 'r1', survivor: 'b', lastLogTerm: 3, lastIndex: 5 }
const NEW_ID = recoveredClusterIdOf(OLD.clusterId, ORDER)
const LOG_END = { term: 4, committed: 3, lastIndex: 5, lastLogTerm: 3 }
const segmentBytes = 16 * 1024
const log = createLogger({ level: 'silent' })

function times() {
  const timers = new ManualTimers()
  return { clock: timers, timers, prng: new SeededPrng(1) }
}

function put(index: number, term: number, key: string): Entry {
  const request = { type: 'put', key: Buffer.from(key), value: Buffer.from('v') } as const
  const data = encodeRequest({ origin: '1'.repeat(16), sequence: index, request })
  return { index, term, type: 'normal', data, change: undefined }
}

/**
 * Returns the disk of b. It has five entries, the last two not known to be committed, and one that
 * a later leader has overwritten.
 */
async function usedDisk({ hasSnapshot = true, isEmpty = false } = {}): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem()
  await fs.makeDirectory(DIRECTORY)
  const { clusterId } = OLD
  const where = { fs, directory: `${DIRECTORY}/wal`, identity: OLD, segmentBytes }
  const { wal } = await Wal.open({ ...where, ...times(), after: undefined, onBatch: () => {} })
  const first = [put(1, 2, 'k1'), put(2, 2, 'k2'), put(3, 2, 'k3'), put(4, 2, 'overwritten')]
  const hardState = { term: 4, vote: undefined, commit: 3 }
  for (const entries of isEmpty ? [] : [first, [put(4, 3, 'k4'), put(5, 3, 'k5')]]) {
    await wal.save({ entries, hardState, sync: true })
  }
  await wal.close()
  if (hasSnapshot) {
    const machine = new StateMachine(initialMembershipOf(TOKEN, INITIAL_MEMBERS))
    for (const { index, term, data } of first.slice(0, 2)) machine.applyNormal(index, term, data)
    const snapshots = await SnapshotStore.open({ fs, directory: `${DIRECTORY}/snap`, clusterId })
    const capture = machine.capture()
    await snapshots.save({ clusterId, meta: capture.meta }, capture.chunks())
  }
  await writeMetadata(fs, DIRECTORY, OLD)
  return fs
}

function membersOf(incarnation: number) {
  return NAMES.map((name, ordinal) => {
    return { name, ordinal, incarnation, state: 'Voter', peerUrl: urlOf(name) }
  })
}

/**
 * Starts b with this document, which must park it, stops it again, and returns its status. `later`
 * is the file's content once b begins to write its new state.
 */
async function parkWith(fs: MemoryFileSystem, changed: object, later?: object) {
  const { clusterId, initialCluster } = OLD
  const fence = { phase: 'Recovering', epoch: 1, clusterId, members: membersOf(1) }
  let document = {
    schema: 1,
    cluster: 'test/demo',
    token: TOKEN,
    initialCluster,
    ...fence,
    ...changed,
  }
  const { clock, timers, prng } = times()
  const host = new MemberHost({ name: 'b', version: '1', electionMs: 1000, clock, timers })
  const read = () => Promise.resolve(JSON.stringify(document))
  if (later !== undefined) {
    fs.delay = async ({ kind, path }) => {
      if (kind !== 'create' || !path.includes('/recovering.staged/')) return
      fs.delay = undefined
      document = { ...document, epoch: 2, ...later }
      timers.advance(1000)
      await setImmediate()
    }
  }
  const starter = new Starter({
    host,
    configured: {
      ...BASE_START,
      name: 'b',
      token: TOKEN,
      advertisePeerUrls: [urlOf('b')],
      initialCluster: [],
      initialClusterState: 'new',
    },
    dataDir: DIRECTORY,
    fs,
    timers,
    log,
    membership: new MembershipSource({ name: 'b', read, timers, log, onChange: () => {} }),
    survivor: new Survivor({
      fs,
      clock,
      timers,
      prng,
      segmentBytes,
      log: { error: () => undefined },
    }),
    queryPeers: () => Promise.resolve([]),
    findClusters: () => Promise.resolve([]),
    openMember: () => Promise.reject(new Error('it takes part')),
    onFailure: (error) => expect.fail(String(error)),
    graceMs: 0,
  })
  try {
    await starter.start()
    return host.status()
  } finally {
    await starter.stop()
  }
}

/** Returns the state of a member that starts from the disk. */
async function stateOn(fs: MemoryFileSystem) {
  const locked = await LockedDirectory.open(fs, DIRECTORY)
  const identity = locked.found.identity!
  const { stateMachine, raftInitial, wal } = await recover({
    directory: locked.use(identity),
    initialMembers: INITIAL_MEMBERS,
    settings: { ...defaultSettings(), segmentBytes },
    fs,
    ...times(),
    log,
    origin: '2'.repeat(16),
    onFsync: () => {},
    onFailure: () => {},
  })
  await wal.close()
  await locked.release()
  const { store, confState, removed, appliedIndex } = stateMachine
  const known = ['k1', 'k2', 'k3', 'k4', 'k5', 'overwritten']
  return {
    clusterId: identity.clusterId,
    keys: known.filter((key) => store.get(Buffer.from(key)) !== undefined),
    revisions: [store.compactRevision, store.revision],
    voters: confState.voters,
    removed: [...removed].toSorted(),
    position: [raftInitial.hardState.term, appliedIndex],
    staged: fs.names(`${DIRECTORY}/recovering.staged`),
  }
}

const RECOVERED = {
  clusterId: NEW_ID,
  keys: ['k1', 'k2', 'k3', 'k4', 'k5'],
  revisions: [6 + RECOVERY_REVISION_RAISE, 6 + RECOVERY_REVISION_RAISE],
  voters: [OLD.memberId],
  removed: ['a', 'c'].map((name) => memberIdOf(TOKEN, name, 1)).toSorted(),
  position: [5, 6],
  staged: [],
}

describe.each([true, false])('with a snapshot: %s', (hasSnapshot) => {
  test('a fenced member reports where its log ends', async () => {
    const { dataDirectory } = await parkWith(await usedDisk({ hasSnapshot }), {})
    expect(dataDirectory).toMatchObject({ state: 'Valid', logEnd: LOG_END })
  })

  test('the survivor makes a cluster of everything in its log, once', async () => {
    const fs = await usedDisk({ hasSnapshot })
    for (let time = 0; time < 2; time++) {
      const status = await parkWith(fs, { recovery: ORDER })
      expect(status).toMatchObject({ state: 'parked', clusterId: NEW_ID, memberId: OLD.memberId })
      expect(status.dataDirectory.state).toBe('Valid')
      fs.losePower('none')
      expect(await stateOn(fs)).toEqual(RECOVERED)
    }
  })
})

test.each<readonly [string, object, string]>([
  ['no order', {}, 'all members are fenced until then'],
  [
    'an order for another member',
    { recovery: { ...ORDER, survivor: 'a' } },
    'all members are fenced until then',
  ],
  [
    'an order from before the log went on',
    { recovery: { ...ORDER, lastIndex: 4 } },
    'recovery r1 is refused: it is for a log that ends at index 4 of term 3, and this one ends at index 5 of term 3',
  ],
  ['an order for another term', { recovery: { ...ORDER, lastLogTerm: 2 } }, 'index 5 of term 2'],
  ['an order for another disk', { recovery: ORDER, members: membersOf(2) }, 'for incarnation 2'],
  ['an order for another cluster', { recovery: ORDER, clusterId: 'f'.repeat(16) }, 'clusterId:'],
  ['an order with another token', { recovery: ORDER, token: 'other' }, 'token:'],
])('%s changes nothing', async (_, changed, detail) => {
  const fs = await usedDisk()
  const before = await stateOn(fs)
  const { clusterId, dataDirectory } = await parkWith(fs, changed)
  expect([clusterId, dataDirectory.detail]).toEqual([
    OLD.clusterId,
    expect.stringContaining(detail),
  ])
  expect(await stateOn(fs)).toEqual(before)
})

test.each<readonly [string, object]>([
  ['withdrawn', { phase: 'Running' }],
  ['given to another member', { recovery: { ...ORDER, requestId: 'r2', survivor: 'a' } }],
])('an order that is %s while it is prepared changes nothing', async (_, later) => {
  const fs = await usedDisk()
  const before = await stateOn(fs)
  expect((await parkWith(fs, { recovery: ORDER }, later)).clusterId).toBe(OLD.clusterId)
  await expect.poll(() => stateOn(fs)).toEqual(before)
})

test('unrelated files in the data directory stay', async () => {
  const fs = await usedDisk()
  const folders = ['recovery', 'recovering.staged'].map((name) => `${DIRECTORY}/${name}`)
  for (const folder of folders) {
    await fs.makeDirectory(folder)
    await (await fs.open(`${folder}/backup.snap`, 'create')).close()
  }
  expect((await parkWith(fs, { recovery: ORDER })).clusterId).toBe(NEW_ID)
  expect(folders.map((folder) => fs.names(folder))).toEqual([['backup.snap'], ['backup.snap']])
})

test('a member with an empty log is no survivor', async () => {
  const fs = await usedDisk({ hasSnapshot: false, isEmpty: true })
  const status = await parkWith(fs, { recovery: { ...ORDER, lastLogTerm: 0, lastIndex: 0 } })
  expect(status.clusterId).toBe(OLD.clusterId)
  expect(status.dataDirectory.detail).toContain('has an empty log')
})

test.each<readonly [string, object]>([
  ['the file of the old cluster', { phase: 'Running' }],
  ['another order for the old cluster', { recovery: { ...ORDER, requestId: 'r2' } }],
  ['its order again, for the new cluster', { recovery: ORDER, clusterId: NEW_ID }],
])('after a recovery %s changes nothing', async (_, changed) => {
  const fs = await usedDisk()
  await parkWith(fs, { recovery: ORDER })
  expect((await parkWith(fs, changed)).dataDirectory.code).toBeDefined()
  expect(await stateOn(fs)).toEqual(RECOVERED)
})

test('a damaged snapshot is found before its member can be chosen as the survivor', async () => {
  const fs = await usedDisk()
  const file = `${DIRECTORY}/snap/${fs.names(`${DIRECTORY}/snap`)[0]}`
  fs.damage(file, fs.contents(file).length - 80, 1)
  const { dataDirectory } = await parkWith(fs, {})
  expect(dataDirectory).toMatchObject({ state: 'Corrupt', code: 'SNAPSHOT_CORRUPT' })
  expect(dataDirectory.logEnd).toBeUndefined()
})

test('a survivor without space reports that, keeps its data, and continues when there is space', async () => {
  const fs = await usedDisk()
  fs.fault = ({ kind, path }) =>
    kind === 'write' && path.includes('/recovering.staged/')
      ? { type: 'error', code: 'NO_SPACE' }
      : undefined
  expect(await parkWith(fs, { recovery: ORDER })).toMatchObject({
    clusterId: OLD.clusterId,
    dataDirectory: { state: 'Valid', code: 'NO_SPACE', logEnd: LOG_END },
  })
  fs.fault = undefined
  await parkWith(fs, { recovery: ORDER })
  expect(await stateOn(fs)).toEqual(RECOVERED)
})

/**
 * Carries out the order until the `nth` change to the disk hits the fault. Returns true if it did.
 */
async function interrupt(fs: MemoryFileSystem, nth: number, fault: Fault): Promise<boolean> {
  let changes = 0
  fs.fault = (operation) => (isChange(operation) && ++changes === nth ? fault : undefined)
  await parkWith(fs, { recovery: ORDER }).catch((error: unknown) => {
    const isOfDisk = hasCode(error, 'DISK_FAILED') || hasCode(error, 'DATA_DIR_UNUSABLE')
    if (!isOfDisk && !(error instanceof SimulatedCrash)) throw error
  })
  fs.fault = undefined
  fs.kill()
  return changes >= nth
}

test.each<readonly [string, Fault]>([
  ['a crash', { type: 'crash' }],
  ['a failing disk', { type: 'error', code: 'DISK_FAILED' }],
])('after %s at any write the disk has the old data or the new cluster', async (_, fault) => {
  const used = await usedDisk()
  const outcomes = new Set<string | undefined>()
  let nth = 1
  for (let fs = used.clone(); await interrupt(fs, nth, fault); fs = used.clone(), nth++) {
    for (const survival of ['all', 'none', new SeededPrng(nth)] as const) {
      const after = fs.clone()
      after.losePower(survival)
      // The order is gone, so only the disk records the decision.
      const { clusterId, dataDirectory } = await parkWith(after, {})
      outcomes.add(clusterId)
      const logEnd = clusterId === OLD.clusterId ? LOG_END : undefined
      expect(dataDirectory.logEnd, `change ${nth}`).toEqual(logEnd)
      await parkWith(after, { recovery: ORDER })
      expect(await stateOn(after), `change ${nth}`).toEqual(RECOVERED)
    }
  }
  expect(nth).toBeGreaterThan(20)
  expect([...outcomes]).toEqual([OLD.clusterId, NEW_ID])
})

test("a power loss while the next process resumes a killed one's recovery loses nothing", async () => {
  const used = await usedDisk()
  const crash = { type: 'crash' } as const
  const prng = new SeededPrng(7)
  let nth = 1
  for (let fs = used.clone(); await interrupt(fs, nth, crash); fs = used.clone(), nth++) {
    for (const second of [1, 2, 3, 4, 5 + prng.next(25)]) {
      const after = fs.clone()
      await interrupt(after, second, crash)
      after.losePower(prng)
      await parkWith(after, { recovery: ORDER })
      expect(await stateOn(after), `changes ${nth} and ${second}`).toEqual(RECOVERED)
    }
  }
})
