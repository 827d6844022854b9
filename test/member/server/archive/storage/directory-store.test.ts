// An archive in a directory, and the locations that name an archive.

import { readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { type FileHandle, open as openFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { StallGuard } from '../../../../../member/src/server/archive/stall-guard.ts'
import { parseArchiveLocation } from '../../../../../member/src/server/backup/location.ts'
import { DiskFileSystem } from '../../../../../member/src/store/wal/disk.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { MemoryArchive } from '../../../../support/memory-archive.ts'
import { temporaryFolder } from '../../backup/support.ts'
import { failureCode, MIB, openArchive, SMALL, testStore } from './support.ts'

const open = () => openArchive(join(temporaryFolder(), 'archive/'))

testStore(open, MIB + 1)

test('files and folders are private, and folders are fsynced even if the name is taken', async () => {
  const fsync = vi.spyOn(DiskFileSystem.prototype, 'fsyncDirectory')
  onTestFinished(() => fsync.mockRestore())
  const { store } = await open()
  const at = (name: string): string => join(store.location, name)
  await store.write('t/a', SMALL)
  expect(['.', 't', 't/a'].map((name) => statSync(at(name)).mode & 0o777)).toEqual([
    0o700, 0o700, 0o600,
  ])
  expect(fsync.mock.calls.flat()).toEqual(expect.arrayContaining(['..', '.', 't'].map(at)))
  fsync.mockClear()
  expect(await failureCode(store.write('t/a', SMALL))).toBe('BACKUP_EXISTS')
  expect(fsync.mock.calls).toEqual([[at('t')]])
  expect(readdirSync(at('t'))).toEqual(['a'])
})

test('a folder that has disappeared fails one write, and is then made again', async () => {
  const { store } = await open()
  await store.write('t/a', SMALL)
  rmSync(store.location, { recursive: true })
  expect(await failureCode(store.write('t/b', SMALL))).toBe('BACKUP_NOT_FOUND')
  expect(await store.write('t/b', SMALL)).toBe(5)
})

test('a write whose close fails too reports the first error', async () => {
  await using probe = await openFile(import.meta.filename)
  const append = vi.spyOn(Object.getPrototypeOf(probe) as FileHandle, 'appendFile')
  onTestFinished(() => append.mockRestore())
  append.mockImplementation(async function (this: FileHandle) {
    await this.close()
    this.close = () => Promise.reject(new Error('the close failed'))
    throw Object.assign(new Error('full'), { code: 'ENOSPC', syscall: 'write' })
  })
  const { store } = await open()
  expect(await failureCode(store.write('t/a', SMALL))).toBe('STORAGE_FULL')
})

test('a call that hangs fails, and no other is made until it has returned', async () => {
  const [mount, timers] = [new MemoryArchive(), new ManualTimers()]
  const hung = Promise.withResolvers<void>()
  mount.remove = () => hung.promise
  const store = new StallGuard(mount, timers)
  const removing = failureCode(store.remove([]))
  timers.advance(300_000)
  expect(await removing).toBe('STORAGE_UNREACHABLE')
  expect(await failureCode(store.write('t/a', SMALL))).toBe('STORAGE_UNREACHABLE')
  hung.resolve()
  await hung.promise
  expect(await store.list('')).toEqual([])
})

test('only old temporary files are removed as leftovers', async () => {
  const { store } = await open()
  const at = (name: string): string => join(store.location, 't', name)
  const [old, recent] = ['.b.0123456789abcdef.part', '.c.0123456789abcdef.part']
  await store.write('t/a', SMALL)
  for (const name of [old, recent, 'foreign.part']) writeFileSync(at(name), '')
  for (const name of [old, 'a', 'foreign.part']) utimesSync(at(name), 0, 0)
  await store.removeLeftovers('t')
  expect(readdirSync(at('')).toSorted()).toEqual([recent, 'a', 'foreign.part'])
})

test('a location that is a file is refused', async () => {
  const { store, warnings } = await open()
  writeFileSync(store.location, '')
  const message = 'cannot hold an archive: it or a part of its path is a file'
  await expect(store.list('')).rejects.toThrow(message)
  await expect(store.write('t/a', SMALL)).rejects.toThrow(message)
  await expect(buffer(store.read('t/a'))).rejects.toThrow(message)
  expect(warnings).toEqual([])
})

test.each([
  ['s3://bucket', { bucket: 'bucket', key: '' }],
  ['s3://bucket/', { bucket: 'bucket', key: '' }],
  ['S3://bucket/a/b//', { bucket: 'bucket', key: 'a/b' }],
  ['archive/', { path: '/here/archive' }],
  ['/', { path: '/' }],
])('%s is a location', (text, value) => {
  expect(parseArchiveLocation(text, '/here')).toMatchObject({ value })
})

test.each([
  ['https://user:secret@127.0.0.1/a', /^(?!.*secret).*cannot be listed.*-s3-endpoint/],
  ['gs://bucket', /not supported/],
  ['s3:/bucket', /mistyped/],
  ['s3://', /invalid bucket name/],
  ['s3://bucket//a', /empty part/],
  ['', /is empty/],
])('"%s" is refused as a location', async (text, reason) => {
  await expect(openArchive(text)).rejects.toThrow(reason)
})
