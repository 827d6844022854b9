// Starts raftbase and etcd the way unit files, test harnesses and kubeadm do, and checks what the
// process logs, what it serves and how it exits.

import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { NODE_FLAGS } from '../../../../member/src/tools/cli/dev/members.ts'
import { Login, USER_EMPTY } from '../../../system/etcd-api/support/auth-client.ts'
import { GrpcClient } from '../../../system/etcd-api/support/grpc-client.ts'
import { ask } from '../../../system/etcd-api/support/http-client.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import {
  waitForStatus,
  call,
  callUntilDone,
  freeUrls,
  LAUNCHER,
  Machine,
  onProgram,
  parseLines,
  type Urls,
  urlFlags,
} from './support.ts'

const READY = 'ready to serve client requests'
const INSECURE = 'serving client traffic insecurely; this is strongly discouraged!'
const PAIR = { key: btoa('greeting'), value: btoa('hello') }

/** The command of kubeadm's static pod. */
function kubeadmFlags(name: string, urls: Urls, cluster: string): readonly string[] {
  return [
    ...urlFlags(urls),
    '--cert-file=server.crt',
    '--client-cert-auth=true',
    `--data-dir=${name}`,
    '--feature-gates=InitialCorruptCheck=true',
    `--initial-cluster=${cluster}`,
    ...(cluster.includes(',') ? ['--initial-cluster-state=existing'] : []),
    '--key-file=server.key',
    `--listen-metrics-urls=${urls.metrics}`,
    `--name=${name}`,
    '--peer-cert-file=server.crt',
    '--peer-client-cert-auth=true',
    '--peer-key-file=server.key',
    '--peer-trusted-ca-file=ca.crt',
    '--snapshot-count=10000',
    '--trusted-ca-file=ca.crt',
    '--watch-progress-notify-interval=5s',
  ]
}

/** Writes the server's certificates, and returns the TLS options of a client. */
function writeCertificates({ directory }: Machine, commonName = 'kube-apiserver') {
  const signer = testCa()
  const [server, client] = [leaf(signer), leaf(signer, { commonName })]
  writeFileSync(join(directory, 'ca.crt'), signer.certificate)
  writeFileSync(join(directory, 'server.crt'), server.certificate)
  writeFileSync(join(directory, 'server.key'), server.key, { mode: 0o600 })
  return { ca: signer.certificate, cert: client.certificate, key: client.key }
}

onProgram((kind) => {
  test('the tests of Kubernetes start it on a socket, read its log, and stop it', async () => {
    const machine = new Machine(kind)
    const socketPath = join(machine.directory, 'etcd.sock')
    const run = machine.start([
      '--listen-client-urls',
      `unix://${socketPath}`,
      '--advertise-client-urls',
      'http://127.0.0.111:0',
      '--listen-peer-urls',
      'http://127.0.0.1:0',
      '-quota-backend-bytes',
      '8589934592',
    ])
    await run.prints(INSECURE)
    const { members } = await call('http://localhost/v3/cluster/member/list', {}, { socketPath })
    const urls = { peerURLs: ['http://localhost:2380'], clientURLs: ['http://127.0.0.111:0'] }
    expect(members).toMatchObject([{ name: 'default', ...urls }])
    expect(await run.stop()).toBe('SIGTERM')
    expect(existsSync(join(machine.directory, 'default.etcd'))).toBe(true)
    // etcd logs the end of its own listeners as an error.
    const levels = kind === 'etcd' ? /^(info|warn|error)$/ : /^(info|warn)$/
    for (const line of run.lines) {
      expect(line).toMatchObject({
        level: expect.stringMatching(levels),
        ts: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d{4})$/),
        caller: expect.stringMatching(/^[\w@./-]+:\d+$/),
        msg: expect.any(String),
      })
    }
    const messages = run.lines.map(({ msg }) => msg)
    expect(messages).toContain("'data-dir' was empty; using default")
    expect(messages).toContain('published local member to cluster through raft')
    expect(messages.filter((msg) => msg === READY)).toHaveLength(1)
    const serving = { traffic: 'grpc+http', address: socketPath }
    expect(run.lines.find(({ msg }) => msg === INSECURE)).toMatchObject(serving)
  })

  test('a unit file sets variables, and the bootstrap variables apply only to the first start', async () => {
    const machine = new Machine(kind)
    const { client, peer } = await freeUrls()
    const always = {
      ETCD_DATA_DIR: 'state',
      ETCD_LISTEN_CLIENT_URLS: client,
      ETCD_ADVERTISE_CLIENT_URLS: client,
      ETCD_LISTEN_PEER_URLS: peer,
      ETCD_WAL_DIR: '',
    }
    const first = machine.start([], {
      ...always,
      ETCD_NAME: 'a',
      ETCD_INITIAL_ADVERTISE_PEER_URLS: peer,
      ETCD_INITIAL_CLUSTER: `a=${peer}`,
      ETCD_INITIAL_CLUSTER_TOKEN: 'orders',
      ETCD_COLOUR: 'blue',
    })
    await first.prints(READY)
    expect(first.stderr).toMatch(/unrecognized environment variable.*ETCD_COLOUR/)
    const { header } = await callUntilDone(`${client}/v3/kv/put`, PAIR)
    await first.stop('SIGKILL')
    const second = machine.start([], {
      ...always,
      ETCD_NAME: 'b',
      ETCD_INITIAL_CLUSTER: `c=${peer}`,
    })
    await second.prints(READY)
    expect(second.stderr).toContain('server has already been initialized')
    expect(await callUntilDone(`${client}/v3/kv/range`, { key: PAIR.key })).toMatchObject({
      header: { member_id: header.member_id },
      kvs: [PAIR],
    })
    const { members } = await call(`${client}/v3/cluster/member/list`)
    expect(members).toMatchObject([{ peerURLs: [peer] }])
    expect(await second.stop('SIGINT')).toBe('SIGINT')
  })

  test('with a configuration file, flags and variables are ignored', async () => {
    const machine = new Machine(kind)
    const { client, peer } = await freeUrls()
    const text = readFileSync(
      join(import.meta.dirname, 'testdata/etcd.conf.yml'),
      'utf8',
    ).replaceAll(/http:\/\/127\.0\.0\.1:(2379|2380)$/gm, (_, port) =>
      port === '2379' ? client : peer,
    )
    writeFileSync(join(machine.directory, 'etcd.yml'), text)
    const run = machine.start(['--name=flag'], { ETCD_CONFIG_FILE: 'etcd.yml', ETCD_DATA_DIR: 'x' })
    await run.prints(READY)
    expect(parseLines(run.stdout).map(({ msg }) => msg)).toContain(READY)
    const { members } = await call(`${client}/v3/cluster/member/list`)
    expect(members).toMatchObject([{ name: 'from-file', peerURLs: [peer] }])
    expect(await call(`${client}/v3/maintenance/status`)).toMatchObject({
      dbSizeQuota: '8589934592',
    })
    expect(existsSync(join(machine.directory, 'state'))).toBe(true)
  })

  test('without --client-cert-auth a certificate admits its client but names no user', async () => {
    const machine = new Machine(kind)
    const tls = writeCertificates(machine, 'root')
    const urls = await freeUrls('https')
    const flags = kubeadmFlags('cp1', urls, `cp1=${urls.peer}`)
    const run = machine.start(flags.filter((flag) => flag !== '--client-cert-auth=true'))
    await run.prints(READY)
    await callUntilDone(`${urls.client}/v3/auth/role/add`, { name: 'any' }, tls)
    const grpc = new GrpcClient(urls.client, tls)
    onTestFinished(() => grpc.close())
    const byCertificate = new Login(grpc)
    await byCertificate.asRoot()
    expect(await byCertificate.try('Auth/UserList')).toBe(USER_EMPTY)
  })

  test('kubeadm starts one member, joins a second, probes both, and removes it [nightly]', async () => {
    const machine = new Machine(kind)
    const tls = writeCertificates(machine)
    const [one, two] = [await freeUrls('https'), await freeUrls('https')]
    const change = (what: string, request: object) =>
      callUntilDone(`${one.client}/v3/cluster/member/${what}`, request, tls)
    const first = machine.start(kubeadmFlags('cp1', one, `cp1=${one.peer}`))
    await first.prints('serving client traffic securely')
    expect(await waitForStatus(`${one.metrics}/readyz`, 200)).toBe('ok\n')
    expect(
      await waitForStatus(`${one.metrics}/health?exclude=NOSPACE&serializable=true`, 200),
    ).toBe('{"health":"true","reason":""}')
    expect(await waitForStatus(`${one.metrics}/metrics`, 200)).toMatch(
      /^etcd_server_has_leader 1$/m,
    )
    expect((await ask(`${one.metrics}/version`)).status).toBe(404)
    // etcd aborts the handshake, whereas raftbase responds with the reason.
    const stranger = await ask(`${one.client}/health`, { ca: tls.ca }).catch(() => ({
      status: 403,
    }))
    expect(stranger.status).toBe(403)
    await first.prints('rejected connection on client endpoint')
    expect(first.lines.find(({ msg }) => String(msg).startsWith('rejected'))).toMatchObject({
      level: 'warn',
      'remote-addr': expect.stringContaining('127.0.0.1'),
      error: expect.any(String),
    })

    const { member } = await change('add', { peerURLs: [two.peer], isLearner: true })
    const joining = kubeadmFlags('cp2', two, `cp1=${one.peer},cp2=${two.peer}`)
    const learner = machine.start(joining)
    await learner.prints(READY)
    expect(await waitForStatus(`${two.metrics}/readyz`, 503)).toContain('[-]non_learner failed')
    await change('promote', { ID: member.ID })
    await waitForStatus(`${two.metrics}/readyz`, 200)

    // Without a majority the member is not ready, but the kubelet has no reason to restart it.
    await learner.stop('SIGKILL')
    await waitForStatus(`${one.metrics}/health`, 503)
    expect((await ask(`${one.metrics}/livez`)).body).toBe('ok\n')

    const second = machine.start(joining)
    await second.prints(READY)
    await change('remove', { ID: member.ID })
    expect(await second.ended).toBe(0)
    // A restarted etcd exits with 0 or 1, depending on a race.
    if (kind === 'etcd') return
    const again = machine.start(joining)
    expect(await again.ended).toBe(0)
    expect(again.stderr).toContain('"msg":"data-dir used by this member must be removed"')
    expect(again.stderr).toContain('the member has been permanently removed from the cluster')
  })
})

test('the REST API, metrics over TLS and the console log format are available on request', async () => {
  const machine = new Machine('raftbase')
  const tls = writeCertificates(machine)
  const [urls, api] = [await freeUrls('https'), new URL((await freeUrls('https')).client)]
  const metrics = urls.metrics.replace('http:', 'https:')
  const flags = [
    `--listen-metrics-urls=${metrics}`,
    '--log-format=console',
    '--log-outputs=stderr,a.log',
  ]
  const run = machine.start([...kubeadmFlags('a', urls, `a=${urls.peer}`), ...flags], {
    RAFTBASE_API_ADDR: api.host,
  })
  await run.prints(READY)
  expect((await ask(`${api.origin}/v1/status`, tls)).status).toBe(200)
  expect((await ask(`${metrics}/livez`, tls)).body).toBe('ok\n')
  await run.stop()
  expect(run.stderr).toMatch(
    /^\S+Z\tinfo\tetcd-command\/ready\.ts:\d+\tready to serve client requests$/m,
  )
  expect(readFileSync(join(machine.directory, 'a.log'), 'utf8')).toBe(run.stderr)
})

test('a fatal line names the code that logs it, and not the logger', async () => {
  const refused = new Machine('raftbase').start(['--heartbeat-interval=5000'])
  expect(await refused.ended).toBe(1)
  expect(refused.stderr).toMatch(/"level":"fatal",.*"caller":"etcd-command\/run\.ts:\d+"/)
})

test.each([
  ['etcd', '--version', /^etcd Version: /],
  ['etcdutl', 'version', /^etcdutl version: /],
  ['raftbase', 'version', /^raftbase Version: /],
])(
  'the %s of the image becomes its entry point, with the flags of Node.js',
  async (name, argument, output) => {
    const root = join(import.meta.dirname, '../../../../member')
    const machine = new Machine('raftbase')
    const script = readFileSync(join(root, 'image-command.js'), 'utf8')
    const entry = /^ENTRYPOINT (.*)$/m.exec(readFileSync(join(root, 'Dockerfile'), 'utf8'))![1]!
    const words = JSON.parse(entry) as string[]
    expect(script.split('\n')[0]).toBe(`#!${words[0]}`)
    for (const flag of NODE_FLAGS) expect(script).toContain(`'${flag}'`)
    const path = join(mkdtempSync(join(machine.directory, 'bin-')), name)
    writeFileSync(path, script.replace(words.at(-1)!, LAUNCHER))
    const run = machine.run([process.execPath, path, argument])
    expect(await run.ended).toBe(0)
    expect(run).toMatchObject({ stdout: expect.stringMatching(output), stderr: '' })
  },
)

test('every place that reports the etcd version reports the configured one', async () => {
  const machine = new Machine('raftbase')
  const urls = await freeUrls()
  const asked = { RAFTBASE_ETCD_VERSION: '3.6.8' }
  const version = machine.start(['--version'], asked)
  const refused = machine.start(urlFlags(urls), { RAFTBASE_ETCD_VERSION: 'latest' })
  expect(await refused.ended).toBe(1)
  expect(refused.stderr).toContain('RAFTBASE_ETCD_VERSION: is not an etcd version')
  await machine.start(urlFlags(urls), asked).prints(READY)
  await version.ended
  expect(version.stdout).toMatch(/^etcd Version: 3\.6\.8\n/)
  expect(await waitForStatus(`${urls.client}/version`, 200)).toBe(
    '{"etcdserver":"3.6.8","etcdcluster":"3.6.0","storage":"3.6.0"}',
  )
  expect(await call(`${urls.client}/v3/maintenance/status`)).toMatchObject({
    version: '3.6.8',
    storageVersion: '3.6.0',
  })
  expect(await waitForStatus(`${urls.client}/metrics`, 200)).toContain('{server_version="3.6.8"} 1')
})
