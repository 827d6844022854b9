// Tests the behaviour that the in-memory file system models, on a real disk with real processes.

import { constants } from 'node:fs'
import {
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  rmdir,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { systemClock, systemTimers, type Timers } from '../../../../lib/clock.ts'
import { systemPrng } from '../../../../lib/prng.ts'
import { DiskFileSystem } from '../../../../member/src/store/wal/disk.ts'
import { SnapshotStore } from '../../../../member/src/store/wal/snapshot-file.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import {
  batch,
  collect,
  entries,
  entry,
  hardState,
  IDENTITY,
  openLog,
  snapshotAt,
} from '../../../support/log-harness.ts'
import { openFilesIn } from '../../../support/open-files.ts'
import { TestProcess } from '../../../support/test-process.ts'

const DISK = new URL('../../../../member/src/store/wal/disk.ts', import.meta.url)

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbase-wal-'))
})

afterEach(async () => {
  await rm(directory, { recursive: true, force: true })
})

const real = () => ({
  fs: new DiskFileSystem(),
  clock: systemClock,
  timers: systemTimers,
  prng: systemPrng(),
  directory: join(directory, 'wal'),
})

/** Starts a process that tries to lock the directory, prints the result, and waits to be killed. */
async function locker(): Promise<TestProcess> {
  const script = `
    const { DiskFileSystem } = await import(${JSON.stringify(DISK.href)})
    try {
      await new DiskFileSystem().lock(${JSON.stringify(directory)})
      console.log('locked')
      setInterval(() => undefined, 60_000)
    } catch (error) {
      console.log(error.code)
    }`
  const program = killAfterTest(TestProcess.node(['--input-type=module', '-e', script]))
  await program.prints('\n', 'stdout')
  return program
}

type Done = (error: { readonly code: string } | null, count?: number) => void

/** The node:fs functions, with the signatures that disk.ts uses. */
interface System {
  readonly open: (path: string, flags: number, ...rest: unknown[]) => void
  readonly read: (
    fd: number,
    bytes: Buffer,
    from: number,
    length: number,
    ...rest: unknown[]
  ) => void
  readonly write: System['read']
  readonly writev: (fd: number, buffers: readonly Buffer[], ...rest: unknown[]) => void
  readonly rename: (from: string, to: string, done: Done) => void
  readonly unlink: (path: string, done: Done) => void
  readonly fdatasync: System['fsync']
  readonly fsync: (fd: number, done: Done) => void
}

/** Replaces some of those functions until the test ends. */
function replaceInSystem(replace: (system: System) => Partial<System>): void {
  const system = process.getBuiltinModule('node:fs')
  const replaced = replace({ ...system } as unknown as System)
  for (const [name, act] of Object.entries(replaced)) {
    vi.spyOn(system, name as 'open').mockImplementation(act as never)
  }
  syncBuiltinESMExports()
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
}

/** True if Linux reports that the descriptor was opened with O_DSYNC. */
async function writesThrough(descriptor: number): Promise<boolean> {
  const info = await readFile(`/proc/self/fdinfo/${descriptor}`, 'utf8')
  const flags = Number.parseInt(/^flags:\s*([0-7]+)$/m.exec(info)![1]!, 8)
  return (flags & constants.O_DSYNC) !== 0
}

function outcomeOf(operation: Promise<void>): Promise<string> {
  return operation.then(
    () => 'done',
    (error: { readonly code: string }) => error.code,
  )
}

describe("with another platform's errors injected", () => {
  test.each([
    ['win32', 'EPERM', 'done'],
    ['win32', 'EIO', 'DISK_FAILED'],
    ['linux', 'EPERM', 'DISK_FAILED'],
    ['darwin', 'EPERM', 'DISK_FAILED'],
  ] as const)(
    'on %s, a directory fsync that meets %s ends as %s',
    async (platform, code, outcome) => {
      replaceInSystem(({ open }) => ({
        open: (path, _flags, ...rest) => open(path, constants.O_RDONLY, ...rest),
        fsync: (_fd, done) => done({ code }),
      }))
      expect(await outcomeOf(new DiskFileSystem({ platform }).fsyncDirectory(directory))).toBe(
        outcome,
      )
    },
  )

  test.each([
    ['win32', 3, 'done'],
    ['win32', Infinity, 'DISK_FAILED'],
    ['linux', 1, 'DISK_FAILED'],
  ] as const)(
    'on %s, a rename or unlink that is refused %d times ends as %s',
    async (platform, count, outcome) => {
      const left: Record<'rename' | 'unlink', number> = { rename: count, unlink: count }
      replaceInSystem(() => ({
        rename: (_from, _to, done) => done(left.rename-- > 0 ? { code: 'EPERM' } : null),
        unlink: (_path, done) => done(left.unlink-- > 0 ? { code: 'EBUSY' } : null),
      }))
      const timers: Timers = { ...systemTimers, after: (_ms, act) => systemTimers.after(0, act) }
      const fs = new DiskFileSystem({ platform, timers })
      const changes = [
        fs.rename(join(directory, 'a'), join(directory, 'b')),
        fs.unlink(join(directory, 'c')),
      ]
      expect(await Promise.all(changes.map(outcomeOf))).toEqual([outcome, outcome])
    },
  )

  test.each(['win32', 'darwin'] as const)(
    'on %s, a durable write depends on fdatasync',
    async (platform) => {
      replaceInSystem(() => ({ fdatasync: (_fd, done) => done({ code: 'EPERM' }) }))
      const file = await new DiskFileSystem({ platform }).open(join(directory, 'a'), 'create')
      expect(await outcomeOf(file.writeAndFsync([new Uint8Array(1)], 0))).toBe('DISK_FAILED')
      await file.close()
    },
  )
})

describe('files', () => {
  test('are written and read at any position, in any number of pieces', async () => {
    const fs = new DiskFileSystem()
    const file = await fs.open(join(directory, 'a'), 'create')
    const pieces = Array.from({ length: 1500 }, (_, i) => new Uint8Array(3).fill(i & 0xff))
    await file.write(pieces, 10)
    await file.writeAndFsync([new Uint8Array([1, 2, 3])], 4)
    await file.fsync()
    expect(await file.size()).toBe(10 + 4500)
    const buffer = new Uint8Array(5000)
    expect(await file.read(buffer, 4)).toBe(4506)
    expect([...buffer.subarray(0, 12)]).toEqual([1, 2, 3, 0, 0, 0, 0, 0, 0, 1, 1, 1])
    expect(await file.read(buffer, 100_000)).toBe(0)
    await file.truncate(6)
    expect(await file.size()).toBe(6)
    await file.close()
    expect((await stat(join(directory, 'a'))).mode & 0o777).toBe(0o600)
  })

  test('are fsynced by a real system call, which only a power failure would otherwise reveal (F26)', async () => {
    const system = process.getBuiltinModule('node:fs')
    const [write, fdatasync, fsync] = [
      vi.spyOn(system, 'write'),
      vi.spyOn(system, 'fdatasync'),
      vi.spyOn(system, 'fsync'),
    ]
    syncBuiltinESMExports()
    onTestFinished(() => {
      vi.restoreAllMocks()
      syncBuiltinESMExports()
    })
    const fs = new DiskFileSystem()
    const file = await fs.open(join(directory, 'a'), 'create')
    await file.writeAndFsync([new Uint8Array(1)], 0)
    const [written] = write.mock.lastCall!
    const fsynced = fdatasync.mock.calls.map(([descriptor]) => descriptor)
    expect(fsynced.includes(written) || (await writesThrough(written))).toBe(true)
    fdatasync.mockClear()
    await file.write([new Uint8Array(1)], 0)
    await file.fsync()
    expect(fdatasync.mock.lastCall?.[0]).toBe(write.mock.lastCall![0])
    await file.close()
    fsync.mockClear()
    await fs.fsyncDirectory(directory)
    expect(fsync).toHaveBeenCalledOnce()
  })

  test('are read and written completely despite short reads and writes', async () => {
    const most = 700
    replaceInSystem(({ read, write, writev }) => ({
      read: (fd, bytes, from, length, ...rest) =>
        read(fd, bytes, from, Math.min(length, most), ...rest),
      write: (fd, bytes, from, length, ...rest) =>
        write(fd, bytes, from, Math.min(length, most), ...rest),
      writev: (fd, buffers, ...rest) =>
        writev(fd, [Buffer.concat(buffers).subarray(0, most)], ...rest),
    }))
    const file = await new DiskFileSystem().open(join(directory, 'a'), 'create')
    const bytes = Buffer.from(Array.from({ length: 5000 }, (_, i) => (i * 7 + (i >> 8)) & 0xff))
    await file.write([bytes], 3)
    await file.write([bytes.subarray(0, 100), bytes.subarray(100)], 10_000)
    await file.writeAndFsync([bytes], 20_000)
    for (const position of [3, 10_000, 20_000]) {
      const found = Buffer.alloc(bytes.length)
      expect(await file.read(found, position)).toBe(bytes.length)
      expect(found.equals(bytes), `at ${position}`).toBe(true)
    }
    await file.close()
  })

  test('fail a write that stores no bytes instead of looping', async () => {
    replaceInSystem(() => ({
      write: (...args) => void setImmediate(() => (args.at(-1) as Done)(null, 0)),
    }))
    const file = await new DiskFileSystem().open(join(directory, 'a'), 'create')
    await expect(file.write([new Uint8Array(1)], 0)).rejects.toMatchObject({ code: 'DISK_FAILED' })
    await file.close()
  })

  test.each(['ENOSPC', 'EDQUOT'])('report NO_SPACE for %s', async (code) => {
    replaceInSystem(() => ({
      write: (...args) => void setImmediate(() => (args.at(-1) as Done)({ code })),
    }))
    const file = await new DiskFileSystem().open(join(directory, 'a'), 'create')
    await expect(file.write([new Uint8Array(1)], 0)).rejects.toMatchObject({ code: 'NO_SPACE' })
    await file.close()
  })

  test.runIf(process.platform === 'linux')('are closed after any failure', async () => {
    const fs = new DiskFileSystem()
    const path = join(directory, 'a')
    await (await fs.open(path, 'create')).close()
    await fs.fsyncDirectory(directory)
    const lock = await fs.lock(directory)
    await expect(fs.lock(directory)).rejects.toMatchObject({ code: 'DATA_DIR_LOCKED' })
    await lock.release()
    // Opening a file's second descriptor exceeds the limit.
    replaceInSystem(({ open }) => ({
      open: (name, flags, ...rest) => {
        if ((flags & constants.O_DSYNC) === 0) open(name, flags, ...rest)
        else setImmediate(() => (rest.at(-1) as Done)({ code: 'EMFILE' }))
      },
      fsync: (_fd, done) => void setImmediate(() => done({ code: 'EIO' })),
    }))
    await expect(fs.open(path, 'readWrite')).rejects.toThrow('too many files open')
    await expect(fs.fsyncDirectory(directory)).rejects.toMatchObject({ code: 'DISK_FAILED' })
    expect(openFilesIn(directory)).toEqual([])
  })

  test('report failures with an error code', async () => {
    const fs = new DiskFileSystem()
    const path = join(directory, 'a')
    await expect(fs.open(path, 'readWrite')).rejects.toMatchObject({ code: 'NOT_FOUND' })
    await expect(fs.readDirectory(path)).rejects.toMatchObject({ code: 'NOT_FOUND' })
    const file = await fs.open(path, 'create')
    await file.close()
    await expect(fs.open(path, 'create')).rejects.toMatchObject({
      code: 'DISK_FAILED',
      details: { operation: 'open', path, systemCode: 'EEXIST' },
    })
    const reader = await fs.open(path, 'read')
    await expect(reader.write([new Uint8Array(1)], 0)).rejects.toMatchObject({
      code: 'DISK_FAILED',
    })
    await reader.close()
  })

  test('a directory is made with its parents, for its owner only', async () => {
    const fs = new DiskFileSystem()
    const path = join(directory, 'a', 'b', 'c')
    await fs.makeDirectory(path)
    await fs.makeDirectory(path)
    expect((await stat(path)).mode & 0o777).toBe(0o700)
    expect(await fs.readDirectory(directory)).toEqual(['a'])
  })

  test('a directory that cannot be made is refused with the reason', async () => {
    const fs = new DiskFileSystem()
    const link = join(directory, 'link')
    await symlink(join(directory, 'not', 'mounted'), link)
    await writeFile(join(directory, 'file'), '')
    const expected = [
      [link, 'dangling link'],
      [join(link, 'n1'), 'dangling link'],
      [join(directory, 'file', 'n1'), 'is a file'],
      // Node.js' recursive mkdir never returns there.
      ...(process.platform === 'linux' ? [['/proc/n1/data', 'cannot create files in /proc']] : []),
    ]
    for (const [path, reason] of expected) {
      await expect(fs.makeDirectory(path!)).rejects.toThrow(reason)
    }
  })

  test('a directory that a killed process may have made is made durable by the next (F10)', async () => {
    const fsynced: string[] = []
    const fs = new (class extends DiskFileSystem {
      override async fsyncDirectory(path: string): Promise<void> {
        await super.fsyncDirectory(path)
        fsynced.push(path)
      }
    })()
    // A process was killed right after mkdir(2), so the parents may not have been fsynced.
    const path = join(directory, 'a', 'b')
    await mkdir(path, { recursive: true })
    const parents = expect.arrayContaining([join(directory, 'a'), directory, dirname(directory)])
    await fs.makeDirectory(path)
    expect(fsynced).toEqual(parents)
    fsynced.length = 0
    await rmdir(path)
    await fs.makeDirectory(path)
    expect(fsynced).toEqual(parents)
    // A directory with content was fsynced before that content was created.
    await writeFile(join(path, 'member.json'), '')
    fsynced.length = 0
    await fs.makeDirectory(path)
    expect(fsynced).toEqual([])
    // The same holds for what lies above a data directory.
    const lock = await fs.lock(path)
    await fs.makeDirectory(join(path, 'wal'))
    await lock.release()
    expect(fsynced).toEqual([path])
  })
})

describe('the log on a real disk', () => {
  test('keeps its entries across restarts, rollovers and releases', async () => {
    const first = await openLog(real().fs, real())
    for (let i = 1; i <= 60; i++) {
      await first.wal.save(batch([entry(i, 1, 1500)], hardState(1, i - 1)))
      if (i === 40) await first.wal.release(30)
    }
    await first.wal.close()
    const second = await openLog(real().fs, { ...real(), after: snapshotAt(30, 1) })
    expect(second.model.entries).toEqual(entries(31, 30, 1, 1500))
    expect(second.hardState).toEqual(hardState(1, 59))
    expect(second.repaired).toBeUndefined()
    await second.wal.close()
  })

  test('a torn tail is removed, and a damaged record is rejected', async () => {
    const { wal } = await openLog(real().fs, real())
    await wal.save(batch(entries(1, 3)))
    await wal.save(batch(entries(4, 1, 1, 2000)))
    // As if killed now: no mark, and the last record incomplete.
    const path = join(directory, 'wal', '0000000000000001.wal')
    await truncate(path, 13_000)
    const second = await openLog(real().fs, real())
    expect(second.model.entries).toEqual(entries(1, 3))
    expect(second.repaired).toMatchObject({ file: path })
    await second.wal.save(batch(entries(4, 2)))
    await second.wal.close()
    await wal.close().catch(() => undefined)
    // Truncate within the first record, which was fsynced according to either mark.
    await truncate(path, 12_320)
    await expect(openLog(real().fs, real())).rejects.toMatchObject({ code: 'WAL_CORRUPT' })
  })

  test('snapshots are stored and verified', async () => {
    const fs = new DiskFileSystem()
    const store = await SnapshotStore.open({ fs, directory, clusterId: IDENTITY.clusterId })
    const meta = snapshotAt(5, 1)
    const data = new Uint8Array(3_000_000).fill(7)
    await store.save({ clusterId: IDENTITY.clusterId, meta }, [data])
    const found = await store.newest()
    const read = Buffer.concat(await collect(store.read(found!.path)))
    expect(read.equals(data)).toBe(true)
    expect(await readdir(directory)).toHaveLength(1)
  })
})

describe('the lock of a data directory (F9)', () => {
  test('keeps a second process out, and writes nothing to stderr', async () => {
    const first = await locker()
    const second = await locker()
    await second.ended
    expect([first.stdout, second.stdout]).toEqual(['locked\n', 'DATA_DIR_LOCKED\n'])
    expect([first.stderr, second.stderr]).toEqual(['', ''])
    expect(first.child.exitCode).toBeNull()
    const lock = new DiskFileSystem().lock(directory)
    await expect(lock).rejects.toMatchObject({ code: 'DATA_DIR_LOCKED', details: { directory } })
  })

  test('ends with a process that is killed with SIGKILL', async () => {
    const holder = await locker()
    expect(holder.stdout).toBe('locked\n')
    await holder.kill()
    const lock = await new DiskFileSystem().lock(directory)
    await lock.release()
  })

  test('cannot be taken again in the same process until it is released', async () => {
    const fs = new DiskFileSystem()
    const lock = await fs.lock(directory)
    await expect(fs.lock(directory)).rejects.toMatchObject({ code: 'DATA_DIR_LOCKED' })
    await lock.release()
    await lock.release()
    const again = await fs.lock(directory)
    await again.release()
  })

  test('fails with DATA_DIR_UNUSABLE for a missing directory', async () => {
    const lock = new DiskFileSystem().lock(join(directory, 'missing'))
    await expect(lock).rejects.toMatchObject({ code: 'DATA_DIR_UNUSABLE' })
  })
})
