// A real kube-apiserver with three members as its only store, while their leader is killed, frozen and cut off. ConfigMaps
// bypass its watch cache, so that each list and each event that is checked comes from the members.

import { expect, test, vi } from 'vitest'
import { EtcdClient, text } from '../etcd-api/support/etcd-client.ts'
import { ApiServer, missingApiServer } from '../support/api-server.ts'
import { eventually } from '../support/eventually.ts'
import type { MemberProcess } from '../support/process-cluster.ts'
import { lasting } from './support/duration.ts'
import { FaultRun, PATIENCE_MS } from './support/fault-run.ts'
import { CONFIG_MAPS, KubernetesUsers } from './support/kubernetes-users.ts'
import { Nemesis } from './support/nemesis.ts'

const MISSING = missingApiServer('Kubernetes on members')
/** Each fault comes once at least. */
const DURATION_MS = lasting({ quick: 0, long: 300 })
/** Set by `make test-soak`. */
const SOAK_MS = 60_000 * Number(process.env['RAFTBASE_SOAK_MINUTES'] ?? 0)
const ROUND_MS = 30_000
const PATIENTLY = { timeoutMs: PATIENCE_MS, everyMs: 100 }
const UNCACHED = '--watch-cache-sizes=configmaps#0'
const PREFIX = '/registry/configmaps/default/'
const OBJECTS = { key: PREFIX, rangeEnd: `${PREFIX}~` }

/** Resolves with what undoes it. */
type Fault = (run: FaultRun, member: MemberProcess) => Promise<() => unknown>

const FAULTS: readonly Fault[] = [
  async (run, member) => {
    await run.cluster.kill(member)
    return () => run.cluster.start(member)
  },
  async (run, member) => {
    await run.freeze(member)
    return () => run.thaw(member)
  },
  async (run, member) => {
    const others = run.others(member).map(({ name }) => name)
    run.links.between([member.name], others, { cut: true })
    return () => run.links.heal()
  },
]

const urlOf = ({ clientPort }: MemberProcess): string => `http://127.0.0.1:${clientPort}`

async function goOn(users: KubernetesUsers): Promise<void> {
  const [made, listed] = [users.made.size + 20, users.listCount + 1]
  const hasMore = (): true | undefined => {
    expect(users.violations).toEqual([])
    return (users.made.size >= made && users.listCount >= listed) || undefined
  }
  await eventually('more objects and another list', hasMore, PATIENTLY)
}

async function disturb(run: FaultRun, users: KubernetesUsers): Promise<void> {
  const endMs = performance.now() + DURATION_MS
  do {
    for (const fault of FAULTS) {
      await goOn(users)
      const leader = await run.leader(run.members)
      const undo = await fault(run, leader)
      await run.leader(run.others(leader))
      await goOn(users)
      undo()
      await run.ready(leader)
    }
  } while (performance.now() < endMs)
}

/** Asks again where leadership moves meanwhile. */
function askLeader<T>(run: FaultRun, ask: (client: EtcdClient) => Promise<T>): Promise<T> {
  const attempt = async (): Promise<T> => {
    const client = new EtcdClient(urlOf(await run.leader()))
    return ask(client).finally(() => client.close())
  }
  return vi.waitFor(attempt, { timeout: PATIENCE_MS })
}

/** Name and resource version of each object in the store, oldest first. */
async function stored(run: FaultRun): Promise<(readonly [string, string])[]> {
  const { kvs } = await askLeader(run, (client) => client.range({ ...OBJECTS, keysOnly: true }))
  return kvs
    .toSorted((a, b) => a.modRevision - b.modRevision)
    .map(({ key, modRevision }) => [text(key).slice(PREFIX.length), String(modRevision)])
}

async function checkUnderFaults(
  run: FaultRun,
  users: KubernetesUsers,
  faults: typeof disturb,
): Promise<void> {
  try {
    await faults(run, users)
    await users.stopAsking()
    const objects = await stored(run)
    const versions = new Map(objects)
    expect([...users.made].filter(([name, at]) => versions.get(name) !== at)).toEqual([])
    // A write whose outcome was unknown may follow them.
    const events = () => users.watched.slice(0, objects.length)
    await expect.poll(() => events().length).toBe(objects.length)
    expect(events().map(({ name, resourceVersion }) => [name, resourceVersion])).toEqual(objects)
    expect(users.violations).toEqual([])
    run.note('objects, lists', `${objects.length}, ${users.listCount}`)
  } finally {
    await users.stop()
  }
}

test.skipIf(MISSING !== undefined)(
  'Kubernetes loses no object, misses no event and lists nothing old while leaders fail; then it compacts',
  async () => {
    await FaultRun.scenario('Kubernetes', { members: 3 }, (run) =>
      run.paused(async () => {
        const flags = [UNCACHED, '--etcd-compaction-interval=0']
        const api = await ApiServer.start(flags, run.members.map(urlOf))
        try {
          const { body } = await api.request('GET', CONFIG_MAPS)
          const { resourceVersion: first } = body['metadata'] as { resourceVersion: string }
          await checkUnderFaults(run, new KubernetesUsers(api, first), disturb)
          const old = `${CONFIG_MAPS}?resourceVersion=${first}&resourceVersionMatch=Exact`
          expect((await api.request('GET', old)).body['items']).toEqual([])
          await api.stopApi()
          await api.startApi(['--etcd-compaction-interval=1s'])
          const isGone = async () => (await api.request('GET', old)).status === 410 || undefined
          await eventually('a compaction', isGone, PATIENTLY)
        } finally {
          await api.stop()
        }
      }),
    )
  },
  300_000 + DURATION_MS,
)

/** Deletes the objects, so that lists stay short. Returns the resource version at which there are none. */
async function emptied(run: FaultRun): Promise<string> {
  const { header } = await askLeader(run, (client) => client.delete(OBJECTS))
  return String(header!.revision)
}

async function soak(run: FaultRun, api: ApiServer): Promise<void> {
  const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000)
  const nemesis = new Nemesis(run, seed)
  run.note('seed', seed)
  for (const endMs = performance.now() + SOAK_MS; performance.now() < endMs; ) {
    await checkUnderFaults(run, new KubernetesUsers(api, await emptied(run)), async (_, users) => {
      await nemesis.rage(ROUND_MS)
      run.links.heal()
      await goOn(users)
      nemesis.supervise()
    })
  }
  run.note('faults', nemesis.summary)
}

test.skipIf(SOAK_MS === 0)(
  'soak: Kubernetes loses nothing while faults of every kind come at random',
  async () => {
    expect(MISSING).toBeUndefined()
    const options = {
      members: 3,
      flags: ['-snapshot-log-bytes=262144'],
      environment: { RAFTBASE_FAILPOINTS: '' },
    }
    await FaultRun.scenario('Kubernetes', options, (run) =>
      run.paused(async () => {
        const api = await ApiServer.start([UNCACHED], run.members.map(urlOf))
        try {
          await soak(run, api)
        } finally {
          await api.stop()
        }
      }),
    )
  },
  600_000 + SOAK_MS,
)
