// For command lines that etcd refuses, raftbase exits with the same code and prints the same
// message.

import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { findFlag } from '../../../../member/src/tools/etcd-command/flags.ts'
import { ETCD } from '../../../system/etcd-api/support/etcd-cluster.ts'
import { hasPrograms } from '../../../support/tools.ts'
import { freeUrls, LAUNCHER, Machine, onProgram, urlFlags } from './support.ts'

/**
 * These flags follow those of a valid member named a. CLIENT, PEER and OTHER stand for free URLs.
 */
const REFUSED: readonly (readonly [flags: string, code: number, text: string])[] = [
  ['--nmae=a', 2, 'flag provided but not defined: -nmae'],
  ['--data-dir', 2, 'flag needs an argument: -data-dir'],
  ['--snapshot-count=many', 2, 'invalid value "many" for flag -snapshot-count'],
  ['--initial-cluster-state=old', 2, 'invalid value "old" for flag -initial-cluster-state'],
  ['--feature-gates=Magic=true', 2, 'unrecognized feature gate: Magic'],
  ['--client-cert-auth false', 1, '"false" is not a valid flag'],
  [
    '--listen-client-urls=http://a.invalid:1',
    1,
    'expected IP in URL for binding (http://a.invalid:1)',
  ],
  ['--heartbeat-interval=0', 1, '--heartbeat-interval must be >0 (set to 0ms)'],
  [
    '--election-timeout=499',
    1,
    '--election-timeout[499ms] should be at least as 5 times as --heartbeat-interval[100ms]',
  ],
  ['--auto-compaction-mode=x', 1, 'unknown auto-compaction-mode "x"'],
  [
    '--tls-min-version=TLS1.3 --tls-max-version=TLS1.2',
    1,
    'min version (TLS1.3) is greater than max version (TLS1.2)',
  ],
  [
    '--listen-client-urls=https://127.0.0.1:0',
    1,
    'TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:0 with HTTPS scheme',
  ],
  [
    '--listen-metrics-urls=https://127.0.0.1:0',
    1,
    'client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url',
  ],
  [
    '--initial-cluster=b=PEER',
    1,
    'couldn\'t find local name "a" in the initial cluster configuration',
  ],
  [
    '--initial-cluster=a=OTHER',
    1,
    '--initial-cluster has a=OTHER but missing from --initial-advertise-peer-urls=PEER',
  ],
  [
    '--initial-cluster=a=PEER --initial-advertise-peer-urls=PEER,OTHER',
    1,
    '--initial-advertise-peer-urls has OTHER but missing from --initial-cluster=',
  ],
  ['--initial-cluster=a=PEER,b=PEER', 1, 'has duplicate url'],
  ['--initial-cluster=a', 1, 'error setting up initial cluster'],
  [
    '--initial-cluster=a=PEER,b=OTHER --initial-cluster-state=existing',
    1,
    'cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs',
  ],
]

onProgram((kind) => {
  test.each(REFUSED)('%s exits with %i [nightly]', async (flags, code, text) => {
    const urls = await freeUrls()
    const filled = (template: string): string =>
      template.replaceAll('PEER', urls.peer).replaceAll('OTHER', urls.metrics)
    const run = new Machine(kind).start([
      '--name=a',
      ...urlFlags(urls),
      ...filled(flags).split(' '),
    ])
    expect(await run.ended).toBe(code)
    const said = code === 2 ? run.stderr : run.lines.map(({ error }) => error).join('\n')
    expect(said).toContain(filled(text))
  })

  test('a client listen URL requires an advertised one', async () => {
    const { client, peer } = await freeUrls()
    const run = new Machine(kind).start(['-listen-client-urls', client, '-listen-peer-urls', peer])
    expect(await run.ended).toBe(1)
    const error = '--advertise-client-urls is required when --listen-client-urls is set explicitly'
    expect(run.lines).toContainEqual(
      expect.objectContaining({ msg: 'failed to verify flags', error }),
    )
  })

  test('a flag may not be set both on the command line and in the environment', async () => {
    const flags = ['--name=a', ...urlFlags(await freeUrls())]
    const run = new Machine(kind).start(flags, { ETCD_NAME: 'b' })
    expect(await run.ended).toBe(1)
    expect(run.stderr).toMatch(/variable is shadowed by corresponding command-line flag.*ETCD_NAME/)
  })

  test('a port that is taken is named', async () => {
    const urls = await freeUrls()
    const { host, port } = new URL(urls.client)
    const taken = createServer().listen(Number(port), '127.0.0.1')
    onTestFinished(() => void taken.close())
    await once(taken, 'listening')
    const run = new Machine(kind).start(['--name=a', ...urlFlags(urls)])
    expect(await run.ended).toBe(1)
    expect(run.lines.at(-1)).toMatchObject({
      level: 'fatal',
      msg: 'discovery failed',
      error: expect.stringContaining(`listen tcp ${host}: bind: address already in use`),
    })
  })

  test('--version prints four lines', async () => {
    const run = new Machine(kind).start(['--version'])
    expect(await run.ended).toBe(0)
    expect(run.stdout).toMatch(
      /^etcd Version: 3\.\d+\.\d+\nGit SHA: .+\nGo Version: .+\nGo OS\/Arch: \w+\/\w+\n$/,
    )
  })
})

test.runIf(hasPrograms("etcd's flags", 'etcd'))(
  'each flag of etcd --help is served, ignored or refused',
  async () => {
    const run = new Machine('etcd').start(['--help'])
    await run.ended
    const names = [...run.stdout.matchAll(/^ {2}--([a-z0-9-]+)/gm)].map(([, name]) => name!)
    expect(names.length).toBeGreaterThan(100)
    expect(names.filter((name) => [undefined, 'own'].includes(findFlag(name)?.support))).toEqual([])
  },
)

/** Returns an etcd data directory, which the real etcd writes if it is installed. */
async function written(machine: Machine): Promise<string> {
  const directory = join(machine.directory, 'data')
  if (ETCD === undefined) {
    for (const name of ['wal', 'snap'])
      mkdirSync(join(directory, 'member', name), { recursive: true })
    writeFileSync(join(directory, 'member/snap/db'), 'pages')
    return directory
  }
  const etcd = machine.run([ETCD, '--name=a', '--data-dir=data', ...urlFlags(await freeUrls())])
  await etcd.prints('ready to serve client requests')
  await etcd.stop()
  return directory
}

function listing(directory: string): readonly string[] {
  const paths = ['.', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })]
  return paths.map((path) => `${path} ${statSync(join(directory, path)).mtimeMs}`)
}

describe('a data directory that etcd wrote', () => {
  test('is refused untouched by both commands, which suggest raftbase migrate', async () => {
    const machine = new Machine('raftbase')
    const directory = await written(machine)
    const before = listing(directory)
    // Certificates would be the first thing that a member writes.
    const flags = [...urlFlags(await freeUrls()), '--auto-tls', '--api-addr=127.0.0.1:1']
    for (const command of [
      ['etcd', '--data-dir=data'],
      ['etcd', '--data-dir=data/member'],
      ['--data-dir=data'],
    ]) {
      const run = machine.run([process.execPath, LAUNCHER, ...command, ...flags])
      expect(await run.ended).toBe(1)
      expect(run.stderr).toMatch(
        /written by etcd.*raftbase migrate.*DATA_DIR_FOREIGN|DATA_DIR_FOREIGN.*written by etcd.*raftbase migrate/,
      )
    }
    expect(listing(directory)).toEqual(before)
    expect(existsSync(join(directory, 'member/snap/db'))).toBe(true)
  })
})
