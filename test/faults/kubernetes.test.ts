// A real kube-apiserver with three members as its only store, while their leader is killed, frozen and cut off. ConfigMaps
// bypass its watch cache, so that each list and each event that is checked comes from the members.

import { expect, test } from 'vitest'
import { EtcdClient, text } from '../etcd-api/support/etcd-client.ts'
import { ApiServer, missingApiServer } from '../support/api-server.ts'
import { eventually, type MemberProcess } from '../support/process-cluster.ts'
import { lasting } from './support/duration.ts'
import { FaultRun, PATIENCE_MS } from './support/fault-run.ts'
import { CONFIG_MAPS, KubernetesUsers } from './support/kubernetes-users.ts'

const MISSING = missingApiServer('Kubernetes on members')
/** Each fault comes once at least. */
const DURATION_MS = lasting({ quick: 0, long: 300 })
const PATIENTLY = { timeoutMs: PATIENCE_MS, everyMs: 100 }
const UNCACHED = '--watch-cache-sizes=configmaps#0'
const PREFIX = '/registry/configmaps/default/'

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

/** Name and resource version of each object in the store, oldest first. */
async function stored(run: FaultRun): Promise<(readonly [string, string])[]> {
  const client = new EtcdClient(urlOf(await run.leader()))
  try {
    const { kvs } = await client.range({ key: PREFIX, rangeEnd: `${PREFIX}~`, keysOnly: true })
    return kvs
      .toSorted((a, b) => a.modRevision - b.modRevision)
      .map(({ key, modRevision }) => [text(key).slice(PREFIX.length), String(modRevision)])
  } finally {
    client.close()
  }
}

async function checkUnderFaults(run: FaultRun, api: ApiServer, from: string): Promise<void> {
  const users = new KubernetesUsers(api, from)
  try {
    await disturb(run, users)
    await users.stopAsking()
    const objects = await stored(run)
    const versions = new Map(objects)
    expect([...users.made].filter(([name, at]) => versions.get(name) !== at)).toEqual([])
    // A write whose outcome was unknown may follow them.
    const events = () => users.watched.slice(0, objects.length)
    await expect.poll(() => events().length, { timeout: PATIENCE_MS }).toBe(objects.length)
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
          await checkUnderFaults(run, api, first)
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
