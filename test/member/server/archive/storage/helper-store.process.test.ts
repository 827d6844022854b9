// A directory behind a helper process. A FIFO stands for a hung mount, because opening it blocks.

import { type ChildProcess, execFileSync } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { openArchive } from '../../../../../member/src/server/archive/embedded/open-archive.ts'
import {
  HELPER_IDLE_MS,
  HelperStore,
  MOUNT_CHECK_MS,
  STUCK_HELPERS_MAX,
} from '../../../../../member/src/server/archive/helper/helper-store.ts'
import { BackupFailure } from '../../../../../member/src/server/backup/failure.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { temporaryFolder } from '../../backup/support.ts'
import { failureCode, MIB, SMALL, testStore } from './support.ts'

const STOPPED = new BackupFailure('INTERRUPTED', 'stopped', { remedy: '' })

function open() {
  const [controller, timers] = [new AbortController(), new ManualTimers()]
  const warnings: string[] = []
  const helpers: ChildProcess[] = []
  const warn = (text: string): void => void warnings.push(text)
  const onChild = (message: unknown) => helpers.push((message as { process: ChildProcess }).process)
  subscribe('child_process', onChild)
  const folder = temporaryFolder()
  const mount = { id: 2, point: folder }
  const readMountTable = () => `1 0 8:1 / / rw\n${mount.id} 1 0:50 / ${mount.point} rw\n`
  const options = { signal: controller.signal, warn, onFallback: warn, timers, readMountTable }
  const store = new HelperStore(join(folder, 'archive'), options)
  onTestFinished(() => {
    unsubscribe('child_process', onChild)
    controller.abort(STOPPED)
  })
  return { store, keys: [], s3: undefined, warnings, controller, timers, helpers, mount }
}

/** Leaves three calls hanging in the helper. */
async function hang(store: HelperStore): Promise<Promise<unknown>[]> {
  await store.write('t/a', SMALL)
  execFileSync('mkfifo', [join(store.location, 't/hung')])
  const reads = [1, 2, 3].map(() => failureCode(buffer(store.read('t/hung'))))
  await buffer(store.read('t/a'))
  return reads
}

testStore(async () => open(), MIB + 1)

test("calls that hang take none of the program's threads, and end with the close", async () => {
  const archives = [open(), open()]
  const reads = await Promise.all(archives.map(({ store }) => hang(store)))
  await readFile(import.meta.filename)
  for (const { controller } of archives) controller.abort(STOPPED)
  expect(await Promise.all(reads.flat())).toEqual(Array(6).fill('INTERRUPTED'))
})

test('a helper outlasts the signals for its program but not its channel, and is replaced', async () => {
  const { store, helpers, warnings } = open()
  const reads = await hang(store)
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGUSR2'] as const)
    helpers[0]!.kill(signal)
  expect(await store.list('')).toHaveLength(1)
  helpers[0]!.disconnect()
  expect(await Promise.all(reads)).toEqual(Array(3).fill('STORAGE_FAILED'))
  expect(await store.list('')).toHaveLength(1)
  expect([helpers.length, warnings]).toEqual([2, []])
})

test('calls are given up once their mount is replaced, but not while it is slow or missing', async () => {
  const { store, helpers, timers, mount } = open()
  const { point } = mount
  const reads = await hang(store)
  timers.advance(100 * MOUNT_CHECK_MS)
  Object.assign(mount, { id: 3, point: '/elsewhere' })
  timers.advance(100 * MOUNT_CHECK_MS)
  expect(helpers[0]!.killed).toBe(false)
  mount.point = point
  timers.advance(2 * MOUNT_CHECK_MS)
  expect(helpers[0]!.killed).toBe(true)
  expect(await Promise.all(reads)).toEqual(Array(3).fill('STORAGE_FAILED'))
  expect(await store.list('')).toHaveLength(1)
})

test('helpers that outlive their kill do not pile up', async () => {
  const { store, helpers, timers, mount } = open()
  void Promise.all(await hang(store))
  onTestFinished(() => helpers.forEach((helper) => helper.disconnect()))
  for (let i = 0; i < STUCK_HELPERS_MAX + 2; i++) {
    helpers.at(-1)!.kill = () => true
    mount.id++
    timers.advance(2 * MOUNT_CHECK_MS)
    if (i < STUCK_HELPERS_MAX) void failureCode(buffer(store.read('t/hung')))
    await store.list('')
  }
  expect(helpers).toHaveLength(STUCK_HELPERS_MAX + 1)
})

test('an idle helper ends, but not between the chunks of a read', async () => {
  const { store, helpers, timers } = open()
  await store.write('t/a', [Buffer.alloc(MIB + 1)])
  for await (const _chunk of store.read('t/a')) timers.advance(HELPER_IDLE_MS)
  timers.advance(HELPER_IDLE_MS)
  await once(helpers[0]!, 'exit')
  expect(await store.examine()).toMatchObject({ exists: true })
})

test('a bare name that is no directory is refused, even if the helper starts slowly', async () => {
  const [{ execPath }, dataDir] = [process, temporaryFolder()]
  onTestFinished(() => void Object.assign(process, { execPath }))
  process.execPath = join(dataDir, 'slow-node')
  await writeFile(process.execPath, `#!/bin/sh\nsleep 4\nexec "${execPath}" "$@"`, { mode: 0o700 })
  const choice = { field: 'RAFTBASE_ARCHIVE', text: 'my-bucket/app' }
  const log = createLogger({ level: 'silent' })
  const opened = openArchive(choice, { dataDir, log, warn: () => undefined })
  await expect(opened.then((archive) => archive.close())).rejects.toThrow('is ambiguous')
})

test.for([
  ['/missing/node', 'ENOENT'],
  ['false', 'exit code 1'],
])(
  'if the executable is %s, the program archives by itself and says why',
  async ([path, cause]) => {
    const { execPath } = process
    onTestFinished(() => void Object.assign(process, { execPath }))
    process.execPath = path!
    const { store, warnings } = open()
    await store.write('t/a', SMALL)
    expect(String(await buffer(store.read('t/a')))).toBe('small')
    expect(warnings).toEqual([expect.stringContaining(cause!)])
  },
)
