// A process that ends without `close` gives up what it holds. The leases here would last an hour.

import { randomInt } from 'node:crypto'
import { chmodSync, globSync, statSync } from 'node:fs'
import { expect, test } from 'vitest'
import { type Cluster, openCluster, type OpenOptions } from '../../../../member/src/sdk/index.ts'
import { BUNDLED_LIBRARY } from '../../../support/bundled-member.ts'
import { eventually } from '../../../support/eventually.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { COMPILE_CACHE } from '../../../support/quick-node.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { temporaryFolder } from '../../server/backup/support.ts'
import { BASE_PORT, newSecret } from '../../server/discovery/platform.ts'
import { settingsOf } from './support/embedded.ts'

const EXIT = `process.on('SIGTERM', () => process.exit(3))`

/** Starts a program that leads and owns a partition. */
async function holder(options: OpenOptions, handler: string, variables = {}): Promise<TestProcess> {
  const code = `import { openCluster } from '${BUNDLED_LIBRARY}'
    const long = { ttlSeconds: 3600 }
    const cluster = await openCluster({ ...${JSON.stringify(options)}, instance: long })
    const work = ({ signal }) => new Promise((resolve) => {
      signal.onabort = () => resolve(console.log('aborted'))
      console.log('holds')
    }).then(() => console.log('continued'))
    ${handler}
    cluster.lead('a', work, long)
    cluster.partitions('a', 1, work)`
  const env = { NODE_COMPILE_CACHE: COMPILE_CACHE, ...variables }
  const program = new TestProcess(process.execPath, ['--input-type=module', '-e', code], { env })
  killAfterTest(program)
  await program.until('both are held', () => program.stdout === 'holds\nholds\n')
  return program
}

async function alone(): Promise<OpenOptions> {
  const { dataDir, clientUrl, peerUrl, apiAddr } = (await settingsOf(1))[0]!
  return { dataDir, clientUrl, peerUrl, apiAddr, instance: false }
}

async function expectReleased(program: TestProcess, { kv }: Cluster): Promise<void> {
  expect(program.stdout).toBe('holds\nholds\naborted\naborted\n')
  expect(await Array.fromAsync(kv.list())).toEqual([])
}

test.for([
  ['process.exit()', EXIT, {}, 3],
  ['a restart by node --watch', '', { WATCH_REPORT_DEPENDENCIES: '1' }, 'SIGTERM'],
] as const)('after %s, the next run finds nothing held', async ([, handler, variables, ending]) => {
  const options = await alone()
  const program = await holder(options, handler, variables)
  expect(await program.stop()).toBe(ending)
  await using next = await openCluster(options)
  await expectReleased(program, next)
})

/** Runs a program that tries a lock, and keeps it. It prints whether it got it. */
async function contender(options: OpenOptions, TMPDIR: string): Promise<TestProcess> {
  const code = `import { openCluster } from '${BUNDLED_LIBRARY}'
    const cluster = await openCluster(${JSON.stringify(options)})
    await cluster.tryLock('a', () => new Promise(() => console.log('holds')), { ttlSeconds: 3600 })
    console.log('taken')`
  const env = { NODE_COMPILE_CACHE: COMPILE_CACHE, TMPDIR }
  const program = new TestProcess(process.execPath, ['--input-type=module', '-e', code], { env })
  killAfterTest(program)
  await program.until('it has tried', () => program.stdout !== '')
  return program
}

/** A program lists its leases in the background, with eight bytes for each. */
async function untilNoted(program: TestProcess, folder: string, count: number): Promise<void> {
  const files = () => globSync(`${folder}/raftbase-leases-*/*-${program.child.pid}-*`)
  await eventually('the notes', () => files().some((file) => statSync(file).size >= 8 * count))
}

test('a restart takes over from a run that a signal has ended without a release', async () => {
  const [options, TMPDIR] = [await alone(), temporaryFolder()]
  for (const signal of ['SIGUSR2', 'SIGINT', 'SIGKILL', 'SIGTERM'] as const) {
    const program = await holder(options, EXIT, { TMPDIR })
    await untilNoted(program, TMPDIR, 2)
    expect(await program.stop(signal)).toBe(signal === 'SIGTERM' ? 3 : signal)
  }
})

test('the lock of an earlier run stays while it is frozen, or if others can write the notes', async () => {
  const [options, folder] = [await alone(), temporaryFolder()]
  await using _host = await openCluster(options)
  const run = () => contender({ endpoints: options.clientUrl }, folder)
  const first = await run()
  await untilNoted(first, folder, 1)
  first.child.kill('SIGSTOP')
  expect([first.stdout, (await run()).stdout]).toEqual(['holds\n', 'taken\n'])
  await first.kill()
  const [notes] = globSync(`${folder}/raftbase-leases-*`)
  chmodSync(notes!, 0o777)
  expect((await run()).stdout).toBe('taken\n')
  chmodSync(notes!, 0o700)
  expect((await run()).stdout).toBe('holds\n')
})

test('a guest that exits and a client that crashes release, and without a cluster one warns', async () => {
  const options = await alone()
  await using host = await openCluster(options)
  const client = { endpoints: options.clientUrl }
  const guest = await holder(options, EXIT)
  expect([await guest.stop(), guest.stderr]).toEqual([3, ''])
  await expectReleased(guest, host)
  const crashing = await holder(client, `process.on('SIGTERM', () => { throw new Error('bug') })`)
  expect([await crashing.stop(), crashing.stderr]).toEqual([
    1,
    expect.stringContaining('Error: bug'),
  ])
  await expectReleased(crashing, host)
  const stranded = await holder(client, EXIT)
  await host.close()
  expect(await stranded.stop()).toBe(3)
  expect(stranded.stderr).toContain('could not release its locks')
})

test.runIf(process.platform === 'linux')(
  'with discovery, the only voter takes over from its killed run, and releases before it stops [nightly]',
  async () => {
    const host = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.${randomInt(1, 255)}`
    const { dataDir } = await alone()
    const discovery = { discover: host, listenHost: host, basePort: BASE_PORT, secret: newSecret() }
    const options = { ...discovery, voters: 1, dataDir, instance: false } as const
    const TMPDIR = temporaryFolder()
    const killed = await holder(options, '', { TMPDIR })
    await untilNoted(killed, TMPDIR, 2)
    await killed.kill()
    // After SIGTERM, the last copy would stay if its disk is not kept.
    const program = await holder(options, EXIT.replace('SIGTERM', 'SIGUSR2'), { TMPDIR })
    expect(await program.stop('SIGUSR2')).toBe(3)
    await using next = await openCluster(options)
    await expectReleased(program, next)
  },
)
