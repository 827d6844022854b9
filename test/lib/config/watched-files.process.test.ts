// Every way in which files are replaced under a process that reads them.

import { execFileSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { systemClock, systemTimers } from '../../../lib/clock.ts'
import { type FileContents, NOT_A_FILE, WatchedFiles } from '../../../lib/config/watched-files.ts'
import { ManualTimers } from '../../support/manual-timers.ts'
import { openFilesIn } from '../../support/open-files.ts'

function scene(names: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-watch-'))
  const seen: string[][] = []
  const paths = names.map((name) => join(folder, name))
  const describe = (contents: FileContents) =>
    paths.map((path) => {
      const { bytes, error } = contents.get(path)!
      return bytes?.toString() ?? error!
    })
  const files = new WatchedFiles({
    paths,
    bytesMax: 100,
    clock: systemClock,
    timers: systemTimers,
    // The tests poll explicitly.
    periodMs: 3_600_000,
    onChange: (contents) => seen.push(describe(contents)),
  })
  onTestFinished(() => {
    files.stop()
    rmSync(folder, { recursive: true })
  })
  return { folder, paths, files, seen, start: async () => describe(await files.start()) }
}

test('a change is reported only when the content differs', async () => {
  const { paths, files, seen, start } = scene(['a', 'b'])
  writeFileSync(paths[0]!, 'one')
  expect(await start()).toEqual(['one', 'ENOENT'])
  await files.poll()
  writeFileSync(paths[0]!, 'one')
  await files.poll()
  expect(seen).toEqual([])
  writeFileSync(paths[1]!, 'two')
  await files.poll()
  await files.poll()
  rmSync(paths[0]!)
  await files.poll()
  expect(seen).toEqual([
    ['one', 'two'],
    ['ENOENT', 'two'],
  ])
})

test('a mounted Secret changes by an exchange of links, all of its files at once', async () => {
  const { folder, files, seen, start } = scene(['tls.crt', 'tls.key'])
  const publish = (generation: number) => {
    const data = `..generation-${generation}`
    mkdirSync(join(folder, data))
    for (const name of ['tls.crt', 'tls.key']) {
      writeFileSync(join(folder, data, name), `${name} ${generation}`)
    }
    symlinkSync(data, join(folder, '..data_tmp'))
    renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
  }
  publish(1)
  for (const name of ['tls.crt', 'tls.key']) symlinkSync(`..data/${name}`, join(folder, name))
  expect(await start()).toEqual(['tls.crt 1', 'tls.key 1'])
  publish(2)
  await files.poll()
  expect(seen).toEqual([['tls.crt 2', 'tls.key 2']])
})

test('an editor that renames, and a copy that keeps size and time, are seen', async () => {
  const { folder, paths, files, seen, start } = scene(['a'])
  const then = new Date(1_700_000_000_000)
  writeFileSync(paths[0]!, 'one')
  utimesSync(paths[0]!, then, then)
  await start()
  writeFileSync(join(folder, 'a~'), 'two')
  utimesSync(join(folder, 'a~'), then, then)
  renameSync(join(folder, 'a~'), paths[0]!)
  await files.poll()
  writeFileSync(paths[0]!, 'six')
  utimesSync(paths[0]!, then, then)
  await files.poll()
  expect(seen).toEqual([['two'], ['six']])
})

test('what is too large, a folder, or not readable is an error, not a crash', async () => {
  const { folder, paths, start } = scene(['large', 'folder', 'missing'])
  writeFileSync(paths[0]!, 'x'.repeat(101))
  mkdirSync(paths[1]!)
  expect(await start()).toEqual(['EFBIG', 'EISDIR', 'ENOENT'])
  expect(openFilesIn(folder)).toEqual([])
})

test('a hung volume blocks one poll, not another one every second', async () => {
  const { paths } = scene(['a'])
  const timers = new ManualTimers()
  const options = { paths, bytesMax: 100, clock: systemClock, timers }
  const files = new WatchedFiles({ ...options, onChange: () => undefined })
  onTestFinished(() => files.stop())
  await files.start()
  const hangs = vi
    .spyOn(process.getBuiltinModule('node:fs/promises'), 'stat')
    .mockImplementation((() => new Promise(() => undefined)) as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
  for (const passedMs of [1000, 60_000]) {
    timers.advance(passedMs)
    expect(hangs).toHaveBeenCalledOnce()
  }
})

test('a change to a recent file is detected even if its metadata stays the same', async () => {
  const { paths, files, seen, start } = scene(['a'])
  writeFileSync(paths[0]!, 'one')
  const promises = process.getBuiltinModule('node:fs/promises')
  const found = await promises.stat(paths[0]!, { bigint: true })
  // The file is written twice within one tick of the file system's clock.
  vi.spyOn(promises, 'stat').mockResolvedValue(found)
  syncBuiltinESMExports()
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
  await start()
  writeFileSync(paths[0]!, 'two')
  await files.poll()
  expect(seen).toEqual([['two']])
})

test('a stopped watcher reports nothing more and leaves no timer', async () => {
  const { paths, files, seen, start } = scene(['a'])
  writeFileSync(paths[0]!, 'one')
  await start()
  writeFileSync(paths[0]!, 'two')
  const looking = files.poll()
  files.stop()
  await looking
  expect(seen).toEqual([])
  const timers = new ManualTimers()
  const options = { paths, bytesMax: 100, clock: systemClock, timers }
  const other = new WatchedFiles({ ...options, onChange: () => undefined })
  const starting = other.start()
  other.stop()
  await starting
  expect(timers.count).toBe(0)
})

test('a watcher polls by itself until it is stopped', async () => {
  const { paths } = scene(['a'])
  writeFileSync(paths[0]!, 'one')
  const changed = Promise.withResolvers<string>()
  const files = new WatchedFiles({
    paths,
    bytesMax: 100,
    clock: systemClock,
    timers: systemTimers,
    periodMs: 5,
    onChange: (contents) => {
      const text = contents.get(paths[0]!)!.bytes!.toString()
      if (text === 'two') writeFileSync(paths[0]!, 'three')
      if (text === 'three') changed.resolve(text)
    },
  })
  onTestFinished(() => files.stop())
  await files.start()
  writeFileSync(paths[0]!, 'two')
  expect(await changed.promise).toBe('three')
})

test('a pipe without a writer does not block the read', async () => {
  const { paths, start } = scene(['pipe'])
  execFileSync('mkfifo', [paths[0]!])
  expect(await start()).toEqual([NOT_A_FILE])
})
