// Tests the refusals of `raftbase migrate`, their messages, and that they leave the target
// unchanged.

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { encodeRaiseRevisionRequest } from '../../../../member/src/wire/migration.gen.ts'
import { refusalOf } from '../../../system/etcd-api/support/etcd-client.ts'
import { ourSecureServer, TRUSTED } from '../../../system/etcd-api/support/secure-servers.ts'
import { hasPrograms } from '../../../support/tools.ts'
import { command } from '../cli/support.ts'
import {
  expectSwitched,
  keepWriting,
  OTHER,
  revisionOf,
  type Server,
  startBoth,
  startMigrate,
  startServer,
  TEST_MS,
} from './support.ts'

const SWITCH = ['--switch', '--quiet-period=0s']

function migrate(source: Pick<Server, 'url'>, target: Pick<Server, 'url'>, ...flags: string[]) {
  return command('migrate', '--from', source.url, '--to', target.url, ...SWITCH, ...flags)
}

async function expectRefused(
  source: Pick<Server, 'url'>,
  target: Server,
  words: string,
  ...flags: string[]
) {
  const revision = await revisionOf(target)
  expect(await migrate(source, target, ...flags)).toEqual({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining(words),
  })
  expect(await revisionOf(target)).toBe(revision)
}

function raise({ client }: Server, revision: bigint): Promise<Uint8Array> {
  return client.ask('raftbase.Migration/RaiseRevision', encodeRaiseRevisionRequest({ revision }))
}

test.each([
  [[], '-from: is missing'],
  [['--from=a:1', '--to=ftp://b:1'], '-to: '],
  [['--from=a:1', '--timeout=5'], '-timeout: has no unit'],
  [['--from=a:1', '--to-user=root'], 'give -to-password-file or RAFTBASE_TO_PASSWORD'],
  [['--from=a:1', '--from-password=x'], '-from-password: needs -from-user as well'],
  [['--from=a:1', '--from-cacert=/nowhere/ca.crt'], '-from-cacert: '],
  [
    ['--from=http://a:1', '--from-cert=a.crt'],
    '-from: is not encrypted, although -from-cert is given',
  ],
])('%j is a malformed command line', async (argv, words) => {
  expect(await command('migrate', ...argv)).toEqual({
    code: 2,
    stdout: '',
    stderr: expect.stringContaining(words),
  })
})

test(
  'an unsuitable source or target is refused before anything changes',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase')
    const other = await startServer('raftbase')
    await expectRefused(target, target, '--from and --to name the same cluster')

    await source.client.put({ key: 'machine/counter/log/1', value: '{"command":1}' })
    await expectRefused(source, target, 'the source holds a state machine')
    await source.client.put({ key: 'machine/counter/log/1', value: 'no command' })

    await other.client.grant({ ID: 1n, TTL: 900n })
    await expectRefused(source, other, 'the target holds data (keys: 0, leases: 1)')
    await other.client.revoke(1n)
    await other.client.put({ key: 'theirs' })
    await expectRefused(source, other, 'the target holds data (keys: 1, leases: 0)', '--overwrite')

    const follower = startMigrate(source, target)
    await follower.says('ready for --switch')
    expect(await follower.kill('SIGTERM')).toMatchObject({
      code: 0,
      stdout: 'stopped: run the same command to resume\n',
    })
    await expectRefused(other, target, 'the target holds an unfinished copy of the cluster')
    await expectRefused(target, source, 'check the order of --from and --to')

    const key = 'raftbase-migrate/place'
    await target.client.put({ key, value: '{"stage":"follow","revision":900}' })
    await expectRefused(source, target, 'the source was restored or replaced')
    await target.client.put({ key, value: 'edited' })
    await expectRefused(source, target, 'is not as this command left it')
  },
  TEST_MS,
)

test(
  'a key that is too large for the target is named, with the flag that helps',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase', ['--max-request-bytes=100000'])
    await source.client.put({ key: 'large', value: new Uint8Array(200_000) })
    expect((await migrate(source, target)).stderr).toMatch(
      /the key "large" is too large for the target: .* --max-request-bytes 201\d{3} or more/,
    )
  },
  TEST_MS,
)

test(
  'the switch gives up on a source that is written to without a pause',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase')
    keepWriting(source)
    const result = await migrate(source, target, '--timeout=2s', '--quiet-period=1h')
    expect(result).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        'not switched, because clients still write to the source (last to the key "key/',
      ),
    })
  },
  TEST_MS,
)

test.runIf(hasPrograms('refused migrations from etcd', 'etcd'))(
  'an etcd far below the source is refused, with the command that raises it',
  async () => {
    const [source, target] = await startBoth('raftbase', 'etcd')
    expect(await refusalOf(raise(source, 2n ** 60n))).toBe(
      '11 the revision can be raised to 4503599627370496 at most',
    )
    await raise(source, 5_000_000n)
    await expectRefused(source, target, '--bump-revision 1005000000 --mark-compacted')
  },
  TEST_MS,
)

test.for(['from', 'to'])(
  'a cluster with certificates is reached with the files of its side: %s',
  { timeout: TEST_MS },
  async (side) => {
    const [secure, plain] = await Promise.all([ourSecureServer(), startServer('raftbase')])
    const [source, target] = side === 'from' ? [secure, plain] : [plain, secure]
    const directory = await mkdtemp(join(tmpdir(), 'raftbase-migrate-'))
    onTestFinished(async () => {
      await secure.stop()
      await rm(directory, { recursive: true })
    })
    const flags: string[] = []
    for (const [name, pem] of Object.entries({
      cacert: TRUSTED.ca,
      cert: TRUSTED.cert,
      key: TRUSTED.key,
    })) {
      await writeFile(join(directory, name), pem)
      flags.push(`--${side}-${name}=${join(directory, name)}`)
    }
    const refused = await migrate(source, target)
    expect([refused.code, refused.stderr]).toEqual([
      1,
      expect.stringContaining(`as --${side}-cacert`),
    ])
    const { code, stdout } = await migrate(source, target, ...flags, '-o', 'json')
    expect([code, JSON.parse(stdout)]).toMatchObject([
      0,
      { switched: true, keys: 0, sourceRevision: 1 },
    ])
  },
)

/**
 * Enables authentication with the users root and guest, whose passwords are their names. Only root
 * has a role. Resolves with a function that disables it again.
 */
async function turnAuthOn({ url }: Server): Promise<() => Promise<void>> {
  const post = async (path: string, body: object, headers = {}): Promise<{ token?: string }> => {
    const response = await fetch(`${url}/v3/auth/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers,
    })
    expect([path, response.status]).toEqual([path, 200])
    return (await response.json()) as { token?: string }
  }
  for (const name of ['root', 'guest']) await post('user/add', { name, password: name })
  await post('role/add', { name: 'root' })
  await post('user/grant', { user: 'root', role: 'root' })
  await post('enable', {})
  return async () => {
    const { token } = await post('authenticate', { name: 'root', password: 'root' })
    await post('disable', {}, { authorization: token })
  }
}

test(
  'with authentication on, the command logs in to both sides as root',
  async () => {
    const flags = ['--bcrypt-cost=4']
    const [source, target] = await Promise.all([
      startServer(OTHER, flags),
      startServer('raftbase', flags),
    ])
    await source.client.grant({ ID: 7n, TTL: 900n })
    await source.client.put({ key: 'secret', value: 'kept', lease: 7n })
    const turnOff = await Promise.all([source, target].map(turnAuthOn))
    const says = async (...given: string[]) => (await migrate(source, target, ...given)).stderr
    expect(await says()).toContain('give --from-user and --from-password-file')
    expect(await says('--from-user=root:wrong')).toContain('check --from-user and its password')
    expect(await says('--from-user=root:root', '--to-user=guest:guest')).toContain(
      'give --to-user one with the role root',
    )
    const roots = ['--from-user=root:root', '--to-user=root:root']
    expect(await migrate(source, target, ...roots)).toMatchObject({ code: 0 })
    for (const one of turnOff) await one()
    await expectSwitched(source, target)
  },
  TEST_MS,
)
