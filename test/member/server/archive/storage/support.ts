// Opens an archive as a command does, and holds the tests that every ArchiveStore must pass.

import { randomBytes } from 'node:crypto'
import { getEventListeners } from 'node:events'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { BackupFailure } from '../../../../../member/src/server/backup/failure.ts'
import { readArchiveFlags } from '../../../../../member/src/tools/cli/archive/flags.ts'
import {
  BACKUP_COMMANDS,
  KEY_FILE_SETTING,
  S3_WRITE_SETTINGS,
  STORAGE_SETTINGS,
} from '../../../../../member/src/tools/cli/backup/commands.ts'
import { readCommandFlags } from '../../../../../member/src/tools/cli/command-flags.ts'

export const MIB = 1024 * 1024
export const SMALL = [Buffer.from('small')]

export async function openArchive(text: string, ...argv: readonly string[]) {
  const settings = [...STORAGE_SETTINGS, ...S3_WRITE_SETTINGS, KEY_FILE_SETTING]
  const found = readCommandFlags({ ...BACKUP_COMMANDS[0]!, arguments: [], settings }, argv)
  if (!('flags' in found)) throw new Error('help was shown')
  const open = readArchiveFlags(found.flags, { field: 'LOCATION', text })
  if (found.flags.problems.length > 0) throw new Error(found.flags.problems.join('; '))
  const controller = new AbortController()
  const { signal } = controller
  onTestFinished(() => expect(getEventListeners(signal, 'abort')).toEqual([]))
  const warnings: string[] = []
  const opened = await open({ signal, warn: (warning) => void warnings.push(warning) })
  return { ...opened, warnings, controller }
}

/** Returns the code with which a call fails. */
export function failureCode(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'no failure',
    (error: unknown) => (error instanceof BackupFailure ? error.code : error),
  )
}

/** `open` gives an empty archive each time. */
export function testStore(open: () => ReturnType<typeof openArchive>, largeBytes: number): void {
  test.each([0, 200, largeBytes])(
    'a file of %i bytes is stored and never replaced',
    async (size) => {
      const { store, warnings } = await open()
      const bytes = randomBytes(size)
      expect(await store.write('t/a', [bytes.subarray(0, 7), bytes.subarray(7)])).toBe(size)
      expect(await failureCode(store.write('t/a', [Buffer.alloc(size + 1)]))).toBe('BACKUP_EXISTS')
      expect(bytes.equals(await buffer(store.read('t/a')))).toBe(true)
      expect(await store.list('')).toEqual([
        { name: 't/a', sizeBytes: size, modifiedMs: expect.closeTo(Date.now(), -6) },
      ])
      expect(warnings).toEqual([])
    },
  )

  test('files are listed by prefix and removed idempotently', async () => {
    const { store } = await open()
    const names = async (prefix: string) => (await store.list(prefix)).map(({ name }) => name)
    expect(await names('')).toEqual([])
    await store.removeLeftovers('t-1')
    const all = ['t-1/base', 't-1/log', 't-10/log', 'u/log']
    await Promise.all([...all, 't-1/deeper/x', 'top'].map((name) => store.write(name, SMALL)))
    expect(await names('')).toEqual(all)
    expect(await names('t-1')).toEqual(all.slice(0, 3))
    expect(await names('t-1/')).toEqual(all.slice(0, 2))
    expect(await names('t-1/l')).toEqual(['t-1/log'])
    await store.write('v/a', SMALL)
    await store.remove([...all.slice(1), 't-1/gone', 'gone/gone', 'v/a'])
    await store.write('v/b', SMALL)
    expect(await names('')).toEqual(['t-1/base', 'v/b'])
    expect(await failureCode(buffer(store.read('u/log')))).toBe('BACKUP_NOT_FOUND')
  })

  test('an unfinished file is invisible, and the error of its source is passed on', async () => {
    const { store } = await open()
    const broken = Object.assign(new Error('reset'), { syscall: 'read', code: 'ECONNRESET' })
    async function* chunks() {
      yield Buffer.alloc(largeBytes)
      await store.write('t/log', SMALL)
      expect(await store.list('')).toMatchObject([{ name: 't/log' }])
      throw broken
    }
    await expect(store.write('t/base', chunks())).rejects.toBe(broken)
    expect(await store.list('')).toMatchObject([{ name: 't/log' }])
  })

  test('an interrupted write ends and closes its source', async () => {
    const { store, controller } = await open()
    function* endless() {
      yield Buffer.alloc(largeBytes)
      controller.abort(new BackupFailure('INTERRUPTED', 'stopped', { remedy: '' }))
      for (;;) yield Buffer.alloc(MIB)
    }
    const source = endless()
    expect(await failureCode(store.write('t/base', source))).toBe('INTERRUPTED')
    expect(source.next().done).toBe(true)
  })
}
