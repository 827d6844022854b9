// Tests a cluster that its programs manage: joins, restarts, transfers, snapshots and leaving.

import { once } from 'node:events'
import { mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { dial } from '../../../../member/src/client/dial.ts'
import { MEMBER_ADD } from '../../../../member/src/client/methods.ts'
import {
  type EmbeddedMember,
  type MemberOptions,
  startMember,
} from '../../../../member/src/sdk/index.ts'
import { CallTimeout } from '../../../../member/src/sdk/call-timeout.ts'
import { removeById } from '../../../../member/src/sdk/membership.ts'
import { loadSnapshot } from '../../../../member/src/store/node/snapshots/restore.ts'
import { DiskFileSystem } from '../../../../member/src/store/wal/disk.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import { settingsOf } from './support/embedded.ts'

const SLOW = { timeoutMs: 60_000 }

/** Without the strict check, a change does not wait until connections are five seconds old. */
async function alone(name: string): Promise<MemberOptions> {
  const [settings] = await settingsOf(1)
  return { ...settings, name, initialCluster: undefined, strictReconfigCheck: false, bcryptCost: 4 }
}

async function namesAt(member: EmbeddedMember): Promise<string[]> {
  return (await member.members(SLOW)).map(({ name }) => name).toSorted()
}

async function codeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'resolved',
    (error: { readonly code: string }) => error.code,
  )
}

/** Takes a lock that would outlast the test unless it is released. */
async function holdLock(member: EmbeddedMember): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const work = ({ signal }: { readonly signal: AbortSignal }) => {
      resolve()
      return once(signal, 'abort')
    }
    member.lock('a', work, { ttlSeconds: 600 }).catch(reject)
  })
}

test('a join continues after a crash, and a wiped voter returns only under a new id [nightly]', async () => {
  const initial = await alone('n1')
  const endpoints = [String(initial.clientUrl)]
  const second = { ...(await alone('n2')), join: endpoints }
  await using n1 = await startMember(initial)
  await n1.kv.put('a', '1', SLOW)
  expect(await codeOf(n1.leave(SLOW))).toBe('MEMBERSHIP_UNSAFE')
  expect(await codeOf(startMember({ ...second, apiAddr: initial.apiAddr }))).toBe('ADDRESS_IN_USE')

  // A program that crashed right after registering leaves this behind.
  const rpc = dial(endpoints, {})
  await rpc.call(MEMBER_ADD, { peerURLs: [String(second.peerUrl)], isLearner: false }, SLOW)
  rpc.close()
  await using n2 = await startMember(second)
  expect([(await n2.kv.get('a', SLOW)).value, await namesAt(n1)]).toEqual(['1', ['n1', 'n2']])

  const third = { ...(await alone('n3')), join: endpoints }
  await using n3 = await startMember(third)
  const lostId = n3.state.status.memberId!
  await holdLock(n3)
  await n3.close()
  await n1.lock('a', () => undefined, SLOW)
  const wiped = { ...third, dataDir: `${third.dataDir}-blank` }
  expect(await codeOf(startMember(wiped))).toBe('AWAITING_REPLACEMENT')
  for (const member of ['n3', lostId]) await n2.removeMember(member, SLOW)
  expect(await codeOf(n2.removeMember('n3', SLOW))).toBe('NOT_FOUND')
  await using replacement = await startMember(wiped)
  expect(replacement.state.status.memberId).not.toBe(lostId)

  // A restart needs none of the endpoints.
  await Promise.all([n1.close(), n2.close(), replacement.close()])
  // That also holds where only the folder `member` of a nested directory was brought along.
  const dataDir = `${second.dataDir}-nested`
  mkdirSync(join(dataDir, 'member'), { recursive: true })
  writeFileSync(join(dataDir, 'member/snap'), '')
  renameSync(second.dataDir!, join(dataDir, 'member/raftbase'))
  await using restarted = await startMember({ ...second, dataDir })
  expect(restarted.state.status.memberId).toBe(n2.state.status.memberId)
}, 180_000)

test('with TLS and users, a program joins, moves the leader, saves a snapshot and leaves', async () => {
  const [first, second] = [await alone('n1'), await alone('n2')]
  const directory = dirname(first.dataDir!)
  const ca = testCa()
  const { certificate, key } = leaf(ca)
  const [trustedCaFile, certFile, keyFile] = [ca.certificate, certificate, key].map((text, i) => {
    writeFileSync(join(directory, `${i}.pem`), text)
    return join(directory, `${i}.pem`)
  })
  const secured = (settings: MemberOptions) => ({
    ...settings,
    clientUrl: String(settings.clientUrl).replace('http', 'https'),
    peerUrl: String(settings.peerUrl).replace('http', 'https'),
    trustedCaFile,
    certFile,
    keyFile,
    peerTrustedCaFile: trustedCaFile,
    peerCertFile: certFile,
    peerKeyFile: keyFile,
  })
  const endpoints = secured(first).clientUrl
  const adminUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`
  const urls = { clientUrl: [endpoints, adminUrl], advertiseClientUrl: endpoints }
  await using n1 = await startMember({ ...secured(first), ...urls, ...ROOT_LOGIN })
  const admin = new UserAdmin(adminUrl)
  await admin.addRoot()
  const shop = await admin.addUser('shop', [{ may: 'READWRITE', prefix: 'lock/' }])
  await admin.turn('on')

  const joiner = { ...secured(second), ...shop, join: { endpoints, ...ROOT_LOGIN } }
  expect(await codeOf(startMember({ ...joiner, join: endpoints }))).toBe('PERMISSION_DENIED')
  await using n2 = await startMember(joiner)
  for (const name of ['n2', 'n1', 'n1']) {
    expect(await n1.transferLeadership(name, SLOW)).toMatchObject({ name })
  }
  await n1.transferLeadership(undefined, SLOW)

  const path = join(directory, 'saved.snap')
  await n1.kv.put('large', new Uint8Array(1_000_000), SLOW)
  expect(await codeOf(n2.saveSnapshot(path, SLOW))).toBe('PERMISSION_DENIED')
  const { bytes, digest } = await n1.saveSnapshot(path, SLOW)
  const { description } = await loadSnapshot(new DiskFileSystem(), path)
  expect(description).toMatchObject({ bytes, digest, keyCount: 1 })
  await expect(n1.saveSnapshot(path)).rejects.toThrow('overwrite: true')
  await n1.saveSnapshot(path, { overwrite: true, isLocal: true })
  expect(readdirSync(directory).filter((name) => name.includes('.snap'))).toEqual(['saved.snap'])

  await holdLock(n2)
  await Promise.all([n2.leave(SLOW), n2.leave(SLOW), n2.closed])
  expect(await n1.lock('a', () => namesAt(n1), SLOW)).toEqual(['n1'])
  expect(await codeOf(startMember(joiner))).toBe('MEMBER_REMOVED')
}, 180_000)

test('a join continues at a corrected address, and of two that leave the last learns why it cannot [nightly]', async () => {
  const [first, second] = [await alone('n1'), await alone('n2')]
  const endpoints = String(first.clientUrl)
  await using n1 = await startMember(first)
  await n1.kv.put('a', '1', SLOW)
  const advertisePeerUrl = `http://127.0.0.1:${(await freePorts(1))[0]}`
  const mistake = { ...second, advertisePeerUrl, join: { endpoints, timeoutMs: 3000 } }
  await expect(startMember(mistake)).rejects.toThrow(`can reach ${advertisePeerUrl}`)
  await using n2 = await startMember({ ...second, join: endpoints })
  expect((await n2.kv.get('a', SLOW)).value).toBe('1')

  // This is the step of `leave` that follows its look at the members.
  await n2.leave(SLOW)
  const rpc = dial([endpoints], {})
  const removal = removeById(rpc, n1.state.status.memberId!, new CallTimeout(rpc, {}))
  await expect(removal.finally(() => rpc.close())).rejects.toThrow('the last voter')
}, 180_000)

// Only Linux has more than one loopback address by default.
test.runIf(process.platform === 'linux')(
  'members that all move to other hosts find each other through join [nightly]',
  async () => {
    const before = await settingsOf(2)
    const old = await Promise.all(before.map((settings) => startMember(settings)))
    await old[0]!.kv.put('a', '1', SLOW)
    await Promise.all(old.map((member) => member.close()))
    const moved = before.map((settings, i) => ({
      ...settings,
      initialCluster: undefined,
      clientUrl: String(settings.clientUrl).replace('.1:', `.${i + 2}:`),
      peerUrl: String(settings.peerUrl).replace('.1:', `.${i + 2}:`),
    }))
    const endpoints = moved.map(({ clientUrl }) => clientUrl)
    await using n1 = await startMember({ ...moved[0], join: endpoints })
    await using n2 = await startMember({ ...moved[1], join: endpoints })
    expect((await n2.kv.get('a', SLOW)).value).toBe('1')
    const recorded = async () =>
      (await n1.members(SLOW)).flatMap(({ peerUrls }) => peerUrls).toSorted()
    await expect.poll(recorded).toEqual(moved.map(({ peerUrl }) => peerUrl))
  },
  180_000,
)

test('leave completes the writes that were begun before it', async () => {
  const first = await alone('n1')
  await using n1 = await startMember(first)
  await using n2 = await startMember({ ...(await alone('n2')), join: String(first.clientUrl) })
  // These steps outlast a removal.
  const written = n2.kv.transaction(async (tx) => {
    for (let i = 0; i < 30; i++) await n2.kv.put('step', i, SLOW)
    tx.put('a', 'last')
  }, SLOW)
  await Promise.all([written, n2.leave(SLOW)])
  expect([(await n1.kv.get('a', SLOW)).value, await namesAt(n1)]).toEqual(['last', ['n1']])
}, 180_000)

test('one of two saves gets a path, and the errors of long calls name them', async () => {
  const settings = await alone('n1')
  await using n1 = await startMember(settings)
  const directory = dirname(String(settings.dataDir))
  const save = () => n1.saveSnapshot(join(directory, 'same.snap'), SLOW)
  // Each save finds the path free, as when both look before either has renamed its file.
  const disk = new DiskFileSystem()
  const open = disk.open.bind(disk)
  const blind = vi
    .spyOn(DiskFileSystem.prototype, 'open')
    .mockImplementation((path, mode) => open(mode === 'read' ? `${path}.absent` : path, mode))
  const saves = await Promise.allSettled([save(), save()])
  blind.mockRestore()
  expect(saves.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'INVALID_ARGUMENT', call: 'saveSnapshot' } },
  ])
  expect(readdirSync(directory).filter((name) => name.includes('.snap'))).toEqual(['same.snap'])
  await expect(n1.leave(SLOW)).rejects.toMatchObject({ code: 'MEMBERSHIP_UNSAFE', call: 'leave' })

  const definition = { name: 'm', version: 1, initial: () => ({}), apply: () => 0 }
  const machine = await n1.machine(definition, SLOW)
  const jobs = await n1.partitions('jobs', 1, () => undefined)
  await n1.close()
  machine.close()
  expect(() => machine.subscribe()).toThrow(/^machine\.subscribe: /)
  await expect(n1.machine(definition)).rejects.toMatchObject({ call: 'machine', key: 'm' })
  await expect(jobs.ownerOf('a')).rejects.toThrow(/^ownerOf: /)
}, 180_000)
