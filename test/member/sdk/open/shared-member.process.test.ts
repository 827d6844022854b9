// All who call openCluster with one data directory share its member: the workers of node:cluster,
// and several handles in one process. test/system/package/pm2.nightly.test.ts runs the real PM2.

import primary from 'node:cluster'
import { once } from 'node:events'
import { cpSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { EmbeddedMember } from '../../../../member/src/sdk/embed/member.ts'
import { type MemberOptions, openCluster } from '../../../../member/src/sdk/index.ts'
import { BUNDLED_LIBRARY } from '../../../support/bundled-member.ts'
import { eventually } from '../../../support/eventually.ts'
import { settingsOf } from '../embed/support/embedded.ts'
import type { Report } from './support/worker.ts'

async function loneSettings(): Promise<MemberOptions> {
  const [settings] = await settingsOf(1)
  return { ...settings, initialCluster: undefined }
}

async function open(settings: MemberOptions): Promise<EmbeddedMember> {
  const cluster = await openCluster(settings)
  onTestFinished(() => cluster.close())
  expect(cluster).toBeInstanceOf(EmbeddedMember)
  return cluster as EmbeddedMember
}

function fork(settings: MemberOptions, ending = 'default', variables = {}) {
  primary.setupPrimary({ exec: join(import.meta.dirname, 'support/worker.ts'), execArgv: [] })
  const env = { LIBRARY: BUNDLED_LIBRARY, SETTINGS: JSON.stringify(settings), ENDING: ending }
  const child = primary.fork({ ...env, ...variables }).process
  const seen: Record<Report[0], Report[1][]> = {
    counted: [],
    watched: [],
    heard: [],
    failed: [],
    warned: [],
  }
  child.on('message', ([kind, value]: Report) => seen[kind].push(value))
  const exited = once(child, 'exit')
  const stop = (signal: NodeJS.Signals): Promise<unknown[]> => {
    child.kill(signal)
    return exited
  }
  onTestFinished(async () => {
    await stop('SIGKILL')
  })
  /** Resolves once the worker has written more, and its watch and subscription have shown that. */
  const progress = async (): Promise<void> => {
    const next = seen.counted.length + 20
    const value = await eventually(() => seen.counted[next])
    await eventually(() => seen.watched.includes(value) && seen.heard.includes(value))
  }
  return { ...seen, child, stop, progress }
}

function expectNothingLost(workers: readonly ReturnType<typeof fork>[]): void {
  const counted = workers.flatMap((worker) => worker.counted)
  expect(new Set(counted).size).toBe(counted.length)
  for (const { watched } of workers) {
    expect(watched).toEqual(watched.map((_, i) => Number(watched[0]) + i))
  }
}

test('a reload fails no call, whether the old worker closes, exits or has no handler', async () => {
  const settings = await loneSettings()
  const workers = [fork(settings, 'close')]
  await workers[0]!.progress()
  for (const [nextEnding, oldExit] of [
    ['exit', [0, null]],
    ['default', [3, null]],
    ['default', [null, 'SIGINT']],
  ] as const) {
    const [old, next] = [workers.at(-1)!, fork(settings, nextEnding)]
    workers.push(next)
    await next.progress()
    expect(await old.stop('SIGINT')).toEqual(oldExit)
    await next.progress()
  }
  expect(workers.flatMap(({ failed }) => failed)).toEqual([])
  expectNothingLost(workers)
})

test("locks, watches and subscriptions go on when the member's worker is killed", async () => {
  const settings = await loneSettings()
  const host = fork(settings)
  await host.progress()
  const guests = [fork(settings), fork(settings)]
  for (const guest of guests) await guest.progress()
  await host.stop('SIGKILL')
  for (const guest of guests) {
    await guest.progress()
    expect(guest.failed).toEqual([])
  }
  expectNothingLost([host, ...guests])
})

test('a takeover does not wait for the REST API, and warns if it cannot load it [nightly]', async () => {
  const settings = await loneSettings()
  const host = fork(settings)
  await host.progress()
  // This worker could not load the API, which compiles its routes.
  const guest = fork(settings, 'default', {
    NODE_OPTIONS: '--disallow-code-generation-from-strings',
  })
  await guest.progress()
  await host.stop('SIGINT')
  await guest.progress()
  await expect(fetch(`http://${settings.apiAddr}/v1/status`)).rejects.toThrow('fetch failed')
  await expect
    .poll(() => guest.warned.join('\n'))
    .toMatch(/REST API could not be loaded .*--disallow-code/)
  await guest.progress()
  expect(guest.failed).toEqual([])
})

test("calls time out and close returns while the member's worker is frozen", async () => {
  const settings = await loneSettings()
  const host = fork(settings)
  await host.progress()
  const guest = await open({ ...settings, instance: false })
  host.child.kill('SIGSTOP')
  const read = () => guest.kv.get('count', { timeoutMs: 100 }).catch((error: unknown) => error)
  await expect.poll(read).toMatchObject({ code: 'TIMEOUT' })
  await guest.close()
})

test('handles in one process outlive each other, and install no signal handler', async () => {
  const settings = await loneSettings()
  const handlers = process.listeners('SIGINT')
  const first = await open(settings)
  const [second, third] = await Promise.all([open(settings), open(settings)])
  expect(third.state?.status.memberId).toBe(first.state.status.memberId)
  expect(process.listeners('SIGINT')).toEqual(handlers)
  const value = 'x'.repeat(1_000_000)
  await second.kv.put('large', value)
  expect(await third.kv.get('large')).toMatchObject({ value })
  await second.close()
  await expect(second.kv.get('large')).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
  await first.kv.increment('count')
  await first.close()
  await expect(third.kv.put('late', 1, { timeoutMs: 1 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(await third.kv.increment('count')).toMatchObject({ value: 2 })
  expect((await third.kv.get('late')).value).toBeUndefined()
  expect(await third.instances()).toHaveLength(1)
  const status = await fetch(`http://${settings.apiAddr}/v1/status`)
  expect(await status.json()).toMatchObject({ role: 'leader' })
})

test('neither the same ports, a copied directory nor another name shares a member [nightly]', async () => {
  const settings = await loneSettings()
  await open(settings)
  const { dataDir } = settings
  expect(statSync(`${dataDir}/sharing/address`).mode & 0o777).toBe(0o600)
  cpSync(`${dataDir}/sharing/address`, `${dataDir}-copy/sharing/address`)
  for (const other of [`${dataDir}-other`, `${dataDir}-copy`]) {
    const opening = openCluster({ ...settings, dataDir: other })
    await expect(opening).rejects.toMatchObject({ code: 'ADDRESS_IN_USE' })
  }
  const renamed = { ...settings, name: 'other' }
  await expect(openCluster(renamed)).rejects.toMatchObject({ code: 'DATA_DIR_LOCKED' })
  const signal = AbortSignal.timeout(100)
  await expect(openCluster({ ...renamed, signal })).rejects.toMatchObject({ name: 'TimeoutError' })
})
