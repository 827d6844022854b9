// Tests etcd's Cluster service as kubeadm, etcdctl and curl use it. Each scenario has its own
// cluster, and runs against both raftbase and etcd.

import { rm } from 'node:fs/promises'
import { describe, expect, test, type TestContext } from 'vitest'
import type { Membership } from '../../../member/src/wire/rest-contract.ts'
import type { Member } from '../../../member/src/wire/cluster.gen.ts'
import { Session } from '../clients/support/etcdctl.ts'
import { eventually } from '../../support/eventually.ts'
import { OperatedCluster } from '../../support/operated-cluster.ts'
import { hasPrograms } from '../../support/tools.ts'
import { memberStatus } from './support/administration-client.ts'
import {
  ChangingCluster,
  listOf,
  type Machine,
  type Program,
  unlessRefused,
} from './support/changing-cluster.ts'
import { refusalOf, text } from './support/etcd-client.ts'
import { IS_ETCD, RETRIES, SYSTEM } from './support/etcd-cluster.ts'
import { ask } from './support/http-client.ts'

const BAD_URLS = '3 etcdserver: given member URLs are invalid'
const URLS_EXIST = '9 etcdserver: Peer URLs already exists'
const NOT_FOUND = '5 etcdserver: member not found'
const NOT_LEARNER = '9 etcdserver: can only promote a learner member'
const BEHIND = `${NOT_LEARNER} which is in sync with leader`
const NOT_STARTED = '2 etcdserver: re-configuration failed due to not enough started members'
const UNHEALTHY = '14 etcdserver: unhealthy cluster'
const REMOVED = 'the member has been permanently removed from the cluster'
const SCENARIO_MS = 240_000

type Machines = readonly [Machine, Machine, Machine, Machine, Machine]

async function create(
  program: Program,
  { onTestFinished }: TestContext,
): Promise<{ readonly cluster: ChangingCluster; readonly machines: Machines }> {
  const cluster = await ChangingCluster.create(program, 5)
  onTestFinished(() => cluster.destroy())
  return { cluster, machines: cluster.machines as Machines }
}

function unstarted(ID: bigint, peerURLs: readonly string[], isLearner: boolean): Member {
  return { ID, name: '', peerURLs, clientURLs: [], isLearner }
}

function namesOf(members: readonly Member[]): readonly string[] {
  return members.map(({ name, isLearner }) => (isLearner ? `${name} learns` : name)).toSorted()
}

/** Expects the member to exit with code 1, and returns its output. */
async function fatalOutput(machine: Machine): Promise<string> {
  expect([await machine.ended, machine.output]).toEqual([1, expect.any(String)])
  return machine.output
}

async function etcdctl({ clientUrl }: Machine, line: string): Promise<string> {
  const { code, out, complaints } = await new Session(clientUrl, line.split(' ')).ended()
  expect([line, code, complaints]).toEqual([line, 0, expect.any(String)])
  return out
}

async function post(url: string, body: object): Promise<readonly [number, unknown]> {
  const answer = await ask(url, { method: 'POST', body: JSON.stringify(body) })
  return [answer.status, JSON.parse(answer.body)]
}

describe(`on ${SYSTEM}`, { concurrent: true }, () => {
  const options = { timeout: SCENARIO_MS, retry: RETRIES }

  test('kubeadm grows one member to three, and removes two', options, async (context) => {
    const { cluster, machines } = await create(IS_ETCD ? 'etcd' : 'raftbase etcd', context)
    const [m1, m2, m3, m4] = machines
    await cluster.bootstrap([m1])
    await m1.ask((client) => client.put({ key: 'a', value: 'before' }))

    const added = await m1.add([m2.peerUrl], true)
    const { ID } = added.member!
    expect(added.member).toEqual(unstarted(ID, [m2.peerUrl], true))
    expect(added.members).toContainEqual(added.member)
    expect(await m1.list()).toEqual(added.members)
    expect(await refusalOf(m1.promote(ID))).toBe(BEHIND)
    const joinedAtMs = performance.now()
    cluster.join(m2, listOf([m1, m2]))
    expect(await cluster.started(m2, m1)).toMatchObject({ ID, name: 'm2', isLearner: true })
    await cluster.until('that m2 answers', () => m2.ask(memberStatus).catch(unlessRefused))
    expect(await refusalOf(m2.add([m3.peerUrl], true))).toBe(
      '9 etcdserver: rpc not supported for learner',
    )
    const promoted = await cluster.retryOn([BEHIND], () => m1.promote(ID))
    expect(namesOf(promoted.members)).toEqual(['m1', 'm2'])
    await cluster.started(m2, m2)

    // A follower accepts the request too, but only after five seconds of connection.
    const third = await cluster.retryOn([UNHEALTHY], () => m2.add([m3.peerUrl], true))
    expect(performance.now() - joinedAtMs).toBeGreaterThan(5000)
    cluster.join(m3, listOf([m1, m2, m3]))
    await cluster.started(m3, m2)
    await cluster.retryOn([BEHIND], () => m2.promote(third.member!.ID))
    await cluster.started(m3, m3)
    expect(namesOf(await m3.list())).toEqual(['m1', 'm2', 'm3'])
    expect(text((await m3.ask((client) => client.range({ key: 'a' }))).kvs[0]?.value)).toBe(
      'before',
    )

    // With one of three members down, only that member may be removed.
    await m3.kill()
    await cluster.until('that m3 is missed', async () => {
      return (await refusalOf(m1.add([m1.peerUrl], true))) === UNHEALTHY || undefined
    })
    expect(await refusalOf(m1.add([m4.peerUrl], false))).toBe(UNHEALTHY)
    expect(await refusalOf(m1.remove(ID))).toBe(UNHEALTHY)
    const removed = await cluster.retryOn([UNHEALTHY], () => m2.remove(third.member!.ID))
    expect(namesOf(removed.members)).toEqual(['m1', 'm2'])
    expect(await refusalOf(m2.remove(third.member!.ID))).toBe(NOT_FOUND)
    cluster.join(m3, listOf([m1, m2, m3]))
    const code = await m3.ended
    // A removed etcd that is started again ends with 0 or 1, from run to run.
    expect(IS_ETCD ? [0, 1] : [0]).toContain(code)
    expect(code === 1 ? REMOVED : m3.output).toContain(REMOVED)

    // This is `kubeadm reset` on the leader. etcd may stop before it has responded.
    const leader = await cluster.leaderOf([m1, m2])
    const other = leader === m1 ? m2 : m1
    const leaderId = await leader.id()
    const last = cluster.retryOn([UNHEALTHY], () => leader.remove(leaderId))
    const answer = await (IS_ETCD ? last.catch(unlessRefused) : last)
    expect(answer === undefined ? [other.name] : namesOf(answer.members)).toEqual([other.name])
    expect(await leader.ended).toBe(0)
    await cluster.started(other, other)
    expect(namesOf(await other.list())).toEqual([other.name])
  })

  test("invalid changes are refused with etcd's messages", options, async (context) => {
    const { cluster, machines } = await create(SYSTEM, context)
    const [m1, m2, m3, m4, m5] = machines
    await cluster.bootstrap([m1], { 'max-learners': '2' })
    const own = await m1.id()
    for (const urls of [[], ['nonsense'], ['ftp://a:1'], ['http://a'], [`${m2.peerUrl}/path`]]) {
      expect([urls, await refusalOf(m1.add(urls, true))]).toEqual([urls, BAD_URLS])
    }
    expect(await refusalOf(m1.add([m1.peerUrl], true))).toBe(URLS_EXIST)
    expect(await refusalOf(m1.remove(own))).toBe(NOT_STARTED)
    expect(await refusalOf(m1.promote(own))).toBe(NOT_LEARNER)
    expect(await refusalOf(m1.remove(7n))).toBe(NOT_FOUND)
    expect(await refusalOf(m1.promote(7n))).toBe(NOT_FOUND)
    expect(await refusalOf(m1.update(7n, [m2.peerUrl]))).toBe(NOT_FOUND)

    const { ID } = (await m1.add([m5.peerUrl], true)).member!
    expect(await refusalOf(m1.add([m5.peerUrl, m4.peerUrl], true))).toBe(URLS_EXIST)
    expect(await refusalOf(m1.update(ID, [m1.peerUrl]))).toBe(URLS_EXIST)
    const { members } = await m1.update(ID, [m2.peerUrl])
    expect(members).toContainEqual(unstarted(ID, [m2.peerUrl], true))

    const gateway = `${m1.clientUrl}/v3/cluster/member`
    const [status, added] = await post(`${gateway}/add`, {
      peerURLs: [m3.peerUrl],
      isLearner: true,
    })
    const member = { ID: expect.stringMatching(/^\d+$/), peerURLs: [m3.peerUrl], isLearner: true }
    expect([status, added]).toEqual([200, expect.objectContaining({ member })])
    expect(await refusalOf(m1.add([m4.peerUrl], true))).toBe(
      '9 etcdserver: too many learner members in cluster',
    )

    cluster.join(m2, listOf([m1, m2]))
    expect(await fatalOutput(m2)).toMatch(/error validating peerURLs .*: member count is unequal/)
    cluster.join(m2, listOf([m1, m2, m4]))
    expect(await fatalOutput(m2)).toContain('PeerURLs: no match found for existing member (')
    cluster.join(m2, listOf([m2, m4]))
    expect(await fatalOutput(m2)).toContain(
      'cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs',
    )
    const printed = `${listOf([m1, m2])},=${m3.peerUrl}`
    cluster.join(m2, printed)
    expect(await fatalOutput(m2)).toContain('membership: too many learner members in cluster')
    cluster.join(m2, printed, { flags: { 'max-learners': '2' } })
    expect(await cluster.started(m2, m1)).toMatchObject({ ID, name: 'm2' })

    const third = { ID: (added as { member: { ID: string } }).member.ID }
    const behind = { code: 9, message: BEHIND.slice(2) }
    expect(await post(`${gateway}/promote`, third)).toEqual([400, behind])
    expect((await post(`${gateway}/update`, { ...third, peerURLs: [m4.peerUrl] }))[0]).toBe(200)
    expect((await m1.list()).flatMap(({ peerURLs }) => peerURLs)).toContain(m4.peerUrl)
    expect((await post(`${gateway}/remove`, third))[0]).toBe(200)
    expect(namesOf(await m1.list())).toEqual(['m1', 'm2 learns'])
  })

  const withEtcdctl = { ...options, skip: !hasPrograms('etcdctl member', 'etcdctl') }
  test('a member joins with what etcdctl prints [nightly]', withEtcdctl, async (context) => {
    const { cluster, machines } = await create(SYSTEM, context)
    const [m1, m2, m3, m4, m5] = machines
    const add = async (machine: Machine, more: string): Promise<string> => {
      const printed = await etcdctl(m1, `member add ${machine.name} ${more}`)
      expect(printed).toContain('ETCD_INITIAL_CLUSTER_STATE="existing"')
      return /ETCD_INITIAL_CLUSTER="(.*)"/.exec(printed)![1]!
    }
    await cluster.bootstrap([m1], { 'strict-reconfig-check': 'false', 'bcrypt-cost': '4' })

    const urls = `${m2.peerUrl},${m4.peerUrl}`
    const flags = { 'listen-peer-urls': urls, 'initial-advertise-peer-urls': urls }
    const printed = await add(m2, `--peer-urls=${urls}`)
    cluster.join(m2, printed, { flags })
    expect(await cluster.started(m2, m2)).toMatchObject({ name: 'm2', isLearner: false })
    expect((await m2.ask(memberStatus)).isLearner).toBe(false)
    await m2.kill()
    cluster.join(m2, printed, { flags })
    const second = (await cluster.started(m2, m2)).ID.toString(16)

    // This succeeds immediately, because the check for five seconds of connection is off.
    cluster.join(m3, await add(m3, `--learner --peer-urls=${m3.peerUrl}`))
    const third = (await cluster.started(m3, m1)).ID
    await cluster.until('that m3 has caught up', async () => {
      const args = ['member', 'promote', third.toString(16)]
      return (await new Session(m2.clientUrl, args).ended()).code === 0 || undefined
    })
    await etcdctl(m2, `member update ${second} --peer-urls=${m2.peerUrl}`)
    expect(await etcdctl(m1, 'member list')).toContain(
      `${second}, started, m2, ${m2.peerUrl}, ${m2.clientUrl}, false`,
    )
    expect(await etcdctl(m1, `member remove ${third.toString(16)}`)).toContain(
      'removed from cluster',
    )
    expect(await m3.ended).toBe(0)

    // With authentication enabled, a change requires root, but a joining member needs no user.
    await etcdctl(m1, 'user add root:secret')
    await etcdctl(m1, 'user grant-role root root')
    await etcdctl(m1, 'auth enable')
    expect(await refusalOf(m1.add([m5.peerUrl], false))).toBe('3 etcdserver: user name is empty')
    cluster.join(m5, await add(m5, `--user=root:secret --peer-urls=${m5.peerUrl}`))
    await cluster.until('that m5 has started', async () => {
      const listed = await etcdctl(m1, 'member list --user=root:secret')
      return listed.includes(`started, m5, ${m5.peerUrl}, ${m5.clientUrl}, false`) || undefined
    })
  })
})

describe('raftbase alone', { concurrent: true, timeout: SCENARIO_MS }, () => {
  test('an added voter is promoted by the next leader, however its join is interrupted, but cannot rejoin with a blank disk [nightly]', async (context) => {
    const { cluster, machines } = await create('raftbase', context)
    const [m1, m2, m3, m4] = machines
    const initialMembers = [m1, m2, m3]
    await cluster.bootstrap(initialMembers, { 'strict-reconfig-check': 'false' })
    const leader = await cluster.leaderOf(initialMembers)
    const other = initialMembers.find((machine) => machine !== leader)!
    const roleOf = async (ID: bigint): Promise<string | undefined> => {
      const { body } = await ask(`http://${other.apiAddress}/cluster/members`)
      const { members } = JSON.parse(body) as Membership
      return members.find(({ id }) => BigInt(`0x${id}`) === ID)?.role
    }
    const { member } = await other.add([m4.peerUrl], false)
    const { ID } = member!
    expect(member).toEqual(unstarted(ID, [m4.peerUrl], false))
    expect(await roleOf(ID)).toBe('learner')
    expect(await refusalOf(other.promote(ID))).toBe(NOT_LEARNER)

    await leader.kill()
    const list = listOf([...initialMembers, m4])
    for (const place of ['identityWritten', 'identityStored', 'snapshotCommitted']) {
      cluster.join(m4, list, { environment: { RAFTBASE_FAILPOINTS: `${place}=exit` } })
      await m4.ended
      expect(m4.output).toContain(place)
    }
    expect(await roleOf(ID)).toBe('learner')
    cluster.join(m4, list)
    await cluster.until('its vote', async () => (await roleOf(ID)) === 'voter' || undefined)

    // With other settings the member is refused, unless it is told to trust its data directory.
    await m4.kill()
    const elsewhere = 'http://127.0.0.1:1'
    const flags = { name: 'other', 'initial-advertise-peer-urls': elsewhere }
    cluster.join(m4, `other=${elsewhere}`, { flags })
    expect(await fatalOutput(m4)).toContain('DATA_DIR_FOREIGN')
    cluster.join(m4, `other=${elsewhere}`, { flags: { ...flags, 'trust-data-dir': 'true' } })
    expect(await cluster.started(m4, m4)).toMatchObject({ ID, name: 'm4', peerURLs: [m4.peerUrl] })

    await m4.kill()
    await rm(m4.dataDir, { recursive: true })
    cluster.join(m4, list.replace('m4=', 'other='), { flags: { name: 'other' } })
    const hex = ID.toString(16).padStart(16, '0')
    expect(await fatalOutput(m4)).toContain(`member ${hex} has already been bootstrapped`)
  })

  test('a cluster that an operator manages refuses every change', async ({ onTestFinished }) => {
    const operated = await OperatedCluster.create(1)
    onTestFinished(() => operated.cluster.destroy())
    const member = operated.cluster.members[0]!
    await operated.publish(operated.document())
    operated.start(member)
    const whenReady = async () => {
      const status = await operated.status(member)
      return status?.ready === true ? status : undefined
    }
    const { memberId } = await eventually('a member that is ready', whenReady, {
      timeoutMs: 90_000,
      everyMs: 100,
    })
    const body = { ID: String(BigInt(`0x${memberId}`)), peerURLs: ['http://127.0.0.1:1'] }
    const message = expect.stringContaining('an operator manages the members of this cluster')
    for (const action of ['add', 'update', 'promote', 'remove']) {
      const url = `http://127.0.0.1:${member.clientPort}/v3/cluster/member/${action}`
      expect(await post(url, body)).toEqual([400, { code: 9, message }])
    }
    expect((await operated.status(member))?.membershipEpoch).toBe(0)
  })
})
