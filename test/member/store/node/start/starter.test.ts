// A start that ends without a member releases the data directory for the next one, because a
// program that embeds a member keeps running.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { RaftbaseError } from '../../../../../lib/errors.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { SeededPrng } from '../../../../../lib/prng.ts'
import type { PeerKnowledge } from '../../../../../member/src/store/node/start/bootstrap-decision.ts'
import type { FoundCluster } from '../../../../../member/src/store/node/start/join-plan.ts'
import { MemberHost } from '../../../../../member/src/store/node/host.ts'
import { identityOf } from '../../../../../member/src/store/node/identity.ts'
import { Member } from '../../../../../member/src/store/node/member.ts'
import {
  BASE_START,
  type ConfiguredStart,
} from '../../../../../member/src/store/node/start/start-plan.ts'
import { Starter } from '../../../../../member/src/store/node/start/starter.ts'
import { writeMetadata } from '../../../../../member/src/store/wal/metadata.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { defaultSettings } from '../../../../support/member-cluster.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'
import { MemoryNetwork } from '../../../../support/memory-transport.ts'

const DIRECTORY = '/data'
const MEMBERS = ['a', 'b'].map((name) => ({ name, peerUrls: [`http://${name}:2380`] }))
const of = (name: string) => identityOf({ token: 'start', name, members: MEMBERS })
const CONFIGURED: ConfiguredStart = {
  ...BASE_START,
  name: 'a',
  token: 'start',
  advertisePeerUrls: MEMBERS[0]!.peerUrls,
  initialCluster: MEMBERS,
  initialClusterState: 'new',
}

async function setUp(options: {
  readonly configured?: Partial<ConfiguredStart>
  readonly answers?: readonly PeerKnowledge[]
  readonly cluster?: FoundCluster
}) {
  const fs = new MemoryFileSystem()
  await fs.makeDirectory(DIRECTORY)
  const timers = new ManualTimers()
  const log = createLogger({ level: 'silent' })
  const network = new MemoryNetwork({
    schedule: queueMicrotask,
    nowMs: () => timers.monotonicMs(),
    encoded: true,
  })
  const times = { clock: timers, timers }
  const failures: RaftbaseError[] = []
  const starter = new Starter({
    host: new MemberHost({ name: 'a', version: '1', electionMs: 1000, ...times }),
    configured: { ...CONFIGURED, ...options.configured },
    dataDir: DIRECTORY,
    fs,
    timers,
    log,
    membership: undefined,
    queryPeers: () => Promise.resolve(options.answers ?? []),
    findClusters: () => Promise.resolve(options.cluster === undefined ? [] : [options.cluster]),
    openMember: ({ directory, plan, ...callbacks }) =>
      Member.open({
        isListFromDns: false,
        logins: undefined,
        directory,
        initialMembers: plan.members,
        attributes: { peerUrls: MEMBERS[0]!.peerUrls, clientUrls: [], apiUrls: [], version: '1' },
        settings: defaultSettings(),
        fs,
        transport: network.transport(directory.identity.memberId),
        ...times,
        prng: new SeededPrng(1),
        log,
        origin: '1'.repeat(16),
        ...callbacks,
      }),
    onFailure: (error) => failures.push(error as RaftbaseError),
    graceMs: 0,
  })
  /** Returns true if the directory's lock is free. */
  const isFree = async (): Promise<boolean> => {
    const lock = await fs.lock(DIRECTORY).catch(() => undefined)
    await lock?.release()
    return lock !== undefined
  }
  return { fs, timers, starter, failures, isFree }
}

const KNOWS: PeerKnowledge = {
  clusterId: of('a').clusterId,
  memberId: of('b').memberId,
  name: 'b',
  takenPart: true,
}

test.each<
  readonly [string, Parameters<typeof setUp>[0], (fs: MemoryFileSystem) => unknown, string]
>([
  [
    'the data of another member',
    {},
    (fs) => writeMetadata(fs, DIRECTORY, of('b')),
    'DATA_DIR_FOREIGN',
  ],
  ['an identity without a log', {}, (fs) => writeMetadata(fs, DIRECTORY, of('a')), 'WAL_CORRUPT'],
  ['a lost disk', { answers: [KNOWS] }, () => undefined, 'AWAITING_REPLACEMENT'],
  [
    'no peer to join through',
    { configured: { initialClusterState: 'existing' } },
    () => undefined,
    'PEER_UNREACHABLE',
  ],
  [
    'a disk that cannot be read',
    {},
    (fs) => {
      fs.fault = ({ kind }) =>
        kind === 'open' ? { type: 'error', code: 'DISK_FAILED' } : undefined
    },
    'DISK_FAILED',
  ],
])('a member that finds %s releases the directory', async (_, options, prepare, code) => {
  const { fs, starter, isFree } = await setUp(options)
  await prepare(fs)
  await expect(starter.start()).rejects.toMatchObject({ code })
  fs.fault = undefined
  expect(await isFree()).toBe(true)
})

test('a member that is stopped during or after its start releases the directory', async () => {
  const running = await setUp({})
  await running.starter.start()
  expect(await running.isFree()).toBe(false)
  await running.starter.stop()
  expect([await running.isFree(), running.timers.count]).toEqual([true, 0])
  const { fs, timers, starter, isFree } = await setUp({})
  const gate = Promise.withResolvers<void>()
  fs.delay = ({ path }) => (path.includes('wal') ? gate.promise : Promise.resolve())
  const starting = starter.start()
  await setImmediate()
  await starter.stop()
  gate.resolve()
  await starting
  expect([await isFree(), timers.count]).toEqual([true, 0])
})

test('a voter that responds to a blank member at two URLs counts once', async () => {
  const members = ['a', 'b', 'c', 'd'].map((name) => ({
    id: of(name).memberId,
    name,
    role: name === 'a' ? ('learner' as const) : ('voter' as const),
    peerUrls: [`http://${name}:2380`],
    hasStarted: name !== 'a',
  }))
  const answer = { ...KNOWS, takenPart: false }
  const { starter } = await setUp({
    configured: { initialClusterState: 'existing', initialCluster: members },
    cluster: { clusterId: KNOWS.clusterId, epoch: 1, members },
    answers: [answer, answer],
  })
  await expect(starter.start()).rejects.toThrow('1 of the 2 members that have to be asked answered')
})
