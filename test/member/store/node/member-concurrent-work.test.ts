// Work of a member that overlaps with other work of its kind, or takes more than one turn.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import { Keys } from '../../../../member/src/store/node/requests/keys.ts'
import { RequestForwarder } from '../../../../member/src/store/node/requests/request-forwarder.ts'
import { Watching } from '../../../../member/src/store/node/requests/watching.ts'
import { Snapshotter } from '../../../../member/src/store/node/snapshots/snapshotter.ts'
import { DirectoryIds } from '../../../../member/src/store/node/start/directory-ids.ts'
import { initialMembershipOf } from '../../../../member/src/store/node/start/recovery.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import type { ForwardRefused } from '../../../../member/src/store/transport/transport.ts'
import {
  encodeSnapshotStream,
  SnapshotStore,
} from '../../../../member/src/store/wal/snapshot-file.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { type Host, MemberCluster, put, watch } from '../../../support/member-cluster.ts'
import { MemoryFileSystem } from '../../../../member/src/simulator/environment/memory-file-system.ts'
import { openAccess } from '../../../support/open-access.ts'

const [SELF, PEER] = ['1', '2'].map((digit) => digit.repeat(16)) as [MemberId, MemberId]
const CALL = { timeoutMs: 5000 }
const log = createLogger({ level: 'silent' })

test('of forwarded requests that are resent with new ones, only the new ones are proposed or refused (guarantee 4)', () => {
  const world = { disk: 'yes', term: 1 }
  const events: string[] = []
  const carrier = new RequestForwarder({
    id: SELF,
    raft: {
      status: () => ({ term: world.term, role: 'leader' }),
      noteContact() {},
    },
    propose: (batch: readonly Uint8Array[]) => ({
      accepted: events.push(`proposed ${batch.join()}`) > 0,
    }),
    disk: { mayPropose: () => world.disk },
    transport: {
      sendToNode: (_: MemberId, { reason, sequences, term }: ForwardRefused) =>
        events.push(`${reason} ${sequences.join()} of ${term}`),
    },
    clock: new ManualTimers(),
  } as never)
  for (const [count, changed] of [
    [1, {}],
    [2, {}],
    [3, { disk: 'later' }],
    [3, { disk: 'yes' }],
    [4, { disk: 'no' }],
    [2, { disk: 'yes', term: 3 }],
  ] as const) {
    Object.assign(world, changed)
    const requests = Array.from({ length: count }, (_, i) => ({
      sequence: i + 1,
      data: Uint8Array.of(i + 1),
    }))
    carrier.onForward(PEER, { type: 'Forward', term: 1, origin: PEER, requests })
  }
  expect(events).toEqual([
    'proposed 1',
    'proposed 2',
    'transferring 3 of 1',
    'proposed 3',
    'noSpace 4 of 1',
    'notLeader 1,2 of 1',
  ])
})

test('a watermark that rises during a write is stored next, and nothing is stored in an unused directory', async () => {
  const fs = new MemoryFileSystem()
  await fs.makeDirectory('/data')
  const open = (): Promise<DirectoryIds> =>
    DirectoryIds.open({ fs, directory: '/data', fresh: SELF, log })
  const ids = await open()
  ids.recordPeer(PEER, PEER)
  await ids.settled()
  expect(fs.names('/data')).toEqual([])
  await ids.store()

  const gate = Promise.withResolvers<void>()
  fs.delay = ({ kind }) => (kind === 'rename' ? gate.promise : Promise.resolve())
  for (const index of [1, 2, 3]) {
    ids.raiseWatermarks([[PEER, { term: 1, index }]])
    await setImmediate()
  }
  gate.resolve()
  await ids.settled()
  expect((await open()).watermarkOf(PEER)).toEqual({ term: 1, index: 3 })
})

test("a local snapshot that finishes after a leader's newer one does not replace it", async () => {
  const [fs, timers, clusterId] = [new MemoryFileSystem(), new ManualTimers(), 'c'.repeat(16)]
  const [own, later] = [2, 9].map((index) => {
    const machine = new StateMachine(initialMembershipOf('t', [{ name: 'a', peerUrls: [] }]))
    while (machine.appliedIndex < index)
      machine.applyNormal(machine.appliedIndex + 1, 1, new Uint8Array(0))
    return machine
  })
  const snapshots = await SnapshotStore.open({ fs, directory: '/snap', clusterId })
  const [flushed, released] = [Promise.withResolvers<void>(), Promise.withResolvers<number>()]
  const snapshotter = new Snapshotter({
    snapshots,
    clock: timers,
    timers,
    log,
    clusterId,
    index: 0,
    replayedBytes: 0,
    stateMachine: () => own,
    releaseLog: async (index: number) => released.resolve(index),
    persistedUpTo: () => flushed.promise,
    onFailure: released.reject,
    snapshotLogBytes: () => 1,
  } as never)
  snapshotter.maybeSave(1_000_000)

  const capture = later!.capture()
  const { meta } = capture
  await snapshotter.receive(PEER, encodeSnapshotStream({ clusterId, meta }, capture.chunks()))
  expect(snapshotter.isStaged({ ...meta, term: 2 })).toBe(false)
  snapshotter.accept(meta)
  await snapshotter.commitAccepted()
  flushed.resolve()
  expect([await released.promise, snapshotter.index, fs.names('/snap').length]).toEqual([9, 9, 1])
  expect((await snapshots.newest())!.meta.index).toBe(9)
})

function keysOf(store: Store): Keys {
  const watching = new Watching(new ManualTimers(), store)
  const requests = { confirm: () => Promise.resolve() }
  return new Keys(
    () => ({ access: openAccess(), stateMachine: { store }, watching, requests }) as never,
  )
}

test('a long history is delivered to its end even if nothing else happens, also to a second watcher', async () => {
  const store = new Store()
  for (let i = 0; i < 1800; i++) store.put({ key: Buffer.from('k'), value: Buffer.from('v') })
  const keys = keysOf(store)
  for (let round = 0; round < 2; round++) {
    let count = 0
    const changed = ({ length }: readonly unknown[]): boolean => (count += length) > 0
    keys.watch({ prefix: Buffer.from('k'), since: 1 }, { changed, compacted() {}, ended() {} })
    await setImmediate()
    expect(count).toBe(1800)
  }
})

test("a value that is larger than a list's page gets a page of its own", async () => {
  const store = new Store()
  for (const key of ['a', 'b'])
    store.put({ key: Buffer.from(key), value: Buffer.alloc(key === 'a' ? 4_200_000 : 1) })
  const { kvs, more } = await keysOf(store).list(
    { prefix: Buffer.alloc(0), limit: 9, consistency: 'serializable' },
    CALL,
  )
  expect([kvs.length, more]).toEqual([1, true])
})

test('all records that a compaction made obsolete are removed, even if nothing else happens', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  const member = cluster.leader.member!
  const writes = Array.from({ length: 3000 }, () => put(cluster.leader, 'k'))
  await cluster.until('the writes', () => writes.at(-1)!.outcome === 'done')
  const compacted = watch(member.compact({ revision: 3001 }, CALL))
  await cluster.until('the compaction', () => compacted.outcome === 'done')
  expect(member.stateMachine.maintain(1)).toBe(false)
})

test('after a lost leadership transfer, writes continue and the next transfer succeeds', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const { leader } = cluster
  const [target, other] = cluster.followers as [Host, Host]
  const transfer = async (to: MemberId): Promise<string> => {
    const asked = watch(leader.member!.transferLeader(to, { timeoutMs: 1200 }))
    await cluster.until('an answer', () => asked.outcome !== 'pending')
    return asked.outcome
  }
  expect([await transfer(leader.id), await transfer(PEER)]).toEqual(['done', 'INVALID_ARGUMENT'])
  cluster.network.lose(({ type }) => type === 'MsgTimeoutNow')
  const lost = transfer(target.id)
  const writes = [put(leader, 'a'), put(other, 'b')]
  expect([await lost, ...writes.map(({ outcome }) => outcome)]).toEqual(['TIMEOUT', 'done', 'done'])
  cluster.network.lose(() => false)
  expect([await transfer(target.id), cluster.leader.name]).toEqual(['done', target.name])
})

test('a snapshot message without its bytes changes nothing', async () => {
  const cluster = await MemberCluster.started({ count: 2 })
  const [follower] = cluster.followers as [Host]
  const { term, driver, stateMachine } = follower.member!
  const snapshot = { index: 99, term, confState: stateMachine.confState }
  driver.onMessage({ type: 'MsgSnap', from: cluster.leader.id, to: follower.id, term, snapshot })
  const write = put(follower, 'a')
  await cluster.pass(20)
  expect([follower.failure, write.outcome]).toEqual([undefined, 'done'])
})
