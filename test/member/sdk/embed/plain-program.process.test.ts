// Tests programs that are written like the README's, without a logger or error handling: what they
// print, what they take from their environment, and how they end.

import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { configOf } from '../../../../member/src/sdk/embed/member-settings.ts'
import { startMember } from '../../../../member/src/sdk/index.ts'
import { BUNDLED_LIBRARY } from '../../../support/bundled-member.ts'
import { COMPILE_CACHE } from '../../../support/quick-node.ts'
import { settingsOf } from './support/embedded.ts'

const COUNT = `console.log((await cluster.kv.increment('count')).value); await cluster.close()`

/** `run` rejects unless the program exits with 0. */
async function project() {
  const { dataDir, clientUrl, peerUrl, apiAddr } = (await settingsOf(1))[0]!
  const cwd = dirname(dataDir!)
  const run = async (body: string, env: Record<string, string> = {}, more: object = {}) => {
    const options = JSON.stringify({ clientUrl, peerUrl, apiAddr, ...more })
    const head = `import { setTimeout as sleep } from 'node:timers/promises'
      import { openCluster } from '${BUNDLED_LIBRARY}'
      const cluster = await openCluster(${options})\n`
    writeFileSync(join(cwd, 'main.mjs'), head + body)
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ['main.mjs'], {
      cwd,
      env: { ...env, NODE_COMPILE_CACHE: COMPILE_CACHE },
      timeout: 60_000,
    })
    return { out: stdout.trim(), warnings: stderr.match(/(?<=RaftbaseWarning: ).*/g) ?? [] }
  }
  return { cwd, run, clientUrl }
}

function matching(...patterns: readonly RegExp[]): unknown[] {
  return patterns.map((pattern) => expect.stringMatching(pattern))
}

test('close crashes no loop and no call that is not awaited, but other errors still do', async () => {
  const { run } = await project()
  const body = `
    const work = ({ signal }) => sleep(60_000, undefined, { signal })
    const machine = await cluster.machine({
      name: 'm', version: 1, initial: () => ({}), apply() {}, snapshot: (s) => s, restore: (s) => s,
    })
    for (let i = 0; i < 2; i++) {
      cluster.lead('a', work)
      cluster.lock('a', work)
      cluster.tryLock('b', work)
      cluster.semaphore('a', 1, work)
    }
    cluster.partitions('a', 2, work)
    cluster.schedule('a', '* * * * * *', (tick) => {
      cluster.partitions('late', 2, work)
      cluster.kv.transaction(async (t) => { await cluster.closed; t.put('a', 1) })
      const traffic = setInterval(() => {
        cluster.kv.put('a', 1)
        cluster.kv.increment('b')
        cluster.publish('a', 1)
        machine.propose(1)
      })
      cluster.close().then(() => clearInterval(traffic))
      return work(tick)
    })
    await Promise.all([cluster.watch(), machine.subscribe()].map((loop) => Array.fromAsync(loop)))
    console.log('finished')`
  // The transaction waits for the close, so that cannot complete it.
  const warnings = matching(/^close\(\) gave up .*\(at most 1\)/, /interrupted the tick/)
  expect(await run(body)).toEqual({ out: 'finished', warnings })
  const ownError = `cluster.lead('c', async () => { await cluster.close(); throw new Error('own') })`
  await expect(run(ownError)).rejects.toThrow('Error: own')
  await expect(run(`await cluster.close(); cluster.kv.put('a', 1)`)).rejects.toThrow(
    'SHUTTING_DOWN',
  )
})

test('RAFTBASE_DATA_DIR applies unless it would hide data, and idle variables are reported', async () => {
  const { cwd, run } = await project()
  const idle = {
    RAFTBASE_BASE_PORT: '1',
    RAFTBASE_DISCOVR: 'app',
    RAFTBASE_LOG_LEVEL: 'info',
    RAFTBASE_NAME: 'n1',
    RAFTBASE_SERVICE_HOST: 'of Kubernetes',
    pm_cwd: cwd,
    watch: 'true',
  }
  expect((await run(COUNT, idle, { name: 'n1' })).warnings).toEqual(
    matching(/BASE_PORT.*discovery/, /mean RAFTBASE_DISCOVER\?/, /option logLevel/, /ignore_watch/),
  )
  const env = { RAFTBASE_DATA_DIR: 'volume' }
  expect(await run(COUNT, env)).toEqual({ out: '2', warnings: matching(/already has data/) })
  rmSync(join(cwd, 'data'), { recursive: true })
  expect(await run(COUNT, env)).toEqual({ out: '1', warnings: [] })
  expect(existsSync(join(cwd, 'volume/member.json'))).toBe(true)
  // A stray store, as from one start without the variable, does not hide the volume's data.
  await run(`await cluster.kv.increment('count'); ${COUNT}`)
  expect(await run(COUNT, env)).toEqual({ out: '2', warnings: matching(/not the other data/) })
}, 300_000)

test('a build of Next.js does not delete the data of its standalone server', async () => {
  const { cwd, run } = await project()
  writeFileSync(
    join(cwd, 'server.cjs'),
    `if (require('node:worker_threads').isMainThread) process.chdir('.next/standalone')`,
  )
  for (const out of ['1', '2']) {
    mkdirSync(join(cwd, '.next/standalone'), { recursive: true })
    const env = { NODE_OPTIONS: `--require ${join(cwd, 'server.cjs')}` }
    expect(await run(COUNT, env)).toEqual({ out, warnings: [] })
    rmSync(join(cwd, '.next'), { recursive: true })
  }
})

test('a cluster of one is reported in production and with join, unless it is meant', async () => {
  const { run, clientUrl } = await project()
  const body = `while (!cluster.state.isReady) await sleep(20); ${COUNT}`
  const env = { NODE_ENV: 'production' }
  expect((await run(body, env)).warnings).toEqual(
    matching(/new, empty store.*RAFTBASE_DATA_DIR/, /cluster of its own.*RAFTBASE_DISCOVER/),
  )
  expect((await run(body, env, { standalone: true })).warnings).toEqual([])
  expect((await run(body, { ...env, RAFTBASE_STANDALONE: 'true' })).warnings).toEqual([])
  await expect(run(body, { RAFTBASE_STANDALONE: 'maybe' })).rejects.toThrow('neither true nor')
  expect((await run(body, {}, { join: clientUrl })).warnings).toEqual(
    matching(/join has no effect/),
  )
})

test('a new store is reported in any directory, and RAFTBASE_CREATE=never refuses it', async () => {
  const { run } = await project()
  const env = { NODE_ENV: 'production', RAFTBASE_STANDALONE: 'true', RAFTBASE_DATA_DIR: 'volume' }
  const never = { ...env, RAFTBASE_CREATE: 'never' }
  await expect(run(COUNT, never)).rejects.toThrow(/volume has no data, and RAFTBASE_CREATE=never/)
  expect((await run(COUNT, env)).warnings).toEqual(matching(/new, empty store.*CREATE=never/))
  expect(await run(COUNT, never)).toEqual({ out: '2', warnings: [] })
})

test('a store that fills is reported beforehand and when full, with the options that cure it', async () => {
  const { run } = await project()
  const body = `
    const put = (i) => cluster.kv.put('k' + i, new Uint8Array(500_000))
    const warned = () => new Promise((resolve) => process.once('warning', resolve))
    await Promise.all([warned(), ...[1, 2, 3, 4, 5, 6, 7].map(put)])
    await Promise.all([warned(), put(8).then(() => put(9)).catch(() => {})])
    await cluster.close()`
  const { warnings } = await run(body, {}, { quotaBackendBytes: '4Mi', instance: false })
  expect(warnings).toEqual(
    matching(
      /nearly full.* 3\.3 MiB .* of 4 MiB, which quotaBackendBytes sets/,
      /NOSPACE.*quotaBackendBytes/,
    ),
  )
})

test('a second start blames this process, and a failed member names its cause [nightly]', async () => {
  const emitted = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => emitted.mockRestore())
  const [first, second] = await settingsOf(2)
  const [n1, n2] = await Promise.all(
    [first, second].map((one) => startMember({ ...one, strictReconfigCheck: false })),
  )
  onTestFinished(async () => {
    await Promise.all([n1!.close(), n2!.close()])
  })
  await expect(startMember(first)).rejects.toThrow('this program already runs')
  await n1!.removeMember(n2!.state.status.memberId!, { timeoutMs: 60_000 })
  await expect(n2!.closed).rejects.toMatchObject({ code: 'MEMBER_REMOVED' })
  await expect(n2!.kv.get('a')).rejects.toThrow('permanently removed')
  expect(emitted.mock.calls.map(([text]) => text)).toEqual(matching(/n2 has stopped.*removed/))
})

test.each([
  ['3000', {}, [2379, 2380, 8080]],
  ['8080', {}, [2379, 2380, 18_080]],
  ['2379', {}, [12_379, 2380, 8080]],
  ['2380', {}, [2379, 12_380, 8080]],
  ['8080', { apiAddr: 8080 }, [2379, 2380, 8080]],
])('with PORT=%s and %j, a member takes %j', (port, settings, ports) => {
  vi.stubEnv('PORT', port)
  onTestFinished(() => void vi.unstubAllEnvs())
  const { listenClient, listenPeer, apiListen } = configOf(settings)
  expect([...listenClient, ...listenPeer, apiListen!].map((one) => one.port)).toEqual(ports)
})
