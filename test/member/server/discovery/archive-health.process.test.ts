// Real programs whose archive fails, is empty or has a successor say so, and keep their only copy of the data.

import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { ArchiveHealth } from '../../../../lib/contracts/archive-report.ts'
import { ARCHIVING_MS_MAX } from '../../../../lib/process/stop-limits.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { runCommand } from '../../../support/command.ts'
import { BASE_PORT, type Instance, Platform } from './platform.ts'

const ARCHIVE = { RAFTBASE_ARCHIVE: './archive', RAFTBASE_DISK: 'temporary' }
const LONE = { ...ARCHIVE, RAFTBASE_DISCOVER: '' }

/** Puts a file in the archive's place. Returns the function that repairs it. */
function breakArchive({ folder }: Platform): () => void {
  const path = join(folder, 'archive')
  renameSync(path, `${path}-away`)
  writeFileSync(path, '')
  return () => {
    rmSync(path)
    renameSync(`${path}-away`, path)
  }
}

async function probe({ host }: Instance, path: string): Promise<string> {
  return (await fetch(`http://${host}:${BASE_PORT + 4}/${path}`)).text()
}

test.for(['alone', 'with discovery'])('a failing archive is visible %s', async (mode) => {
  const platform = new Platform()
  const isAlone = mode === 'alone'
  const instances = await platform.start(
    (isAlone ? [1] : [1, 2]).map((i) => {
      const host = platform.hostOf(i)
      const metrics = { RAFTBASE_LISTEN_METRICS_URLS: `http://${host}:${BASE_PORT + 4}` }
      return { host, environment: isAlone ? LONE : { ...ARCHIVE, ...metrics } }
    }),
  )
  const status = (): ReturnType<typeof runCommand> => {
    const own = { RAFTBASE_ENDPOINTS: `${instances[0]!.host}:${BASE_PORT + 3}` }
    const env = (isAlone ? own : platform.environment) as Record<string, string>
    return runCommand(process.execPath, [BUNDLED_MEMBER, 'status'], { env, timeoutMs: 60_000 })
  }
  const untilAll = async (what: string, holds: (health: ArchiveHealth) => boolean) => {
    for (const instance of instances) {
      await platform.until(what, async () => {
        const { archive } = JSON.parse(await probe(instance, 'statusz')) as {
          archive?: ArchiveHealth
        }
        return archive !== undefined && holds(archive)
      })
    }
  }
  await untilAll('a base', ({ window, lastError }) => window !== undefined && !lastError)
  const repair = breakArchive(platform)
  await untilAll('the failure', ({ failures, lagSeconds }) => failures.length > 0 && lagSeconds > 3)
  for (const instance of instances) {
    const metrics = await probe(instance, 'metrics')
    expect(metrics).toMatch(/^raftbase_archive_failing_tasks [1-3]$/m)
    expect(metrics).toMatch(/^raftbase_archive_last_error_timestamp_seconds\{code="\w+"\} \d{10}/m)
    expect(await probe(instance, 'statusz')).not.toContain(platform.folder)
  }
  const { stdout, stderr } = await status()
  expect(stdout).toMatch(/^Archive: failing, \d+ s behind\. Last error: [A-Z_]+ at 2/m)
  expect(stderr).toMatch(/the archive has a problem.*before you restart.*snapshot save/)
  await platform.until('the warning', () => /before you restart/.test(platform.output))
  repair()
  await untilAll('the recovery', (one) => one.failures.length === 0 && one.lastError !== undefined)
  expect((await status()).stdout).toMatch(/^Archive: \d+ s behind\.$/m)
  const metrics = await probe(instances[0]!, 'metrics')
  expect(metrics).toMatch(/^raftbase_archive_last_error_timestamp_seconds\{code="\w+"\} \d{10}/m)
})

/** Returns the options with which a store that was replaced starts, and cannot see that yet. */
async function replacedStore(platform: Platform, settings: NodeJS.ProcessEnv) {
  const host = platform.hostOf(1)
  const environment = { ...settings, RAFTBASE_DISK: 'kept' }
  for (const name of ['old', 'new']) {
    const dataDir = join(platform.folder, name)
    await platform.stop(await platform.start([{ host, dataDir, environment }]))
  }
  return { host, dataDir: join(platform.folder, 'old'), environment }
}

async function untilRefused(platform: Platform, instance: Instance): Promise<void> {
  instance.failures.length = 0
  await platform.until('a refused write that names the cause', () =>
    instance.failures.some((line) => line.includes('another store has replaced this one')),
  )
  await platform.until('a failed probe', async () =>
    (await probe(instance, 'readyz').catch(String)).includes('"reason":"replaced"'),
  )
}

test('a replaced store with discovery fails its probe, names the cause, and stops', async () => {
  const platform = new Platform()
  const RAFTBASE_LISTEN_METRICS_URLS = `http://${platform.hostOf(1)}:${BASE_PORT + 4}`
  const settings = { ...ARCHIVE, RAFTBASE_VOTERS: '1', RAFTBASE_LISTEN_METRICS_URLS }
  const old = await replacedStore(platform, settings)
  const repair = breakArchive(platform)
  const [instance] = await platform.start([old])
  repair()
  await untilRefused(platform, instance!)
  await platform.until('its state', () => !instance!.isReady)
  await platform.until('the warning', () => instance!.stderr.includes('has taken the place'))
  await platform.stop([instance!])
  expect(instance!.stderr).toContain('archive hand-over')
})

test('a replaced lone store fails its probe, and stays closed when a worker takes over [nightly]', async () => {
  const platform = new Platform()
  const old = await replacedStore(platform, LONE)
  const repair = breakArchive(platform)
  const [first] = await platform.start([old])
  const [second] = await platform.start([old])
  const note = join(old.dataDir, 'sharing/archive-open')
  expect(existsSync(note)).toBe(true)
  repair()
  await Promise.all([first!, second!].map((worker) => untilRefused(platform, worker)))
  await platform.until('its state', () => !first!.isReady)
  // With this note, the next worker would open before it has looked at the archive.
  expect(existsSync(note)).toBe(false)
  const { acknowledged } = second!
  await platform.kill([first!])
  await platform.until('the takeover', () => second!.stderr.includes('archive hand-over'))
  await platform.until('a failed probe', async () =>
    (await probe(second!, 'readyz').catch(String)).includes('"reason":"replaced"'),
  )
  expect(second!.acknowledged).toBe(acknowledged)
})

test('the only copy stays after a signal, however the program ends, until it is archived', async () => {
  const platforms = (['close', 'exit', 'unhandled'] as const).map(async (manner) => {
    const platform = new Platform()
    const [instance] = await platform.start([{ manner, environment: LONE }])
    const repair = breakArchive(platform)
    await platform.progress()
    const stopped = platform.stop([instance!])
    await sleep(ARCHIVING_MS_MAX + 2000)
    expect(platform.running).toHaveLength(1)
    repair()
    await stopped
    expect(instance!.stderr.match(/RAFTBASE_LAST_COPY/g)).toHaveLength(1)
    await platform.start([{ environment: { ...ARCHIVE, RAFTBASE_VOTERS: '1' } }])
    await platform.expectNothingLost()
    expect(platform.output).not.toContain('RAFTBASE_ARCHIVE_INCOMPLETE')
  })
  await Promise.all(platforms)
})

test('a lone instance says that it creates an empty store, and waits if it may not', async () => {
  const platform = new Platform()
  const [waiting] = platform.launch([{ environment: { ...LONE, RAFTBASE_CREATE: 'never' } }])
  await platform.until('the wait', () => waiting!.stderr.includes('the archive is empty'))
  await platform.kill([waiting!])
  const [first] = await platform.start([{ environment: LONE }])
  await platform.stop([first!])
  expect(first!.stderr).toContain('RAFTBASE_NEW_STORE')
  const [next] = await platform.start([{ environment: { ...LONE, RAFTBASE_CREATE: 'never' } }])
  expect(next!.stderr).toContain('RAFTBASE_RESTORED')
  expect(next!.stderr).not.toMatch(/RAFTBASE_NEW_STORE|RAFTBASE_CREATE has no effect/)
})
