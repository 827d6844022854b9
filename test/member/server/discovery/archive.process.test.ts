// Real programs with RAFTBASE_ARCHIVE lose all their disks (docs/library/deploy/automatic-restore.md).

import { once } from 'node:events'
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { runCommand } from '../../../support/command.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { hasS3Server, S3_BUCKET, S3_KEYS, startS3Server } from '../../../support/s3-server.ts'
import { type Instance, newSecret, Platform } from './platform.ts'

const MANNERS = ['close', 'exit', 'unhandled'] as const
const IN_DIRECTORY = { RAFTBASE_ARCHIVE: './archive', RAFTBASE_VOTERS: '1' }
const IS_LINUX = process.platform === 'linux'
const HAS_S3 = hasS3Server('a program that archives to a bucket')

async function inBucket() {
  const server = await startS3Server()
  onTestFinished(() => server.stop())
  return {
    RAFTBASE_ARCHIVE: `s3://${S3_BUCKET}/app`,
    AWS_ENDPOINT_URL: server.endpoint,
    AWS_ACCESS_KEY_ID: S3_KEYS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_KEYS.secretAccessKey,
  }
}

async function raftbase(platform: Platform, line: string, exitCode = 0): Promise<string> {
  const env = { ...platform.environment, ...IN_DIRECTORY } as Record<string, string>
  const options = { cwd: platform.folder, env, timeoutMs: 60_000 }
  const ended = await runCommand(process.execPath, [BUNDLED_MEMBER, ...line.split(' ')], options)
  expect(ended.code, `${ended.stderr}${ended.stdout}`).toBe(exitCode)
  return ended.stdout + ended.stderr
}

/** Freezes the instance's helper process, as a hung mount does. */
function hangArchive({ child }: Instance): void {
  const lists = globSync(`/proc/${child.pid}/task/*/children`).map((file) =>
    readFileSync(file, 'utf8'),
  )
  const helper = Number(lists.join(''))
  expect(helper).toBeGreaterThan(0)
  process.kill(helper, 'SIGSTOP')
  onTestFinished(() => {
    if (existsSync(`/proc/${helper}`)) process.kill(helper, 'SIGCONT')
  })
}

function untilSaid(platform: Platform, text: string): Promise<boolean> {
  return platform.until(text, () => platform.running.every(({ stderr }) => stderr.includes(text)))
}

test.runIf(HAS_S3)('orderly stops under writes lose nothing', { timeout: 900_000 }, async () => {
  const platform = new Platform()
  const environment = await inBucket()
  const stopCount = IS_NIGHTLY ? 20 : 1
  for (let round = 0; round <= stopCount; round++) {
    await platform.stop(platform.running)
    await platform.start(MANNERS.map((manner) => ({ manner, environment })))
    await platform.expectNothingLost()
  }
  expect(platform.output.match(/It stopped in order, and its last write is from 2/g)).toHaveLength(
    stopCount,
  )
  expect(platform.output).not.toMatch(
    /has no effect|before the archive is complete|may still write/,
  )
})

test.runIf(HAS_S3)('a wrong bucket or credential is named, and gives no cluster', async () => {
  const platform = new Platform()
  const right = { ...(await inBucket()), RAFTBASE_DISCOVER: '' }
  const [bucket, secret, missing] = platform.launch(
    [
      { RAFTBASE_ARCHIVE: 's3://mistyped/app' },
      { AWS_SECRET_ACCESS_KEY: 'wrong' },
      { AWS_ACCESS_KEY_ID: '' },
    ].map((wrong) => ({ environment: { ...right, ...wrong } })),
  )
  expect(await missing!.ended).toBe(1)
  expect(missing!.stderr).toMatch(/RAFTBASE_ARCHIVE .*no AWS_ACCESS_KEY_ID.*RAFTBASE_S3_AMBIENT/)
  await untilSaid(platform, 'openCluster() waits')
  expect(bucket!.stderr).toMatch(/RAFTBASE_ARCHIVE cannot be used.*NoSuchBucket/)
  expect(secret!.stderr).toMatch(/RAFTBASE_ARCHIVE cannot be used.*SignatureDoesNotMatch/)
})

test('a lone instance completes its encrypted archive however it ends, and can then grow', async () => {
  const platform = new Platform()
  writeFileSync(join(platform.folder, 'key'), newSecret())
  const environment = { ...IN_DIRECTORY, RAFTBASE_ENCRYPTION_KEY_FILE: 'key' }
  for (const manner of [...MANNERS, 'closeAndExit'] as const) {
    const lone = { manner, environment: { ...environment, RAFTBASE_DISCOVER: '' } }
    await platform.stop(await platform.start([lone]))
  }
  await platform.start([{ environment }])
  await platform.expectNothingLost()
  expect(platform.output.match(/It stopped in order/g)).toHaveLength(MANNERS.length + 1)
  expect(platform.output).not.toContain('before the archive is complete')
})

test.runIf(IS_LINUX)(
  'a directory that hangs holds up no write and no way of ending [nightly]',
  async () => {
    const platform = new Platform()
    const instances = await platform.start(
      MANNERS.map((manner) => ({
        manner,
        environment: {
          RAFTBASE_ARCHIVE: `./${manner}`,
          RAFTBASE_DISCOVER: '',
          RAFTBASE_DISK: 'kept',
        },
      })),
    )
    instances.forEach(hangArchive)
    await platform.progress()
    await platform.stop(instances)
    for (const { stderr } of instances) expect(stderr).toContain('RAFTBASE_ARCHIVE_INCOMPLETE')
  },
)

test.runIf(IS_LINUX)(
  'workers hand over beside a hung archive, and the last completes it [nightly]',
  async () => {
    const platform = new Platform()
    const environment = { RAFTBASE_ARCHIVE: './archive', RAFTBASE_DISCOVER: '' }
    let [worker] = await platform.start([{ environment }])
    const { host, dataDir } = worker!
    for (const manner of ['exit', 'unhandled', 'close'] as const) {
      const [next] = await platform.start([{ host, environment, manner }])
      hangArchive(worker!)
      await platform.stop([worker!])
      expect(worker!.stderr).not.toContain('RAFTBASE_ARCHIVE_INCOMPLETE')
      await platform.progress()
      await platform.progress()
      worker = next
    }
    expect(platform.output).toContain('for the next worker to archive')
    const note = join(dataDir, 'sharing/archive-open')
    expect(existsSync(note)).toBe(true)
    await platform.stop([worker!])
    expect(existsSync(note)).toBe(false)
    expect(globSync(join(platform.folder, 'archive/*/*.end'))).toHaveLength(1)
    await raftbase(platform, 'archive verify ./archive')
  },
)

test.runIf(IS_LINUX)(
  'a worker that is stopped during its takeover completes the archive',
  async () => {
    const platform = new Platform()
    const environment = { RAFTBASE_ARCHIVE: './archive', RAFTBASE_DISCOVER: '' }
    const [first] = await platform.start([{ environment }])
    writeFileSync(
      join(platform.folder, 'stop.cjs'),
      `process.once('worker', () => process.kill(process.pid, 'SIGTERM'))`,
    )
    const stopsItself = { ...environment, NODE_OPTIONS: '--require ./stop.cjs' }
    const [last] = await platform.start([
      { host: first!.host, environment: stopsItself, manner: 'unhandled' },
    ])
    hangArchive(first!)
    await platform.stop([first!])
    expect(await last!.ended).toBe('SIGTERM')
    expect(globSync(join(platform.folder, 'archive/*/*.end'))).toHaveLength(1)
  },
)

test('an instance with data serves beside a bucket that never answers, and names it [nightly]', async () => {
  const bucket = createServer((socket) => socket.on('error', () => socket.destroy()).resume())
  await once(bucket.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void bucket.close())
  const platform = new Platform()
  const [first] = await platform.start([{ environment: { RAFTBASE_DISCOVER: '' } }])
  await platform.stop([first!])
  const environment = {
    RAFTBASE_DISCOVER: '',
    RAFTBASE_ARCHIVE: 's3://silent/app',
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(bucket.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
  }
  await platform.start([{ host: first!.host, environment }])
  await untilSaid(platform, 'has not answered for 10 seconds')
  expect(platform.output).toContain('RAFTBASE_ARCHIVE names s3://silent/app')
})

test.runIf(IS_LINUX)(
  'with discovery, a crash says that it leaves the archive incomplete',
  async () => {
    const platform = new Platform()
    writeFileSync(
      join(platform.folder, 'bug.cjs'),
      `process.on('SIGUSR2', () => { throw new Error('bug') })`,
    )
    const environment = { ...IN_DIRECTORY, NODE_OPTIONS: '--require ./bug.cjs' }
    const [instance] = await platform.start([{ environment }])
    hangArchive(instance!)
    expect(await instance!.stop('SIGUSR2')).toBe(1)
    expect(instance!.stderr.match(/RAFTBASE_ARCHIVE_INCOMPLETE/g)).toHaveLength(1)
  },
)

test('a bare name that is no directory is refused, because it may mean a bucket', async () => {
  const environment = { RAFTBASE_ARCHIVE: 'my-bucket/app', RAFTBASE_DISCOVER: '' }
  const [instance] = new Platform().launch([{ environment }])
  expect(await instance!.ended).toBe(1)
  expect(instance!.stderr).toContain('RAFTBASE_ARCHIVE is ambiguous')
})

test('a rewind takes instances to a time or a snapshot, and repeats no revision', async () => {
  const platform = new Platform()
  let revision = 0
  const replace = async (expected: string | undefined, next: string): Promise<void> => {
    await using client = platform.connect()
    expect((await client.kv.get('step')).value).toBe(expected)
    const written = await client.kv.put('step', next)
    expect(written.revision).toBeGreaterThan(revision)
    ;({ revision } = written)
  }
  const restart = async (rewind?: string): Promise<void> => {
    await platform.stop(platform.running)
    if (rewind !== undefined) await raftbase(platform, `archive rewind ./archive ${rewind}`)
    await platform.start([{ environment: IN_DIRECTORY }])
  }
  await restart()
  await replace(undefined, 'first')
  await raftbase(platform, 'snapshot save first.snap')
  await replace('first', 'second')
  await platform.progress()
  const time = new Date().toISOString()
  const refusal = await raftbase(platform, 'archive rewind ./archive --to latest', 1)
  expect(refusal).toContain('is still being written')
  await replace('second', 'mistake')
  await restart(`--to ${time}`)
  await replace('second', 'third')
  await restart('--snapshot first.snap')
  await replace('first', 'fourth')
  expect(await raftbase(platform, 'archive verify ./archive')).not.toContain('RAFTBASE_ARCHIVE')
  expect(platform.output.match(/"raftbase archive rewind" chose/g)).toHaveLength(2)
})

test('where creation is forbidden, a crash of everything waits for raftbase recover [nightly]', {
  timeout: 300_000,
}, async () => {
  const platform = new Platform()
  const [first] = await platform.start([{ environment: IN_DIRECTORY }])
  await platform.until('many writes', () => first!.acknowledged > 150)
  const killedAtMs = Date.now()
  await platform.kill(platform.running)
  platform.launch([{ environment: { ...IN_DIRECTORY, RAFTBASE_CREATE: 'never' } }])
  await expect.poll(() => platform.output, { timeout: 90_000 }).toContain('npx raftbase recover')
  expect(await raftbase(platform, 'recover')).toContain('Nothing was changed')
  await raftbase(platform, 'recover --yes')
  await platform.progress()
  const [, until = ''] = /writes after (\S+) may be lost/.exec(platform.output) ?? []
  expect(killedAtMs - Date.parse(until)).toBeLessThan(2000)
  await using client = platform.connect()
  expect(Number((await client.kv.get(`count/${first!.child.pid}`)).value)).toBeGreaterThan(50)
})
