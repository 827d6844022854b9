// Snapshots that fail, overlap or come too early leave nothing behind in memory or on the disk, and
// the log is kept until a durable snapshot covers it. snapshotter-cluster.test.ts covers whole
// members.

import { setImmediate } from 'node:timers/promises'
import { beforeEach, expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { encodeRequest } from '../../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { Snapshotter } from '../../../../../member/src/store/node/snapshots/snapshotter.ts'
import type { MsgSnap } from '../../../../../member/src/wire/raft-message.ts'
import type { MemberId, SnapshotMeta } from '../../../../../member/src/wire/raft-types.ts'
import type { Transport } from '../../../../../member/src/store/transport/transport.ts'
import {
  encodeSnapshotStream,
  SnapshotStore,
} from '../../../../../member/src/store/wal/snapshot-file.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'

const [SELF, PEER, OTHER] = [1, 2, 3].map((n) => `${n}`.padStart(16, '0')) as [
  MemberId,
  MemberId,
  MemberId,
]
const CLUSTER = 'c'.repeat(16)
const DIRECTORY = '/snap'
const LOG_BYTES = 100_000
const SPACE_RETRY_MS = 10_000
const CONF_STATE = {
  voters: [SELF, PEER, OTHER],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
}

async function setUp() {
  const timers = new ManualTimers()
  const fs = new MemoryFileSystem()
  const machine = new StateMachine({ members: [], confState: CONF_STATE })
  const scene = { pinned: 0, persisted: Promise.resolve(), transfer: Promise.resolve() }
  const capture = machine.capture.bind(machine)
  machine.capture = () => {
    const captured = capture()
    const release = captured.release.bind(captured)
    scene.pinned++
    captured.release = () => {
      scene.pinned--
      release()
    }
    return captured
  }
  const put = (bytes: number): void => {
    const request = { type: 'put', key: Buffer.from('k'), value: Buffer.alloc(bytes) } as const
    const data = encodeRequest({ origin: SELF, sequence: 1, request })
    machine.applyNormal(machine.appliedIndex + 1, 1, data)
  }
  put(1)
  const released: number[] = []
  const told: string[] = []
  const failures: unknown[] = []
  const sent: MemberId[] = []
  const transport = {
    async sendSnapshot(peer: MemberId, chunks: AsyncIterable<Uint8Array>) {
      sent.push(peer)
      await scene.transfer
      for await (const _ of chunks);
    },
    send: ([message]: readonly MsgSnap[]) => told.push(`message ${message!.snapshot.index}`),
  } as unknown as Transport
  const snapshotter = new Snapshotter({
    snapshots: await SnapshotStore.open({ fs, directory: DIRECTORY, clusterId: CLUSTER }),
    transport,
    clock: timers,
    timers,
    log: createLogger({ level: 'silent' }),
    clusterId: CLUSTER,
    stateMachine: () => machine,
    releaseLog: (index) => Promise.resolve(void released.push(index)),
    persistedUpTo: () => scene.persisted,
    onSnapStatus: (peer, ok) => told.push(`${peer === PEER ? 'peer' : 'other'} ${ok}`),
    onFailure: (error) => failures.push(error),
    snapshotLogBytes: () => LOG_BYTES,
    index: 0,
    replayedBytes: 0,
  })
  const names = (): string[] => fs.names(DIRECTORY)
  return { timers, fs, machine, scene, put, released, told, failures, sent, snapshotter, names }
}

type Scene = Awaited<ReturnType<typeof setUp>>

let scene: Scene

beforeEach(async () => {
  scene = await setUp()
})

function at(index: number): SnapshotMeta {
  return { index, term: 1, confState: CONF_STATE }
}

/** Returns the core's request for a snapshot. The state that is sent may be newer. */
function to(peer: MemberId): MsgSnap {
  return { type: 'MsgSnap', from: SELF, to: peer, term: 1, snapshot: at(1) }
}

/** Runs everything that needs no further event. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await setImmediate()
}

/** Yields what a leader streams when its state is at `index`. */
async function* streamAt(index: number): AsyncGenerator<Uint8Array> {
  const machine = new StateMachine({ members: [], confState: CONF_STATE })
  while (machine.appliedIndex < index) {
    machine.applyNormal(machine.appliedIndex + 1, 1, new Uint8Array(0))
  }
  const captured = machine.capture()
  yield* encodeSnapshotStream({ clusterId: CLUSTER, meta: captured.meta }, captured.chunks())
}

async function* brokenOff(): AsyncGenerator<Uint8Array> {
  for await (const chunk of streamAt(5)) {
    yield chunk.subarray(0, 10)
    throw new Error('connection closed')
  }
}

test('a snapshot is due when the log has grown enough since the last one, and releases the log that it covers', async () => {
  const { snapshotter, released, put, names } = scene
  snapshotter.maybeSave(LOG_BYTES - 1)
  await settle()
  expect([released, names()]).toEqual([[], []])
  snapshotter.maybeSave(LOG_BYTES)
  expect(snapshotter.isSaving).toBe(true)
  put(1)
  snapshotter.maybeSave(10 * LOG_BYTES)
  await settle()
  expect([snapshotter.isSaving, released, snapshotter.index]).toEqual([false, [1], 1])
  snapshotter.maybeSave(2 * LOG_BYTES - 1)
  await settle()
  expect(released).toEqual([1])
  snapshotter.maybeSave(2 * LOG_BYTES)
  await settle()
  // The previous snapshot has been removed.
  expect([released, names().length, scene.scene.pinned]).toEqual([[1, 2], 1, 0])
})

test('a large state is written less often: half of it has to be new', async () => {
  const { snapshotter, released, put, machine } = scene
  put(10 * LOG_BYTES)
  snapshotter.maybeSave(machine.store.bytes / 2 - 1)
  await settle()
  expect(released).toEqual([])
  snapshotter.maybeSave(machine.store.bytes / 2)
  await settle()
  expect(released).toEqual([2])
})

test('no snapshot is written before the local log has its entries', async () => {
  const { snapshotter, released, names } = scene
  const flushed = Promise.withResolvers<void>()
  scene.scene.persisted = flushed.promise
  snapshotter.maybeSave(LOG_BYTES)
  await settle()
  expect([names(), released]).toEqual([[], []])
  flushed.resolve()
  await settle()
  expect(released).toEqual([1])
})

test('a save without space is retried after a while, and the log is kept until it succeeds', async () => {
  const { snapshotter, fs, timers, released, failures, names } = scene
  fs.capacityBytes = 0
  snapshotter.maybeSave(LOG_BYTES)
  await settle()
  expect([released, failures, names(), scene.scene.pinned]).toEqual([[], [], [], 0])
  fs.capacityBytes = Number.POSITIVE_INFINITY
  timers.advance(SPACE_RETRY_MS - 1)
  snapshotter.maybeSave(LOG_BYTES)
  expect(snapshotter.isSaving).toBe(false)
  timers.advance(1)
  // The log need not grow by as much again.
  snapshotter.maybeSave(LOG_BYTES)
  await settle()
  expect([released, failures]).toEqual([[1], []])
})

test('a disk failure during a save stops the member and releases the capture', async () => {
  const { snapshotter, fs, released, failures } = scene
  fs.fault = ({ kind }) => (kind === 'rename' ? { type: 'error', code: 'DISK_FAILED' } : undefined)
  snapshotter.maybeSave(LOG_BYTES)
  await settle()
  expect(failures).toMatchObject([{ code: 'DISK_FAILED' }])
  expect([released, scene.scene.pinned]).toEqual([[], 0])
})

test('a failed transfer is reported, leaves nothing behind, and lets the next one begin', async () => {
  const { snapshotter, told, sent } = scene
  const broken = Promise.withResolvers<void>()
  scene.scene.transfer = broken.promise
  snapshotter.send(to(PEER))
  // Each peer has one transfer at a time.
  snapshotter.send(to(PEER))
  snapshotter.send(to(OTHER))
  await settle()
  expect([sent, scene.scene.pinned]).toEqual([[PEER, OTHER], 2])
  broken.reject(new RaftbaseError('PEER_UNREACHABLE', 'gone'))
  await settle()
  expect([told.splice(0), scene.scene.pinned]).toEqual([['peer false', 'other false'], 0])
  scene.scene.transfer = Promise.resolve()
  scene.put(1)
  snapshotter.send(to(PEER))
  await settle()
  // The message names the state that was sent, and follows it.
  expect([told, scene.scene.pinned]).toEqual([['message 2', 'peer true'], 0])
})

test('an interrupted incoming snapshot allows the next, and a later one replaces the staged one', async () => {
  const { snapshotter, names } = scene
  await expect(snapshotter.receive(PEER, brokenOff())).rejects.toThrow('connection closed')
  expect(names()).toEqual([])
  const arriving = snapshotter.receive(PEER, streamAt(5))
  await expect(snapshotter.receive(OTHER, streamAt(6))).rejects.toMatchObject({
    code: 'SNAPSHOT_REFUSED',
  })
  await arriving
  expect([5, 6].map((index) => snapshotter.isStaged(at(index)))).toEqual([true, false])
  await snapshotter.receive(OTHER, streamAt(7))
  expect([5, 7].map((index) => snapshotter.isStaged(at(index)))).toEqual([false, true])
  expect(names()).toHaveLength(1)
  // Once it is accepted, a later snapshot cannot replace it.
  snapshotter.accept(at(7))
  await snapshotter.receive(PEER, streamAt(9))
  await snapshotter.commitAccepted()
  expect([snapshotter.index, names().length]).toEqual([7, 2])
  snapshotter.accept(at(9))
  await snapshotter.commitAccepted()
  await snapshotter.cleanUp()
  expect([snapshotter.index, names().length]).toEqual([9, 1])
})

test('the log before an installed snapshot does not count toward the next one', async () => {
  const { snapshotter, put } = scene
  snapshotter.maybeSave(LOG_BYTES - 1)
  await snapshotter.receive(PEER, streamAt(1))
  snapshotter.accept(at(1))
  await snapshotter.commitAccepted()
  put(1)
  snapshotter.maybeSave(LOG_BYTES)
  expect(snapshotter.isSaving).toBe(false)
})

test('a stop aborts the save in progress and waits for it to end', async () => {
  const { snapshotter, fs, names, failures } = scene
  fs.delay = async ({ kind }) => {
    if (kind === 'unlink') await settle()
  }
  snapshotter.maybeSave(LOG_BYTES)
  await Promise.resolve()
  await snapshotter.stop()
  expect([snapshotter.isSaving, names(), failures]).toEqual([false, [], []])
})

test('a stop waits for no fsync, begins nothing more, and removes unused snapshots', async () => {
  const { snapshotter, failures, names, sent } = scene
  scene.scene.persisted = new Promise(() => undefined)
  snapshotter.maybeSave(LOG_BYTES)
  await snapshotter.receive(PEER, streamAt(5))
  snapshotter.accept(at(5))
  await snapshotter.receive(PEER, streamAt(6))
  await snapshotter.stop()
  expect([names(), failures, scene.scene.pinned]).toEqual([[], [], 0])
  snapshotter.maybeSave(10 * LOG_BYTES)
  snapshotter.send(to(PEER))
  expect([snapshotter.isSaving, sent]).toEqual([false, []])
})
