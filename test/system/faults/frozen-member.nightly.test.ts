// Freezes one of three members, and compares how long its own clients wait with how long the
// clients of another member do. It runs against this version's members and against those of 0.3.0.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { hasCode } from '../../../lib/errors.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { LEASE_GRANT, LEASE_KEEP_ALIVE } from '../../../member/src/client/methods.ts'
import { ConnectedCluster } from '../../../member/src/sdk/connect.ts'
import { newLeaseGrantRequest } from '../../../member/src/wire/lease.gen.ts'
import { freeze } from '../../support/freeze.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'

const EXTRA_MS_MAX = 300
/** Without batches, a write that a frozen follower has received is given up after this long. */
const SENT_WRITE_MS = 1000
/** Locks and registrations renew their leases in the same way. */
const RENEWAL = { ...LEASE_KEEP_ALIVE, isRead: true } as const

async function startCluster(version: string): Promise<ProcessCluster | undefined> {
  const cluster = await ProcessCluster.create(3)
  onTestFinished(() => cluster.destroy())
  if (version === '0.3.0') {
    const released = await checkOutRelease(version)
    if (released === undefined) return undefined
    onTestFinished(() => released.remove())
    for (const member of cluster.members) member.program = released.program
  }
  cluster.startAll()
  return cluster
}

/** Each kind of call has its own client of `member`, and records the longest gap in its results. */
async function startLoad(cluster: ProcessCluster, member: MemberProcess, watchedKey: string) {
  const endpoints = cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
  const newCaller = (): RpcClient => {
    const [first, { timers }] = [cluster.members.indexOf(member), SYSTEM_DEPENDENCIES]
    const channel = new Http2Channel({ endpoints, credentials: {}, timers, first })
    onTestFinished(() => channel.close())
    return new RpcClient(channel, SYSTEM_DEPENDENCIES)
  }
  const newClient = (): ConnectedCluster => new ConnectedCluster(newCaller(), {})
  const gapsMs: Record<string, number> = {}
  const unknown: string[] = []
  const stopped = new AbortController()
  const repeat = async (kind: string, pauseMs: number, call: (i: number) => Promise<unknown>) => {
    await call(0)
    for (let i = 1; !stopped.signal.aborted; i++) {
      await sleep(pauseMs)
      const begunMs = performance.now()
      await call(i).catch((error: unknown) => {
        if (!hasCode(error, 'OUTCOME_UNKNOWN')) throw error
        unknown.push(kind)
      })
      gapsMs[kind] = Math.max(gapsMs[kind] ?? 0, Math.round(performance.now() - begunMs))
    }
  }
  const [busy, rare, reader, renewer] = [newClient(), newClient(), newClient(), newCaller()]
  const { ID } = await renewer.call(LEASE_GRANT, newLeaseGrantRequest({ TTL: 60n }))
  const changes = newClient().watch({ prefix: watchedKey })[Symbol.asyncIterator]()
  const loops = Promise.all([
    repeat('busyWrite', 5, (i) => busy.kv.put(`once/${member.name}/busy/${i}`, 'x')),
    repeat('rareWrite', 200, (i) => rare.kv.put(`once/${member.name}/rare/${i}`, 'x')),
    repeat('read', 5, () => reader.kv.get('key')),
    repeat('renewal', 5, () => renewer.call(RENEWAL, { ID })),
    repeat('watch', 0, () => changes.next()),
  ])
  const stop = async (): Promise<void> => {
    stopped.abort()
    await loops
    await changes.return?.()
  }
  return { gapsMs, unknown, stop, reader }
}

test.for([
  ['leader', 'this version'],
  ['follower', 'this version'],
  ['leader', '0.3.0'],
  ['follower', '0.3.0'],
] as const)(
  'the clients of a frozen %s of %s wait little longer than others, and no write is applied twice',
  async ([role, version], { skip }) => {
    const cluster = (await startCluster(version)) ?? skip()
    const leader = await cluster.agreedLeader()
    const [other, follower] = cluster.members.filter((member) => member !== leader)
    const frozen = role === 'leader' ? leader : follower!
    const watchedKey = `once/${other!.name}/busy/`
    const others = await startLoad(cluster, other!, watchedKey)
    const own = await startLoad(cluster, frozen, watchedKey)
    await sleep(2000)
    await freeze(frozen.child!.pid!)
    await sleep(3000)
    frozen.child!.kill('SIGCONT')
    await sleep(1000)
    await own.stop()
    const watching = others.stop()
    await others.reader.kv.put(`${watchedKey}last`, 'x')
    await watching
    console.log(role, version, JSON.stringify({ own: own.gapsMs, others: others.gapsMs }))

    const written = await Array.fromAsync(others.reader.kv.list({ prefix: 'once/' }))
    expect(written.filter(({ version }) => version !== 1)).toEqual([])
    expect(others.unknown).toEqual([])
    const mayBeUnknown = (kind: string): boolean => version === '0.3.0' && kind.endsWith('Write')
    expect(own.unknown.filter((kind) => !mayBeUnknown(kind))).toEqual([])
    const outageMs = Math.max(...Object.values(others.gapsMs))
    for (const [kind, gapMs] of Object.entries(own.gapsMs)) {
      const floorMs = own.unknown.includes(kind) ? Math.max(outageMs, SENT_WRITE_MS) : outageMs
      expect.soft(gapMs, kind).toBeLessThanOrEqual(floorMs + EXTRA_MS_MAX)
    }
  },
)
