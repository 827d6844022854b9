// A member under a membership file parks, starts and parks again. Whatever happened before, it
// participates exactly when it may (F25, F52, F60).

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { type ErrorCode, RaftbaseError } from '../../../../../lib/errors.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { identityOf } from '../../../../../member/src/store/node/identity.ts'
import type { DataDirectoryStatus } from '../../../../../member/src/store/node/types.ts'
import type { PeerKnowledge } from '../../../../../member/src/store/node/start/bootstrap-decision.ts'
import { MembershipSource } from '../../../../../member/src/store/node/start/membership-source.ts'
import {
  type OpenMemberOptions,
  Starter,
} from '../../../../../member/src/store/node/start/starter.ts'
import type { Survivor } from '../../../../../member/src/store/node/start/survivor.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'
import { BASE_START } from '../../../../../member/src/store/node/start/start-plan.ts'

const INITIAL_MEMBERS = ['a', 'b', 'c'].map((name) => ({ name, peerUrls: [`http://${name}:2380`] }))
const of = (name: string) => identityOf({ token: 'parked', name, members: INITIAL_MEMBERS })
const MEMBERS = INITIAL_MEMBERS.map(({ name, peerUrls }, ordinal) => ({
  name,
  ordinal,
  incarnation: 1,
  state: 'Voter',
  peerUrl: peerUrls[0],
}))
const answerOf = (name: string, changed = {}): PeerKnowledge => ({
  ...of(name),
  takenPart: false,
  ...changed,
})
const failure = (code: ErrorCode): RaftbaseError => new RaftbaseError(code, 'no')
const OTHER_CLUSTER = 'f'.repeat(16)

function worldOf() {
  return {
    shown: '',
    answers: [] as readonly PeerKnowledge[],
    /** The callbacks through which each opened member reports to its starter. */
    opened: [] as OpenMemberOptions[],
    running: 0,
    failures: [] as string[],
    onOpen: (): unknown => undefined,
    onStart: (): unknown => undefined,
  }
}

/** Opens a stub with only the parts of a member that its starter uses. */
async function openMember(world: ReturnType<typeof worldOf>, options: OpenMemberOptions) {
  const { directory } = options
  try {
    await world.onOpen()
  } catch (error) {
    await directory.release()
    throw error
  }
  if (!directory.isInitialized) await directory.initialize()
  world.opened.push(options)
  world.running++
  return {
    identity: directory.identity,
    stateMachine: { members: new Map(INITIAL_MEMBERS.map((one) => [of(one.name).memberId, one])) },
    start: async () => world.onStart(),
    markRemoved: () => directory.markRemoved(),
    async stop(): Promise<void> {
      await setImmediate()
      await directory.release()
      world.running--
    },
  } as never
}

function scene(changed: object = {}, survivor?: object) {
  const [fs, timers, world] = [new MemoryFileSystem(), new ManualTimers(), worldOf()]
  const log = createLogger({ level: 'silent' })
  const { token, clusterId, initialCluster } = of('a')
  let document = {
    schema: 1,
    cluster: 'test/a',
    token,
    clusterId,
    initialCluster,
    phase: 'Bootstrapping',
    epoch: 1,
    members: MEMBERS,
    ...changed,
  }
  const read = () => Promise.resolve(JSON.stringify(document))
  const show = (shown: string): void => void (world.shown = shown)
  const starter = new Starter({
    host: {
      enter: show,
      found: () => undefined,
      attach: () => undefined,
      complete: () => show('runs'),
      park: ({ state, code }: DataDirectoryStatus) => show(code === 'NO_SPACE' ? code : state),
      stopped: () => show('stopped'),
    },
    configured: {
      ...BASE_START,
      name: 'a',
      token,
      advertisePeerUrls: INITIAL_MEMBERS[0]!.peerUrls,
      initialCluster: [],
      initialClusterState: 'new',
    },
    dataDir: '/data',
    fs,
    timers,
    log,
    membership: new MembershipSource({ name: 'a', read, timers, log, onChange: () => undefined }),
    ...(survivor && {
      survivor: { finish: () => Promise.resolve(), ...survivor } as unknown as Survivor,
    }),
    queryPeers: () => Promise.resolve(world.answers),
    findClusters: () => Promise.resolve([]),
    openMember: (options) => openMember(world, options),
    onFailure: (error) => world.failures.push((error as RaftbaseError).code),
    graceMs: 0,
  })
  /** Lets seconds pass, and returns the reported state and the number of running members. */
  const after = async (seconds: number): Promise<string> => {
    for (let i = 0; i <= seconds; i++) {
      if (i > 0) timers.advance(1000)
      for (let turn = 0; turn < 5; turn++) await setImmediate()
    }
    return [world.shown, world.running, ...world.failures].join(' ')
  }
  const publish = (next: object): Promise<string> => {
    document = { ...document, epoch: document.epoch + 1, ...next }
    return after(1)
  }
  return { starter, world, timers, after, publish }
}

test('a blank member keeps asking until a majority of its own cluster has responded', async () => {
  const { starter, world, after, timers } = scene({ formed: true })
  await starter.start()
  world.answers = [answerOf('b'), answerOf('c', { clusterId: OTHER_CLUSTER })]
  expect(await after(10)).toBe('Fresh 0')
  world.answers = [answerOf('b'), answerOf('c')]
  expect(await after(2)).toBe('runs 1')
  await starter.stop()
  expect([await after(0), timers.count]).toEqual(['stopped 0', 0])
})

test('a member that a peer knew does not start by itself when that peer is down', async () => {
  const { starter, world, after } = scene({ formed: true })
  await starter.start()
  world.answers = [answerOf('b', { takenPart: true })]
  expect(await after(2)).toBe('AwaitingReplacement 0')
  world.answers = [answerOf('b'), answerOf('c')]
  expect(await after(10)).toBe('AwaitingReplacement 0')
})

test('a file that changes while the member is being opened still takes effect', async () => {
  for (const phase of ['Bootstrapping', 'Recovering']) {
    const { starter, world, after, publish } = scene({ phase })
    const opening = Promise.withResolvers<void>()
    world.onOpen = () => opening.promise
    void starter.start()
    await after(0)
    await publish({ phase: 'Bootstrapping' })
    await publish({ phase: 'Recovering' })
    opening.resolve()
    expect(await after(0)).toBe('Valid 0')
  }
})

test('a running member ignores its own entry in the file, and parks when its cluster has a successor', async () => {
  const { starter, world, publish } = scene()
  await starter.start()
  const replaced = MEMBERS.map((member) => ({ ...member, incarnation: 2 }))
  expect(await publish({ phase: 'Running', members: replaced })).toBe('runs 1')
  expect(await publish({ members: MEMBERS, token: 'other', clusterId: OTHER_CLUSTER })).toBe(
    'runs 1',
  )
  expect(await publish({ token: of('a').token })).toBe('ForeignCluster 0')
  expect(await publish({ clusterId: of('a').clusterId })).toBe('runs 1')
  expect(world.opened).toHaveLength(2)
})

test.each([
  ['WAL_CORRUPT', 'Corrupt'],
  ['SNAPSHOT_CORRUPT', 'Corrupt'],
  ['METADATA_CORRUPT', 'Corrupt'],
  ['CLUSTER_MISMATCH', 'ForeignCluster'],
] as const)('%s parks a member, at its start and while it runs', async (code, state) => {
  const { starter, world, after, publish } = scene()
  world.onOpen = () => Promise.reject(failure(code))
  await starter.start()
  expect(await after(0)).toBe(`${state} 0`)
  world.onOpen = () => undefined
  expect(await publish({})).toBe('runs 1')
  world.opened[0]!.onFailure(failure(code))
  expect(await after(0)).toBe(`${state} 0`)
})

test('a disk that fails ends the process, also in a later attempt', async () => {
  const running = scene()
  await running.starter.start()
  running.world.opened[0]!.onFailure(failure('DISK_FAILED'))
  expect(running.world.failures).toEqual(['DISK_FAILED'])

  const { starter, world, publish } = scene({ phase: 'Recovering' })
  await starter.start()
  world.onOpen = () => Promise.reject(failure('DISK_FAILED'))
  await publish({ phase: 'Bootstrapping' })
  expect(world.failures).toEqual(['DISK_FAILED'])
})

test.each(['runs', 'opens its listeners'])(
  'a member that turns out to be known from another disk while it %s parks, and retries with the next file',
  async (moment) => {
    const { starter, world, after, publish } = scene()
    const forget = (): void => world.opened[0]!.onDiskLost('b')
    if (moment !== 'runs') world.onStart = forget
    await starter.start()
    if (moment === 'runs') forget()
    world.onStart = () => undefined
    expect(await after(5)).toBe('AwaitingReplacement 0')
    expect(await publish({})).toBe('runs 1')
  },
)

test('a removed member stays parked, and a stop waits until a member has released its directory', async () => {
  const { starter, world, after, publish } = scene()
  await starter.start()
  world.opened[0]!.onRemoved()
  expect([await after(0), await publish({})]).toEqual(['Tombstoned 0', 'Tombstoned 0'])

  const leaving = scene()
  await leaving.starter.start()
  leaving.world.opened[0]!.onDiskLost('b')
  await leaving.starter.stop()
  expect(leaving.world.running).toBe(0)
})

test('a fenced member without space retries by itself, and one with damage can start after the repair', async () => {
  let code: ErrorCode | undefined = 'NO_SPACE'
  const logEnd = { term: 1, committed: 1, lastIndex: 1, lastLogTerm: 1 }
  const readLogEnd = () =>
    code === undefined ? Promise.resolve(logEnd) : Promise.reject(failure(code))
  const { starter, after, publish } = scene({}, { readLogEnd })
  await starter.start()
  expect([await publish({ phase: 'Recovering' }), await after(5)]).toEqual([
    'NO_SPACE 0',
    'NO_SPACE 0',
  ])
  code = undefined
  expect(await after(2)).toBe('Valid 0')
  code = 'WAL_CORRUPT'
  expect(await publish({})).toBe('Corrupt 0')
  expect(await publish({ phase: 'Running' })).toBe('runs 1')
})
