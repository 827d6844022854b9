// A real kube-apiserver with three members as its only store, while their leader is killed, frozen and cut off. ConfigMaps
// bypass its watch cache, so that each list and each event that is checked comes from the members.

import { expect, test } from 'vitest'
import { ApiServer, hasApiServer } from '../../support/api-server.ts'
import { eventually } from '../../support/eventually.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { lasting } from './support/duration.ts'
import { FaultRun } from './support/fault-run.ts'
import { checkUnderFaults, waitForProgress, UNCACHED, urlOf } from './support/kubernetes-checks.ts'
import { CONFIG_MAPS, KubernetesUsers } from './support/kubernetes-users.ts'

const CAN_RUN = hasApiServer('Kubernetes on members')
/** Each fault occurs at least once. */
const DURATION_MS = lasting({ quick: 0, long: 300 })

/** Injects a fault, and resolves with a function that undoes it. */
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

async function disturb(run: FaultRun, users: KubernetesUsers): Promise<void> {
  const endMs = performance.now() + DURATION_MS
  do {
    for (const fault of FAULTS) {
      await waitForProgress(users)
      const leader = await run.leader(run.members)
      const undo = await fault(run, leader)
      await run.leader(run.others(leader))
      await waitForProgress(users)
      undo()
      await run.ready(leader)
    }
  } while (performance.now() < endMs)
}

test.runIf(CAN_RUN)(
  'Kubernetes loses no object, misses no event and lists nothing stale while leaders fail, and then compacts [nightly]',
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
          await eventually('a compaction', isGone)
        } finally {
          await api.stop()
        }
      }),
    )
  },
  300_000 + DURATION_MS,
)
