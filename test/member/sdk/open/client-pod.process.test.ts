// Programs that run as clients of plain members, as in the client pods of a RaftCluster.

import { X509Certificate } from 'node:crypto'
import { mkdir, readFile, rename, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { READINESS_CHECK_VARIABLE } from '../../../../lib/contracts/application.ts'
import {
  activationHeader,
  CLIENT_PATHS,
  CLIENT_VARIABLE,
  type ClientSettings,
  type ClientStatus,
} from '../../../../lib/contracts/client-pod.ts'
import { openCluster } from '../../../../member/src/sdk/index.ts'
import { VERSION } from '../../../../member/src/version.ts'
import { leaf, testCa } from '../../../support/certificates.ts'
import { pollJson } from '../../../support/poll.ts'
import { freePorts, type MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'
import { UserAdmin } from '../../../support/user-admin.ts'
import type { PodProgram } from '../embed/support/pod-program.ts'
import { bundle, connectionAfterSignal } from '../embed/support/pods.ts'

/** A client's program listens on its `clientPort`, and its probes on its `apiPort`. */
async function scene(memberCount: number, clientCount: number) {
  const voters = await ProcessCluster.create(memberCount, ['-bcrypt-cost=4'])
  const clients = await ProcessCluster.create(clientCount)
  onTestFinished(() => clients.destroy().then(() => voters.destroy()))
  clients.program = join(import.meta.dirname, '../embed/support/pod-program.ts')
  clients.nodeFlags = []
  const endpoint = `http://127.0.0.1:${voters.members[0]!.clientPort}`
  const start = (
    pod: MemberProcess,
    more: Partial<ClientSettings>,
    program: Partial<PodProgram> = {},
  ) => {
    const settings: ClientSettings = {
      name: `client-${pod.name}`,
      endpoints: [endpoint],
      probeHost: '127.0.0.1',
      probePort: pod.apiPort,
      hasOperator: true,
      ...more,
    }
    pod.environment = {
      [CLIENT_VARIABLE]: JSON.stringify(settings),
      [READINESS_CHECK_VARIABLE]: `${pod.clientPort}/ready`,
    }
    clients.start(pod, [JSON.stringify({ bundle, port: pod.clientPort, opens: true, ...program })])
  }
  return { voters, clients, endpoint, start }
}

const statusOf = (pod: MemberProcess) => pollJson<ClientStatus>(pod.api + CLIENT_PATHS.status)
const machineOf = async (pod: MemberProcess) => (await statusOf(pod))?.application.machines[0]
const ask = async (pod: MemberProcess, path: string) =>
  (await fetch(`http://127.0.0.1:${pod.clientPort}${path}`)).text()

function probes({ api }: MemberProcess): Promise<number[]> {
  const paths = [CLIENT_PATHS.startup, CLIENT_PATHS.liveness, CLIENT_PATHS.readiness]
  return Promise.all(paths.map(async (path) => (await fetch(api + path)).status))
}

async function ready(pod: MemberProcess): Promise<void> {
  await expect.poll(() => probes(pod)).toEqual([200, 200, 200])
}

type Rules = Parameters<typeof activationHeader>[1]

async function activate(
  { api }: MemberProcess,
  token: string,
  body: Rules,
  signed = body,
): Promise<unknown> {
  const headers = { authorization: activationHeader(token, signed) }
  const request = { method: 'POST', headers, body: JSON.stringify(body) }
  return (await fetch(api + CLIENT_PATHS.activate, request)).json()
}

/** Replaces all files of a directory at once, as the kubelet does for a Secret. */
async function mount(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  const data = `${directory}-${crypto.randomUUID()}`
  await mkdir(data)
  for (const [name, text] of Object.entries(files)) await writeFile(join(data, name), text)
  await symlink(data, `${data}.link`)
  await rename(`${data}.link`, directory)
}

test('a client waits for the cluster, follows the operator and the voters, and stays ready', async () => {
  const { voters, clients, endpoint, start } = await scene(3, 2)
  const [pod, other] = clients.members as [MemberProcess, MemberProcess]
  const tokenFile = join(clients.directory, 'token')
  await writeFile(tokenFile, 'secret')
  start(pod, { tokenFile }, { version: 2 })
  start(other, {}, { opens: false })
  await expect.poll(() => other.output).toMatch(/call openCluster\(\) instead[^]*exit code=1/)
  await expect
    .poll(async () => (await statusOf(pod))?.application.notReady)
    .toContain('cannot be reached')
  expect(await probes(pod)).toEqual([200, 200, 503])

  voters.startAll()
  await ready(pod)
  expect(await statusOf(pod)).toMatchObject({ name: 'client-n1', version: VERSION })
  expect(await ask(pod, '/add')).toBe('1')
  expect(await machineOf(pod)).toMatchObject({ knownVersion: 2, activeVersion: 1 })
  const rules = { name: 'counter', version: 2 }
  expect(await activate(pod, 'wrong', rules)).toMatchObject({ code: 'UNAUTHENTICATED' })
  const replayed = await activate(pod, 'secret', rules, { ...rules, version: 1 })
  expect(replayed).toMatchObject({ code: 'UNAUTHENTICATED' })
  expect(await activate(pod, 'secret', { ...rules, version: 0 })).toMatchObject({
    field: 'version',
  })
  expect(await activate(pod, 'secret', rules)).toEqual({ activeVersion: 2 })

  await voters.agreedLeader()
  start(other, {}, { version: 2 })
  await ready(other)
  expect(await ask(pod, '/lock')).toBe('client-n1')
  await using outside = await openCluster({ endpoints: endpoint })
  expect(await outside.tryLock('job', () => 1)).toEqual({ acquired: false })
  await using unlisted = await openCluster({ endpoints: endpoint, instance: false })
  await expect
    .poll(async () => (await unlisted.instances()).map(({ name }) => name).toSorted())
    .toEqual(['client-n1', 'client-n2', outside.name].toSorted())
  expect(await clients.kill(pod, 'SIGTERM')).toBe(0)
  expect(await outside.tryLock('job', () => 1)).toEqual({ acquired: true, value: 1 })

  // This is the only member whose URL the client was given.
  await voters.kill(voters.member('n1'))
  expect(await ask(other, '/add')).toBe('3')
  await voters.kill(voters.member('n2'))
  await expect.poll(async () => (await fetch(`${voters.member('n3').api}/readyz`)).status).toBe(503)
  expect(await probes(other)).toEqual([200, 200, 200])
})

test('a new client whose rules differ stops and says so, while the older one continues', async () => {
  const { voters, clients, start } = await scene(1, 2)
  const [old, changed] = clients.members as [MemberProcess, MemberProcess]
  voters.startAll()
  start(old, {})
  await ready(old)
  const terminationLog = join(clients.directory, 'end')
  start(changed, { terminationLog }, { step: 2, ignoresErrors: true })
  // Commands keep coming, so that some follow the snapshot from which the changed program begins.
  const failure = () => ask(old, '/add').then(async () => (await machineOf(changed))?.failure?.code)
  await expect.poll(failure).toBe('MACHINE_DIVERGED')
  expect(await probes(changed)).toEqual([200, 200, 503])
  expect(await machineOf(old)).toEqual({
    name: 'counter',
    knownVersion: 1,
    activeVersion: 1,
    isVerified: true,
  })
  await clients.kill(changed, 'SIGTERM')
  expect(JSON.parse(await readFile(terminationLog, 'utf8')).code).toBe('MACHINE_DIVERGED')
})

test('a client takes a new user, password, certificate and CA without a failed request [nightly]', async () => {
  const { voters, clients, endpoint, start } = await scene(1, 1)
  const [member, pod] = [voters.member('n1'), clients.member('n1')]
  const secure = `https://127.0.0.1:${(await freePorts(1))[0]}`
  const [server, secret] = [join(voters.directory, 'tls'), join(clients.directory, 'secret')]
  const [oldCa, newCa] = [testCa('old'), testCa('new')]
  const startMember = async (ca: typeof oldCa): Promise<void> => {
    await mount(server, { ca: ca.certificate, ...leaf(ca) })
    voters.start(member, [
      ...voters.flags(member).filter((flag) => !flag.startsWith('-client-url')),
      `-listen-client-urls=${endpoint},${secure}`,
      `-advertise-client-urls=${secure}`,
      `-cert-file=${server}/certificate`,
      `-key-file=${server}/key`,
      `-trusted-ca-file=${server}/ca`,
    ])
  }
  await startMember(oldCa)
  const admin = new UserAdmin(endpoint)
  await admin.addRoot()
  const all = [{ may: 'READWRITE', prefix: 'machine/' }] as const
  const [first, second] = [await admin.addUser('first', all), await admin.addUser('second', all)]
  await admin.turn('on')
  const oldTls = { ca: oldCa.certificate, ...leaf(oldCa) }
  await mount(secret, { ...oldTls, ...first })
  start(pod, {
    endpoints: [secure],
    caFile: `${secret}/ca`,
    certFile: `${secret}/certificate`,
    keyFile: `${secret}/key`,
    userFile: `${secret}/user`,
    passwordFile: `${secret}/password`,
  })
  await ready(pod)
  const sums: string[] = []
  const done = new AbortController()
  const adding = (async () => {
    while (!done.signal.aborted) sums.push(await ask(pod, '/add'))
  })()
  const advances = async (): Promise<void> => {
    const count = sums.length
    await expect.poll(() => sums.length).toBeGreaterThan(count + 5)
  }

  // The files name a password that the cluster does not know yet.
  const early = { ...second, password: 'early' }
  await mount(secret, { ...oldTls, ...early })
  await expect.poll(() => pod.output).toContain('new credentials read')
  await advances()
  expect((await statusOf(pod))?.user).toBe('first')
  await admin.setPassword(early)
  await expect.poll(async () => (await statusOf(pod))?.user).toBe('second')
  await admin.call('user/delete', { name: 'first' })
  await advances()

  // Now the cluster is ahead of the files.
  const late = { ...second, password: 'late' }
  await admin.setPassword(late)
  const newTls = { ca: oldCa.certificate + newCa.certificate, ...leaf(newCa) }
  await mount(secret, { ...newTls, ...late })
  const sha256 = new X509Certificate(newTls.certificate).fingerprint256.replaceAll(':', '')
  await expect
    .poll(async () => (await statusOf(pod))?.tls?.client)
    .toMatchObject({ certificate: { sha256: sha256.toLowerCase() }, trusts: { length: 2 } })
  await advances()

  // The client connects again before the member trusts its new certificate.
  await voters.kill(member, 'SIGTERM')
  await startMember(oldCa)
  await expect.poll(() => member.output).toContain('signed by CN=new')
  await mount(server, { ca: newCa.certificate, ...leaf(newCa) })
  await advances()
  done.abort()
  await adding
  expect(sums).toEqual(sums.map((_, i) => String(i + 1)))
})

test('a request that is open at SIGTERM is the last on its connection', async () => {
  const { voters, clients, start } = await scene(1, 1)
  const pod = clients.member('n1')
  voters.startAll()
  start(pod, {}, { hasHandler: true })
  await ready(pod)
  expect(await connectionAfterSignal(pod, pod.clientPort)).toBe('close')
  await expect.poll(() => pod.output).toContain('exit code=0')
})

test('options that contradict each other are refused', async () => {
  await expect(openCluster({ endpoints: '127.0.0.1:1', dataDir: 'data' })).rejects.toThrow(
    'openCluster has no option dataDir',
  )
  await expect(openCluster({ tls: {} })).rejects.toThrow('unless endpoints or discover is given')
})
