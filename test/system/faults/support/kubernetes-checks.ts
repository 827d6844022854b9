// Checks that the members hold exactly what the users of a kube-apiserver wrote, listed and watched
// under faults.

import { expect, vi } from 'vitest'
import { EtcdClient, text } from '../../etcd-api/support/etcd-client.ts'
import { eventually } from '../../../support/eventually.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { type FaultRun, PATIENCE_MS } from './fault-run.ts'
import type { KubernetesUsers } from './kubernetes-users.ts'

export const UNCACHED = '--watch-cache-sizes=configmaps#0'

const PREFIX = '/registry/configmaps/default/'
export const OBJECTS = { key: PREFIX, rangeEnd: `${PREFIX}~` }

export const urlOf = ({ clientPort }: MemberProcess): string => `http://127.0.0.1:${clientPort}`

export async function waitForProgress(users: KubernetesUsers): Promise<void> {
  const [made, listed] = [users.made.size + 20, users.listCount + 1]
  const hasMore = (): true | undefined => {
    expect(users.violations).toEqual([])
    return (users.made.size >= made && users.listCount >= listed) || undefined
  }
  await eventually('more objects and another list', hasMore)
}

/** Sends a request to the leader, and retries if leadership moves in the meantime. */
export function callLeader<T>(run: FaultRun, ask: (client: EtcdClient) => Promise<T>): Promise<T> {
  const attempt = async (): Promise<T> => {
    const client = new EtcdClient(urlOf(await run.leader()))
    return ask(client).finally(() => client.close())
  }
  return vi.waitFor(attempt, { timeout: PATIENCE_MS })
}

/** Returns the name and resource version of each object in the store, oldest first. */
async function stored(run: FaultRun): Promise<(readonly [string, string])[]> {
  const { kvs } = await callLeader(run, (client) => client.range({ ...OBJECTS, keysOnly: true }))
  return kvs
    .toSorted((a, b) => a.modRevision - b.modRevision)
    .map(({ key, modRevision }) => [text(key).slice(PREFIX.length), String(modRevision)])
}

export async function checkUnderFaults(
  run: FaultRun,
  users: KubernetesUsers,
  faults: (run: FaultRun, users: KubernetesUsers) => Promise<void>,
): Promise<void> {
  try {
    await faults(run, users)
    await users.stopRequests()
    const objects = await stored(run)
    const versions = new Map(objects)
    expect([...users.made].filter(([name, at]) => versions.get(name) !== at)).toEqual([])
    // A write with an unknown outcome may add an event after these.
    const events = () => users.watched.slice(0, objects.length)
    await expect.poll(() => events().length).toBe(objects.length)
    expect(events().map(({ name, resourceVersion }) => [name, resourceVersion])).toEqual(objects)
    expect(users.violations).toEqual([])
    run.note('objects, lists', `${objects.length}, ${users.listCount}`)
  } finally {
    await users.stop()
  }
}
