// F44: real members under a continuous writer get certificates that are rotated, expired, revoked
// or from the wrong CA. A rotation costs no request and no election. An invalid certificate is
// refused and reported in both members' logs.

import { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import { MemberClient } from '../../../member/src/client/rest-client/member-client.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { testCa, leaf, revocationList } from '../../support/certificates.ts'
import { eventually } from '../../support/eventually.ts'
import { expectAtMostNightly } from '../../support/nightly.ts'
import { type ProbeTls, type ProbeWrite, ProbeWriter } from '../../support/probe-writer.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { waitForStatuses, filesOf, SecureCluster, tls } from './support/secure-cluster.ts'
import { StallProbe } from './support/stalls.ts'

/**
 * The limit for the gap between writes, excluding machine stalls. A member reads new files between
 * writes.
 */
const GAP_MS = 250

function linesOf(member: MemberProcess, message: string): Record<string, unknown>[] {
  return member.output
    .split('\n')
    .filter((line) => line.startsWith('{') && line.includes(`"msg":"${message}"`))
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}

const isReady = (status: Status) => status.ready

test('F44: the CA, certificates and keys are rotated under load without a lost request or an election', async () => {
  const [first, second] = [testCa('first'), testCa('second')]
  const old = tls([first, second], leaf(first, { hosts: [], usages: ['client'] }))
  const next = tls([first, second], leaf(second, { hosts: [], usages: ['client'] }))
  const empty = revocationList(first, [])
  const start = () => ({ 'ca.crt': first.certificate, 'crl.pem': empty, ...filesOf(leaf(first)) })
  const secure = await SecureCluster.start(start)
  const { members } = secure.cluster
  await waitForStatuses(secure, { members, as: old, what: 'ready' }, isReady)
  const terms = new Set<number | undefined>()
  const seen = (status: Status): void => void terms.add(status.term)
  const stalls = new StallProbe(() => secure.cluster.running.map(({ child }) => child!.pid!))
  const writer = new ProbeWriter({
    endpoints: () => members.map((member) => secure.apiUrl(member)),
  })
  writer.useTls(old)
  // Both CAs are trusted.
  const both = first.certificate + second.certificate
  for (const member of members) secure.publish(member, { 'ca.crt': both })
  await waitForStatuses(secure, { members, as: old, what: 'trust in both' }, (status) => {
    seen(status)
    return status.tls?.peer?.trusts?.length === 2 && status.tls.client?.trusts?.length === 2
  })
  // The members get new certificates, and one certificate arrives before its key.
  const [early, ...others] = members as [MemberProcess, MemberProcess, MemberProcess]
  const pair = leaf(second)
  secure.publish(early, { 'tls.crt': pair.certificate })
  await waitForStatuses(
    secure,
    { members: [early], as: old, what: 'a word on the pair' },
    ({ tls: now }) =>
      [now?.peer, now?.client].every((use) => use?.problem?.includes('is not the key of')),
  )
  secure.publish(early, filesOf(pair))
  for (const member of others) secure.publish(member, filesOf(leaf(second)))
  const before = writer.acknowledged.length
  const sha256 = new X509Certificate(pair.certificate).fingerprint256
    .replaceAll(':', '')
    .toLowerCase()
  await waitForStatuses(
    secure,
    { members: [early], as: old, what: 'the new certificate' },
    ({ tls: now }) => now?.peer?.certificate?.sha256 === sha256 && now.peer.problem === undefined,
  )
  // Old connections are replaced by new ones, under both client certificates.
  writer.useTls(next)
  for (const member of members) secure.publish(member, { 'ca.crt': second.certificate })
  await waitForStatuses(
    secure,
    { members, as: next, what: 'trust in the second only' },
    (status) => {
      seen(status)
      return status.tls?.peer?.trusts?.length === 1 && status.tls.client?.trusts?.length === 1
    },
  )
  await eventually('more writes', () =>
    writer.acknowledged.length > before + 100 ? true : undefined,
  )
  const report = await writer.stop()
  const gap = longestGap(report.writes)
  const heldUpMs = stalls.between(gap.fromMs, gap.toMs)
  const gapMs = gap.toMs - gap.fromMs
  process.stdout.write(
    `F44: longest gap ${Math.round(gapMs)} ms, of which the machine held up ${Math.round(heldUpMs)} ms\n`,
  )
  stalls.stop()
  expect(report.writes.filter(({ outcome }) => outcome !== 'done')).toEqual([])
  expectAtMostNightly('longest gap between writes', gapMs, GAP_MS + heldUpMs)
  expectAtMostNightly('terms', terms.size, 1)
  // A client of the first CA is no longer accepted.
  const client = new MemberClient({
    timeoutMs: 1000,
    tls: { ca: Buffer.from(both), cert: Buffer.from(old.cert), key: Buffer.from(old.key) },
  })
  await expect(client.status(secure.apiUrl(early))).rejects.toMatchObject({
    problem: { reason: 'authority' },
  })
  client.close()
  // A member that restarts after a crash does not need the first CA either.
  await secure.cluster.kill(early)
  secure.startMember(early)
  await waitForStatuses(secure, { members, as: next, what: 'back' }, isReady)
  expect(linesOf(early, 'new certificates cannot be used, keeping the previous ones')).toHaveLength(
    2,
  )
})

test('F44: a member with an invalid certificate is refused, logs why, and recovers with a valid one without a restart [nightly]', async () => {
  const ca = testCa()
  const as = tls([ca], leaf(ca, { hosts: [], usages: ['client'] }))
  const good = leaf(ca)
  const base = { 'ca.crt': ca.certificate, 'crl.pem': revocationList(ca, []) }
  const secure = await SecureCluster.start(() => ({ ...base, ...filesOf(good) }))
  const { members } = secure.cluster
  await waitForStatuses(secure, { members, as, what: 'ready' }, isReady)
  const leader = await leaderOf(secure, as)
  const [victim, other] = members.filter((member) => member !== leader) as [
    MemberProcess,
    MemberProcess,
  ]
  const writer = new ProbeWriter({
    endpoints: () => [leader, other].map((member) => secure.apiUrl(member)),
  })
  writer.useTls(as)
  const expired = { notBeforeMs: Date.now() - 7_200_000, notAfterMs: Date.now() - 3_600_000 }
  const revoked = leaf(ca)
  for (const { reason, pair } of [
    { reason: 'expired', pair: leaf(ca, expired) },
    { reason: 'authority', pair: leaf(testCa('foreign')) },
    { reason: 'revoked', pair: revoked },
    { reason: 'hostName', pair: leaf(ca, { hosts: ['elsewhere.example'] }) },
  ]) {
    await secure.cluster.kill(victim)
    const list = revocationList(ca, reason === 'revoked' ? [revoked] : [])
    for (const member of [leader, other]) secure.publish(member, { 'crl.pem': list })
    if (reason === 'revoked') await listRead([leader, other])
    secure.publish(victim, filesOf(pair))
    for (const member of members) member.output = ''
    secure.startMember(victim)
    const refusals = (member: MemberProcess) =>
      ['rejected connection on peer endpoint', 'refused a peer connection']
        .flatMap((message) => linesOf(member, message))
        .filter((line) => line['reason'] === reason)
    await eventually(`${reason}: refused by ${leader.name}`, () => refusals(leader)[0], {
      explain: () => secure.cluster.outputs(),
    })
    await eventually(
      `${reason}: told by ${victim.name}`,
      () => linesOf(victim, 'peer connection refused').find((line) => line['reason'] === reason),
      { explain: () => secure.cluster.outputs() },
    )
    // The refusal is logged once, however often the member retries.
    await new Promise((resolve) => setTimeout(resolve, 1000))
    expect({ reason, lines: refusals(leader).length }).toEqual({ reason, lines: 1 })
    secure.publish(victim, filesOf(good))
    await waitForStatuses(secure, { members: [victim], as, what: `${reason}: back` }, isReady)
  }
  await eventually('enough writes', () => writer.acknowledged.length > 500)
  const report = await writer.stop()
  expect(report.writes.filter(({ outcome }) => outcome !== 'done')).toEqual([])
})

/** Resolves when every member has logged that it loaded a CRL with one revoked certificate. */
async function listRead(members: readonly MemberProcess[]): Promise<void> {
  await eventually('the list read', () =>
    members.every((member) =>
      linesOf(member, 'new certificates in force').some(
        (line) => line['use'] === 'peer' && line['revoked'] === 1,
      ),
    )
      ? true
      : undefined,
  )
}

async function leaderOf(secure: SecureCluster, as: ProbeTls): Promise<MemberProcess> {
  let leader: MemberProcess | undefined
  for (const member of secure.cluster.members) {
    await waitForStatuses(secure, { members: [member], as, what: 'a role' }, ({ role }) => {
      if (role === 'leader') leader = member
      return role !== undefined
    })
  }
  if (leader === undefined) throw new Error('no leader')
  return leader
}

/** Returns the longest interval between two consecutive acknowledged writes. */
function longestGap(writes: readonly ProbeWrite[]): { fromMs: number; toMs: number } {
  const ends = writes.map(({ endedMs }) => endedMs).toSorted((a, b) => a - b)
  let [fromMs, toMs] = [0, 0]
  for (const [i, end] of ends.entries()) {
    const before = ends[i - 1] ?? end
    if (end - before > toMs - fromMs) [fromMs, toMs] = [before, end]
  }
  return { fromMs, toMs }
}
