// Whatever is sent to a port of a member, plain or encrypted, ends that connection at the most: the process lives on and holds
// nothing of it, and the next request is answered as if nothing had been.

import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { type HeldObjects, isNoMore } from '../../../support/held-objects.ts'
import { sendOddConnections, type Target } from '../../../support/odd-requests.ts'
import { freePorts, type MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'
import { ca, certificateFlags, client, get, startMember } from '../../../support/secure-member.ts'
import { CHOSEN_SEED } from '../../../support/seeds.ts'

const SEED = CHOSEN_SEED ?? 15

const PRELOAD = new URL('../../../support/report-held-objects.ts', import.meta.url)

test('a member outlives odd requests on each of its ports', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const member = cluster.members[0]!
  member.preload = PRELOAD
  const [probePort] = await freePorts(1)
  const probes = `-listen-metrics-urls=http://127.0.0.1:${probePort}`
  cluster.start(member, [...cluster.flags(member), probes])
  await cluster.agreedLeader()
  const ports = [member.clientPort, member.apiPort, probePort!, member.peerPort]
  await outlives(
    member,
    ports.map((port) => ({ port })),
  )
  expect((await get(`${member.api}/readyz`)).status).toBe(200)
})

test('and so does one that leaves HTTP/2 to Node.js [nightly]', async () => {
  const cluster = await ProcessCluster.create(1, ['-client-http2=node'])
  onTestFinished(() => cluster.destroy())
  const member = cluster.members[0]!
  member.preload = PRELOAD
  cluster.startAll()
  await cluster.agreedLeader()
  await outlives(member, [{ port: member.clientPort }])
  expect((await get(`${member.api}/readyz`)).status).toBe(200)
})

test('and so does one that encrypts [nightly]', async () => {
  const { member, api } = await startMember(certificateFlags, PRELOAD)
  const tls = { ca: ca.certificate, cert: client.certificate, key: client.key }
  const ports = [member.clientPort, member.apiPort, member.peerPort]
  await outlives(
    member,
    ports.flatMap((port) => [
      { port, tls },
      { port, expectsTls: true },
    ]),
  )
  expect((await get(`${api}/readyz`, tls)).status).toBe(200)
})

async function outlives(member: MemberProcess, targets: readonly Target[]): Promise<void> {
  const pid = member.child?.pid
  // What a process makes once, it makes for the first of them.
  for (const target of targets) await sendOddConnections(target, { seed: SEED, count: 20 })
  const before = await heldBy(member)
  for (const target of targets) {
    // A handshake costs more than everything that follows.
    const count = target.tls === undefined ? 200 : 60
    await sendOddConnections(target, { seed: SEED, count })
    const wrong = member.output.split('\n').filter((line) => /"level":"(error|fatal)"/.test(line))
    expect([target.port, SEED, member.child?.pid, wrong]).toEqual([target.port, SEED, pid, []])
  }
  let after = before
  // The last of them may still be about to close.
  await eventually(
    'a member that holds no more than before',
    async () => {
      after = await heldBy(member)
      return isNoMore(after, before) ? true : undefined
    },
    { everyMs: 500, explain: () => JSON.stringify({ SEED, before, after }) },
  )
}

async function heldBy({ child }: MemberProcess): Promise<HeldObjects> {
  child!.send('what do you hold?')
  const [held] = (await once(child!, 'message')) as [HeldObjects]
  return held
}
