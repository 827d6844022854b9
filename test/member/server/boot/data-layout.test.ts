// Tests the layouts of a data directory on a real disk. Neither a crash nor a common way to copy or
// move the directory loses a file.

import * as disk from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { DataLayout } from '../../../../member/src/server/boot/data-layout.ts'
import { hasMemberData, refuseEtcdData } from '../../../../member/src/server/boot/etcd-data.ts'
import { DiskFileSystem } from '../../../../member/src/store/wal/disk.ts'

const FILES = ['wal/1.wal', 'snap/1.snap', 'lives.json', 'member.json']

/** Creates a directory with these files, each of which contains its own name. */
function directoryWith(files: readonly string[]): string {
  const directory = disk.mkdtempSync(join(tmpdir(), 'raftbase-layout-'))
  onTestFinished(() => disk.rmSync(directory, { recursive: true }))
  for (const name of files) {
    disk.mkdirSync(dirname(join(directory, name)), { recursive: true })
    disk.writeFileSync(join(directory, name), name)
  }
  return directory
}

function contents(directory: string): string[] {
  return FILES.map((name) => disk.readFileSync(join(directory, name), 'utf8'))
}

/**
 * Opens the layout. Every step ends with an fsync, and the process "crashes" in fsync number
 * `crashesAt`.
 */
async function open(directory: string, { nests = true, crashesAt = 0, failsAt = 0 } = {}) {
  const fs = new DiskFileSystem()
  const crashed = Promise.withResolvers<void>()
  let steps = 0
  fs.lock = async () => ({ release: async () => undefined })
  fs.fsyncDirectory = async (path) => {
    if (!path.startsWith(directory)) return
    if (++steps === failsAt) throw new Error('injected')
    if (steps === crashesAt) await new Promise(() => crashed.resolve())
  }
  const warnings: string[] = []
  const layout = new DataLayout({ directory, nests, fs, warn: (_, text) => warnings.push(text) })
  await Promise.race([layout.open(), crashed.promise])
  return { layout, store: layout.storePath, steps, warnings }
}

test('the move into member/ loses nothing, wherever it and the next start crash', async () => {
  const { steps } = await open(directoryWith(FILES))
  expect(steps).toBeGreaterThan(3 * FILES.length)
  for (let crashesAt = 1; crashesAt <= steps; crashesAt++) {
    const directory = directoryWith(FILES)
    await open(directory, { crashesAt })
    expect(hasMemberData(directory)).toBe(true)
    await open(directory, { crashesAt: 1 + (crashesAt % 7) })
    const { store, warnings } = await open(directory, { nests: crashesAt % 2 === 0 })
    expect([contents(store), contents(directory), warnings]).toEqual([FILES, FILES, []])
  }
})

test.each([
  ['a move that fails', [], 9],
  ['files of etcd in member', ['member/snap/db'], 0],
])('%s: the directory stays flat and guarded, with a warning', async (_, more, failsAt) => {
  const directory = directoryWith([...FILES, ...more])
  const { store, warnings } = await open(directory, { failsAt })
  expect([store, contents(store), warnings.length]).toEqual([directory, FILES, 1])
  for (const name of ['proxy', ...more]) expect(disk.existsSync(join(directory, name))).toBe(true)
})

test('member/ carries all the data, including what an older version wrote beside it', async () => {
  const [directory, other] = [directoryWith(FILES), directoryWith([])]
  await open(directory)
  disk.writeFileSync(join(directory, 'removed.json'), '')
  await open(directory)
  disk.renameSync(join(directory, 'member'), join(other, 'member'))

  const { store } = await open(other, { nests: false })
  expect([contents(store), contents(other)]).toEqual([FILES, FILES])
  expect(disk.readdirSync(store)).toContain('removed.json')
  await open(directory, { nests: false })
  expect(disk.readdirSync(directory)).toEqual([])
})

test.each([
  [[...FILES, 'member/snap', 'member/raftbase/restored.json'], 'two sets of data'],
  [['member/raftbase/member.json'], 'snap was removed or replaced'],
])('%j is refused untouched', async (files, message) => {
  const directory = directoryWith(files)
  const before = disk.readdirSync(directory, { recursive: true })
  await expect(open(directory)).rejects.toThrow(message)
  expect(disk.readdirSync(directory, { recursive: true })).toEqual(before)
})

test('neither an empty --wal-dir nor an unused store counts as data', async () => {
  const directory = directoryWith([])
  for (const path of ['wal', 'member/wal'])
    disk.mkdirSync(join(directory, path), { recursive: true })
  expect(await open(directory)).toMatchObject({ warnings: [] })
  expect(() => refuseEtcdData(directory)).not.toThrow()
  expect(hasMemberData(directory)).toBe(false)
})

async function copyThatFollowedLinks(): Promise<string> {
  const [directory, copy] = [directoryWith(FILES), directoryWith([])]
  await open(directory)
  await disk.promises.cp(directory, copy, { recursive: true, dereference: true })
  return copy
}

test.each([0, 1, 4])('a copy gets its links back, also after a crash (%i)', async (crashesAt) => {
  const copy = await copyThatFollowedLinks()
  await open(copy, { crashesAt })
  const { store, warnings } = await open(copy)
  expect([contents(store), contents(copy), warnings]).toEqual([FILES, FILES, []])
  expect(disk.lstatSync(join(copy, 'wal')).isSymbolicLink()).toBe(true)
})

test('data beside member/ in a copy is neither dropped nor served silently', async () => {
  const copy = await copyThatFollowedLinks()
  disk.writeFileSync(join(copy, 'snap/1.snap'), 'snap/2.snap')
  await expect(open(copy)).rejects.toThrow('two sets of data')
  disk.rmSync(join(copy, 'member'), { recursive: true })
  for (const nests of [true, false]) await expect(open(copy, { nests })).rejects.toThrow('removed')
  disk.rmSync(join(copy, 'member.link'))
  expect(contents((await open(copy)).store)).toEqual(FILES.with(1, 'snap/2.snap'))
})

test.each(['removed.json', 'recovering.json'])('%s is linked while it exists', async (name) => {
  const directory = directoryWith([...FILES, 'recovering.staged/1.snap'])
  const { layout, store } = await open(directory)
  const before = disk.readdirSync(directory)
  expect(before).not.toContain('recovering.staged')
  const fs = layout.linkingFileSystem()
  await fs.rename(join(store, 'member.json'), join(store, name))
  expect(disk.existsSync(join(directory, name))).toBe(true)
  await fs.rename(join(store, name), join(store, 'member.json'))
  expect(disk.readdirSync(directory)).toEqual(before)
})
