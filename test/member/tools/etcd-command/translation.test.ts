// Tests how etcd's flags, variables and file translate to a member's configuration, without
// starting a member.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { bootstrap } from '../../../../member/src/tools/etcd-command/bootstrap.ts'
import { readCommandLine } from '../../../../member/src/tools/etcd-command/command-line.ts'
import { configure, gather } from '../../../../member/src/tools/etcd-command/configure.ts'
import { FLAGS } from '../../../../member/src/tools/etcd-command/flags.ts'
import type { Findings } from '../../../../member/src/tools/etcd-command/given.ts'
import { helpText } from '../../../../member/src/tools/etcd-command/help.ts'
import { withEtcdNames } from '../../../../member/src/tools/etcd-command/log.ts'
import { MEMBER_SETTINGS } from '../../../../member/src/config/settings.ts'

const DIRECTORY = mkdtempSync(join(tmpdir(), 'raftbase-etcd-flags-'))
const SAMPLE = readFileSync(join(import.meta.dirname, 'testdata/etcd.conf.yml'), 'utf8')

afterAll(() => rmSync(DIRECTORY, { recursive: true }))

async function read(flags: string, environment: Readonly<Record<string, string>> = {}) {
  const line = readCommandLine(flags.split(/\s+/).filter((word) => word !== ''))
  if (line.kind !== 'flags') throw new Error(JSON.stringify(line))
  const place = { environment, workingDirectory: DIRECTORY }
  const found: Findings = { notices: [], problems: [] }
  const { given } = await gather(line.given, place, found)
  const { config } = await configure(given, place, found)
  const notices = found.notices.map(({ message, fields }) => [message, ...Object.values(fields)])
  return { config, problems: found.problems, notices: notices.map((parts) => parts.join(' | ')) }
}

function readFile(content: string | Uint8Array): ReturnType<typeof read> {
  writeFileSync(join(DIRECTORY, 'etcd.yml'), content)
  return read('--config-file etcd.yml')
}

describe('flags', () => {
  test("default to etcd's values, sticky alarms, and no REST API", async () => {
    expect((await read('')).config).toMatchObject({
      name: 'default',
      dataDir: join(DIRECTORY, 'default.etcd'),
      listenClient: [{ host: '127.0.0.1', port: 2379 }],
      advertiseClientUrls: ['http://localhost:2379'],
      initialCluster: [{ name: 'default', peerUrls: ['http://localhost:2380'] }],
      initialClusterToken: 'etcd-cluster',
      corsOrigins: ['*'],
      hasStickyAlarms: true,
      transfersWhenSlow: false,
      compactAtQuota: false,
      apiListen: undefined,
      advertiseApiUrls: [],
    })
  })

  test.each([
    ['--wal-dir=/ssd --force-new-cluster', { forcesNewCluster: true }],
    ['--cert-file= --wal-dir= --force-new-cluster=false --enable-v2=false', { name: 'default' }],
    ['--enable-v2 --enable-pprof --debug --v=2 --discovery-password=x', { name: 'default' }],
    ['--max-request-bytes=104857600', { maxRequestBytes: 2 ** 25 }],
    ['--quota-backend-bytes=9223372036854775807', { quotaBackendBytes: Number.MAX_SAFE_INTEGER }],
    ['--auth-token-ttl=0 --bcrypt-cost=99', { auth: { tokenTtlSeconds: 300, bcryptCost: 10 } }],
    ['--auth-token=simple,ttl=1m', { auth: { jwt: undefined } }],
    [
      '--auth-token=jwt,sign-method=HS256,priv-key=k,ttl=0s,x=y',
      { auth: { jwt: { ttlMs: 300_000 } } },
    ],
    ['--heartbeat-interval=2 --election-timeout=10', { heartbeatMs: 10, electionMs: 50 }],
    [
      '--grpc-keepalive-interval=-1s --grpc-keepalive-timeout=1ms',
      { grpc: { pings: { intervalMs: 0, timeoutMs: 100 } } },
    ],
    [
      '--auto-compaction-mode=revision --auto-compaction-retention=5m',
      { autoCompaction: { retentionRevisions: 3e11 } },
    ],
    ['--cors=example.org --host-whitelist=a,b:1', { corsOrigins: [], hostWhitelist: ['a'] }],
    ['--initial-cluster-token=größe', { initialClusterToken: expect.stringMatching(/^\w{64}$/) }],
    ['--cipher-suites=TLS_AES_128_GCM_SHA256', { tls: { versions: { minVersion: 'TLSv1.3' } } }],
    ['--listen-metrics-urls=unix:/run/m', { listenMetrics: [{ path: '/run/m' }] }],
    ['--name a --name b', { name: 'b' }],
    ['--experimental-watch-progress-notify-interval=5s', { watchProgressMs: 5000 }],
    ['--experimental-warning-unary-request-duration=1s', { grpc: { slowRequestMs: 1000 } }],
    ['--warning-unary-request-duration=0', { grpc: { slowRequestMs: 300 } }],
    ['--watch-progress-notify-interval=1ms', { watchProgressMs: 100 }],
    ['--watch-progress-notify-interval=0', { watchProgressMs: 600_000 }],
    [
      '--max-learners=3 --strict-reconfig-check=false',
      { cluster: { learnersMax: 3, isStrict: false } },
    ],
    [
      '--sticky-alarms=false --api-addr=127.0.0.1:81',
      { hasStickyAlarms: false, apiListen: { port: 81 } },
    ],
    [
      '--listen-metrics-urls=http://127.0.0.1:8080,http://127.0.0.1:8080',
      { listenMetrics: [{ port: 8080 }] },
    ],
    [
      `--name s1 --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://0.0.0.0:2379
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://0.0.0.0:2380
      --initial-cluster s1=http://0.0.0.0:2380`,
      {
        advertiseClientUrls: ['http://127.0.0.1:2379'],
        advertisePeerUrls: ['http://127.0.0.1:2380'],
      },
    ],
    [
      '--name a --listen-peer-urls http://0.0.0.0:2380 --initial-cluster a=http://10.0.0.1:2380',
      { advertisePeerUrls: ['http://10.0.0.1:2380'] },
    ],
    [
      '--name a --initial-advertise-peer-urls http://y:1,http://x:1 --initial-cluster a=http://x:1,a=http://y:1',
      { initialCluster: [{ name: 'a', peerUrls: ['http://x:1', 'http://y:1'] }] },
    ],
    [
      '--cipher-suites TLS_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256',
      { tls: { versions: { ciphers: ['ECDHE-RSA-AES128-GCM-SHA256'] } } },
    ],
  ])('%s', async (flags, config) => {
    expect(await read(flags)).toMatchObject({ problems: [], config })
  })

  test.each([
    ['--discovery-token=t', 'name the members in --initial-cluster'],
    ['--cipher-suites=TLS_RSA_WITH_AES_128_GCM_SHA256', 'unexpected TLS cipher suite'],
    [
      '--max-request-bytes=-1',
      '--max-request-bytes: is out of range (given "-1"); accepted: 1024 to',
    ],
    ['--host-whitelist=a:1', '--host-whitelist: has a part'],
    ['--advertise-api-url=http://a:1', '--advertise-api-url: needs --api-addr'],
    [
      '--listen-peer-urls=http://127.0.0.1:2379',
      '--listen-peer-urls: uses port 2379, which --listen-client-urls also uses',
    ],
  ])('%s is refused', async (flags, text) => {
    expect(await read(flags)).toMatchObject({
      config: undefined,
      problems: [expect.stringContaining(text)],
    })
  })

  test.each([
    ['--compact-hash-check-time=5s', 300_000, false],
    ['--experimental-corrupt-check-time=2h', 7_200_000, false],
    ['--corrupt-check-time=10ms --experimental-initial-corrupt-check', 1000, true],
    ['--corrupt-check-time=0s --feature-gates=InitialCorruptCheck=true', 0, true],
    ['--corrupt-check-time=0 --feature-gates=CompactHashCheck=true', 60_000, false],
    ['--experimental-compact-hash-check-enabled --compact-hash-check-time=5s', 5000, false],
  ])('%s compares states every %d ms', async (flags, intervalMs, checksAtStart) => {
    const config = { stateCheck: { intervalMs, checksAtStart } }
    expect(await read(`--data-dir=a ${flags}`)).toMatchObject({ notices: [], config })
  })

  test('an ignored flag gets one line with the reason', async () => {
    const { notices } = await read('--data-dir=a --unsafe-no-fsync')
    expect(notices).toEqual(['flag is ignored | --unsafe-no-fsync | every write is fsynced'])
  })

  test('a value that is replaced gets one line with the value in force', async () => {
    const { notices } = await read('--data-dir=a --max-txn-ops=1000000 --max-learners=2')
    expect(notices).toEqual([expect.stringMatching(/replaced .* --max-txn-ops \| 65536$/)])
  })

  test('every served flag is a setting of the member, its log, discovery or the corruption checks', () => {
    const known = new Set<string>(
      MEMBER_SETTINGS.flatMap(({ name, aliases }) => [name, ...aliases]),
    )
    const passed = FLAGS.filter(({ support }) => support === 'served' || support === 'own')
    expect(passed.map(({ name }) => name).filter((name) => !known.has(name))).toEqual([
      'log-outputs',
      'discovery-srv',
      'discovery-srv-name',
      'log-rotation-config-json',
      'compact-hash-check-time',
      'enable-log-rotation',
      'force-new-cluster',
      'experimental-compact-hash-check-enabled',
      'feature-gates',
    ])
  })

  test('every flag appears once in the help, which fits a terminal, and every refused flag is in the manual', () => {
    const names = FLAGS.map(({ name }) => `--${name}`)
    const listed = helpText()
      .split('\n')
      .filter((line) => line.startsWith('  --'))
    expect(listed.flatMap((line) => line.trim().split(' ')).toSorted()).toEqual(
      [...new Set(names)].toSorted(),
    )
    expect(helpText()).not.toMatch(/^.{101}/m)
  })

  test("the member's own names become etcd's, and paths stay", () => {
    expect(withEtcdNames('give -peer-url or -data-dir /a/-b another; --name=x')).toBe(
      'give --listen-peer-urls or --data-dir /a/-b another; --name=x',
    )
  })
})

describe('variables', () => {
  test('are named in their errors', async () => {
    const { problems } = await read('', { ETCD_MAX_TXN_OPS: 'many' })
    expect(problems).toEqual([expect.stringContaining('invalid value "many" for ETCD_MAX_TXN_OPS')])
    expect((await read('', { ETCD_MAX_TXN_OPS: '-1' })).problems[0]).toMatch(/^ETCD_MAX_TXN_OPS: /)
  })

  test('that are unknown are named without their values, and those of a Kubernetes service are not named', async () => {
    const environment = { ETCD_ROOT_PASSWORD: 'x', ETCD_NAEM: 'y', ETCD_SERVICE_PORT: '2379' }
    expect((await read('--data-dir=a', environment)).notices).toEqual([
      'unrecognized environment variable | ETCD_NAEM | ETCD_NAME',
      'unrecognized environment variable | ETCD_ROOT_PASSWORD',
    ])
  })

  test("the image's data directory counts where etcd's sources give none", async () => {
    const image = { RAFTBASE_DATA_DIR: '/data' }
    expect((await read('', image)).config?.dataDir).toBe('/data')
    expect((await read('', { ...image, ETCD_DATA_DIR: '/own' })).config?.dataDir).toBe('/own')
  })
})

test.each([
  ['default.etcd', 'member/raftbase'],
  ['data/n1', '.'],
])('no empty cluster is bootstrapped beside an unused restore in %s', async (path, place) => {
  const store = join(DIRECTORY, path, place)
  mkdirSync(store, { recursive: true })
  onTestFinished(() => rmSync(join(DIRECTORY, path), { recursive: true }))
  writeFileSync(join(store, 'restored.json'), '')
  expect((await read('--name m1')).problems.join()).toContain(`--data-dir=${DIRECTORY}/${path}`)
  expect((await read('--name m1 --data-dir m1.etcd')).problems).toEqual([])
  writeFileSync(join(store, 'member.json'), '')
  expect((await read('--name m1')).problems).toEqual([])
})

describe('the file', () => {
  test('may have durations in nanoseconds, lists, and unknown keys', async () => {
    const { config, notices } = await readFile(SAMPLE)
    expect(config).toMatchObject({
      name: 'from-file',
      watchProgressMs: 5000,
      quotaBackendBytes: 2 ** 33,
      autoCompaction: { retentionMs: 3_600_000 },
      tls: {
        versions: { ciphers: ['ECDHE-RSA-AES128-GCM-SHA256', 'ECDHE-RSA-AES256-GCM-SHA384'] },
      },
    })
    expect(notices).toContain('unrecognized key in the configuration file | etcd.yml: proxy')
  })

  test.each([
    ['with a byte-order mark and CRLF', `\uFEFF${SAMPLE.replaceAll('\n', '\r\n')}`],
    ['in UTF-16', Buffer.from(`\uFEFF${SAMPLE}`, 'utf16le')],
    ['between document marks', `---\n${SAMPLE}---\n`],
    ['as Helm writes numbers', SAMPLE.replace('8589934592', '8.589934592e+09')],
    ['with a duration in words', SAMPLE.replace('5000000000', '5s')],
  ])('%s reads the same', async (_, content) => {
    expect(await readFile(content)).toEqual(await readFile(SAMPLE))
  })

  test('may be JSON, and has TLS in sections only', async () => {
    const content = {
      name: '007',
      'auto-tls': true,
      'peer-transport-security': { 'auto-tls': true },
    }
    const { config, notices } = await readFile(JSON.stringify(content, undefined, '\t'))
    expect(config).toMatchObject({
      name: '007',
      tls: { client: undefined, peer: { isSelfSigned: true } },
    })
    expect(notices[0]).toMatch(/auto-tls \| client-transport-security\.auto-tls$/)
  })

  test.each([
    ['name: a\n data-dir: b\n', /^etcd\.yml: is neither YAML nor JSON: .* at line 1/],
    ['name: *gone\n', /^etcd\.yml: is neither YAML nor JSON: /],
    ['', /^etcd\.yml: has no keys/],
    ['ETCD_NAME=a\n', /^etcd\.yml: has no keys/],
    ['name: a\n---\nname: b\n', /^etcd\.yml: has several documents/],
    ['name: { a: b }\n', /^invalid value .* for etcd\.yml: name: write one value/],
    ['client-transport-security: yes\n', /^etcd\.yml: client-transport-security: is a section/],
    [
      'peer-transport-security:\n  key-file: k\n',
      /^etcd\.yml: peer-transport-security\.key-file: needs --peer-cert-file/,
    ],
  ])('%j is refused', async (content, text) => {
    expect((await readFile(content)).problems).toEqual([expect.stringMatching(text)])
  })

  test('is named if it does not exist', async () => {
    const { problems } = await read('--config-file gone.yml')
    expect(problems).toEqual([expect.stringMatching(/^--config-file gone\.yml does not exist/)])
  })
})

test.each([
  ['10.0.0.1', 'http://etcd-0.etcd:2380'],
  ['10.0.0.2', 'http://10.0.0.1:2380'],
])(
  'a pod that advertises 10.0.0.1 while its name means %s is known as %s',
  async (address, url) => {
    const given = new Map([
      ['name', 'etcd-0'],
      ['listen-peer-urls', 'http://0.0.0.0:2380'],
      ['initial-advertise-peer-urls', 'http://10.0.0.1:2380'],
      ['initial-cluster', 'etcd-0=http://etcd-0.etcd:2380'],
    ])
    const resolve = async (host: string) => [host === 'etcd-0.etcd' ? address : host]
    const settings = await bootstrap(given, {
      isInitialized: false,
      resolve,
      found: { notices: [], problems: [] },
    })
    expect(settings.get('initial-advertise-peer-urls')).toBe(url)
  },
)
