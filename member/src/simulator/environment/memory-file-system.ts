// An in-memory FileSystem that separates synced from unsynced state, for both file contents and
// directory entries. It is as pessimistic as POSIX allows:
// - An fsync of a file does not make its name durable.
// - A synchronous write does not make other ranges durable.
// - A failed fsync loses the data that it was to make durable, although reads still return that
//   data.
//
// Callers can inject crashes, torn writes, errors, a full disk, delays and corruption. The file
// system is deterministic: its only source of randomness is the Prng that it is given.

import { basename, dirname } from 'node:path'
import { RaftbaseError, type ErrorCode } from '../../../../lib/errors.ts'
import type { DirectoryLock, FileHandle, FileSystem } from '../../store/wal/file-system.ts'
import { paddedBytesOf, within } from './memory-image.ts'
import { MemoryDirectory, MemoryInode, type Survival } from './memory-inode.ts'

export type OperationKind =
  | 'open'
  | 'create'
  | 'read'
  | 'write'
  | 'writeAndFlush'
  | 'flush'
  | 'truncate'
  | 'size'
  | 'close'
  | 'readDirectory'
  | 'makeDirectory'
  | 'rename'
  | 'unlink'
  | 'flushDirectory'
  | 'lock'

export interface Operation {
  /** Operations are numbered from 1 since the file system was created or cloned. */
  readonly number: number
  readonly kind: OperationKind
  readonly path: string
  /** The size of a write, or 0 for any other operation. */
  readonly bytes: number
}

/**
 * A fault in one operation. `keptBytes` of a write reach the file, unsynced. By default all of them
 * do.
 */
export type Fault =
  /**
   * The machine or process stops during the call. This and all later calls reject with
   * SimulatedCrash.
   */
  | { readonly type: 'crash'; readonly keptBytes?: number }
  /** The call fails. A failed fsync permanently loses the unsynced data. */
  | { readonly type: 'error'; readonly code: ErrorCode; readonly keptBytes?: number }

/** The error of a call whose process or machine is gone. It must not be handled as a disk error. */
export class SimulatedCrash extends Error {}

export interface MemoryFileSystemOptions {
  /** This is called before each operation. */
  readonly fault?: (operation: Operation) => Fault | undefined
  /**
   * This is awaited between an operation's first and last effect. Meanwhile a write is unsynced.
   */
  readonly delay?: (operation: Operation) => Promise<void>
  /** The total size of files beyond which writes fail with NO_SPACE. */
  readonly capacityBytes?: number
}

const CHANGING: ReadonlySet<OperationKind> = new Set([
  'create',
  'write',
  'writeAndFlush',
  'flush',
  'truncate',
  'makeDirectory',
  'rename',
  'unlink',
  'flushDirectory',
])

/** True if the operation can change what a later start finds on the disk. */
export function isChange(operation: Operation): boolean {
  return CHANGING.has(operation.kind)
}

export class MemoryFileSystem implements FileSystem {
  fault: MemoryFileSystemOptions['fault']
  delay: MemoryFileSystemOptions['delay']
  capacityBytes: number
  #directories = new Map<string, MemoryDirectory>([['/', new MemoryDirectory()]])
  #locks = new Set<string>()
  #operationCount = 0
  /** This increases with each `kill`. Handles and locks of an earlier generation are invalid. */
  #generation = 1
  #isDead = false
  readonly #openFiles = new Set<MemoryFile>()

  constructor(options: MemoryFileSystemOptions = {}) {
    this.fault = options.fault
    this.delay = options.delay
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY
  }

  get operationCount(): number {
    return this.#operationCount
  }

  /** Paths of the files that this process has open. */
  get openPaths(): string[] {
    return [...this.#openFiles].map(({ path }) => path)
  }

  /**
   * Returns an independent copy, including unsynced state, but without faults, locks or open files.
   */
  clone(): MemoryFileSystem {
    const copy = new MemoryFileSystem({ capacityBytes: this.capacityBytes })
    const inodes = new Map<MemoryInode, MemoryInode>()
    for (const [path, directory] of this.#directories) {
      copy.#directories.set(path, directory.clone(inodes))
    }
    return copy
  }

  /**
   * Ends the process. Open files and locks are gone, and unsynced state stays visible and unsynced.
   */
  kill(): void {
    this.#generation++
    this.#isDead = false
    this.#locks.clear()
    this.#openFiles.clear()
  }

  /**
   * Simulates a power loss. It acts like `kill`, and `survival` decides which unsynced state is
   * kept.
   */
  losePower(survival: Survival): void {
    this.kill()
    const inodes = new Set<MemoryInode>()
    for (const directory of this.#directories.values()) directory.losePower(survival, inodes)
    for (const inode of inodes) inode.losePower(survival)
  }

  /** Corrupts one stored byte. */
  damage(path: string, offset: number, mask: number): void {
    this.#find(path).damage(offset, mask)
  }

  /** Deletes a file durably. */
  lose(path: string): void {
    const directory = this.#directory(dirname(path))
    directory.unlink(basename(path))
    directory.fsync()
  }

  /** Returns a copy of what reads currently return. */
  contents(path: string): Uint8Array {
    return this.#find(path).contents()
  }

  /** True if the file has no unsynced contents. Its name may still be unsynced. */
  isSynced(path: string): boolean {
    return this.#find(path).isSynced
  }

  names(path: string): string[] {
    return [...(this.#directories.get(path)?.current.keys() ?? [])].toSorted()
  }

  // FileSystem

  open(path: string, mode: 'read' | 'readWrite' | 'create'): Promise<FileHandle> {
    if (mode !== 'create') {
      return this.#perform({ kind: 'open', path }, () => {
        const inode = this.#find(path)
        return () => this.#opened({ path, inode, isWritable: mode === 'readWrite' })
      })
    }
    return this.#perform({ kind: 'create', path }, () => {
      const directory = this.#directory(dirname(path))
      if (directory.current.has(basename(path))) throw failed('file exists', path)
      const inode = new MemoryInode()
      directory.link(basename(path), inode)
      return () => this.#opened({ path, inode, isWritable: true })
    })
  }

  readDirectory(path: string): Promise<readonly string[]> {
    return this.#perform({ kind: 'readDirectory', path }, () => {
      this.#directory(path)
      return () => this.names(path)
    })
  }

  makeDirectory(path: string): Promise<void> {
    return this.#perform({ kind: 'makeDirectory', path }, () => () => {
      for (let at = path; !this.#directories.has(at); at = dirname(at)) {
        this.#directories.set(at, new MemoryDirectory())
      }
    })
  }

  rename(from: string, to: string): Promise<void> {
    return this.#perform({ kind: 'rename', path: from }, () => {
      const directory = this.#directory(dirname(from))
      const inode = this.#find(from)
      if (dirname(to) === dirname(from)) directory.rename(basename(from), basename(to))
      else {
        // Each directory needs its own fsync. Until then the file may keep both names, or neither.
        this.#directory(dirname(to)).link(basename(to), inode)
        directory.unlink(basename(from))
      }
      return () => undefined
    })
  }

  unlink(path: string): Promise<void> {
    return this.#perform({ kind: 'unlink', path }, () => {
      this.#find(path)
      this.#directory(dirname(path)).unlink(basename(path))
      return () => undefined
    })
  }

  fsyncDirectory(path: string): Promise<void> {
    return this.#perform({ kind: 'flushDirectory', path }, () => {
      const directory = this.#directory(path)
      return () => directory.fsync()
    })
  }

  lock(directory: string): Promise<DirectoryLock> {
    return this.#perform({ kind: 'lock', path: directory }, () => {
      this.#directory(directory)
      if (this.#locks.has(directory)) {
        throw new RaftbaseError('DATA_DIR_LOCKED', 'the data directory is already in use', {
          details: { directory },
        })
      }
      this.#locks.add(directory)
      const generation = this.#generation
      const release = async (): Promise<void> => {
        if (generation === this.#generation) this.#locks.delete(directory)
      }
      return () => ({ release })
    })
  }

  // For MemoryFile

  get generation(): number {
    return this.#generation
  }

  /**
   * Runs `start` immediately, with unsynced effects. After the delay, runs the function it
   * returned.
   */
  async perform<T>(
    request: { kind: OperationKind; path: string; bytes?: number; generation: number },
    start: (keptBytes: number) => () => T,
    onError?: () => void,
  ): Promise<T> {
    const { kind, path, bytes = 0, generation } = request
    if (this.#isDead || generation !== this.#generation) throw new SimulatedCrash(`${kind} ${path}`)
    this.#operationCount++
    const operation = { number: this.#operationCount, kind, path, bytes }
    const fault = this.fault?.(operation)
    if (fault?.type === 'crash') {
      const touches = isChange(operation) && kind !== 'flush' && kind !== 'flushDirectory'
      if (touches && fault.keptBytes !== 0) start(fault.keptBytes ?? bytes)
      this.#isDead = true
      throw new SimulatedCrash(`${kind} ${path}`)
    }
    if (fault?.type === 'error') {
      if (bytes > 0 && fault.keptBytes !== undefined) start(fault.keptBytes)
      onError?.()
      await this.delay?.(operation)
      const details = { operation: kind, path }
      throw new RaftbaseError(fault.code, 'injected fault', { details })
    }
    const finish = start(bytes)
    // Even without a delay nothing completes in the caller's own turn.
    await this.delay?.(operation)
    if (this.#isDead || generation !== this.#generation) throw new SimulatedCrash(`${kind} ${path}`)
    return finish()
  }

  closed(file: MemoryFile): void {
    this.#openFiles.delete(file)
  }

  /** Returns how many of `bytes` additional bytes fit on the disk. */
  spaceFor(bytes: number): number {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return bytes
    const inodes = new Set<MemoryInode>()
    for (const directory of this.#directories.values()) {
      for (const inode of directory.current.values()) inodes.add(inode)
    }
    let used = 0
    for (const inode of inodes) used += inode.size
    return Math.max(0, Math.min(bytes, this.capacityBytes - used))
  }

  #perform<T>(request: { kind: OperationKind; path: string }, start: () => () => T): Promise<T> {
    return this.perform({ ...request, generation: this.#generation }, start)
  }

  #opened(options: ConstructorParameters<typeof MemoryFile>[1]): MemoryFile {
    const file = new MemoryFile(this, options)
    this.#openFiles.add(file)
    return file
  }

  #directory(path: string): MemoryDirectory {
    const directory = this.#directories.get(path)
    if (directory === undefined) throw missing(path)
    return directory
  }

  #find(path: string): MemoryInode {
    const inode = this.#directory(dirname(path)).current.get(basename(path))
    if (inode === undefined) throw missing(path)
    return inode
  }
}

class MemoryFile implements FileHandle {
  readonly path: string
  readonly #fs: MemoryFileSystem
  readonly #inode: MemoryInode
  readonly #isWritable: boolean
  readonly #generation: number
  #isClosed = false

  constructor(
    fs: MemoryFileSystem,
    options: { path: string; inode: MemoryInode; isWritable: boolean },
  ) {
    this.path = options.path
    this.#fs = fs
    this.#inode = options.inode
    this.#isWritable = options.isWritable
    this.#generation = fs.generation
  }

  read(buffer: Uint8Array, position: number): Promise<number> {
    // The kernel may fill the buffer at any moment from now on.
    buffer.subarray(0, Math.max(0, this.#inode.size - position)).fill(0xa5)
    return this.#perform('read', () => () => this.#inode.read(buffer, position))
  }

  write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.#write('write', { buffers, position }, () => undefined)
  }

  writeAndFsync(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const end = position + buffers.reduce((sum, buffer) => sum + buffer.length, 0)
    const onSynced = (): void => this.#inode.fsyncRange(position, end)
    const onLost = (): void => this.#inode.loseRange(position, end)
    return this.#write('writeAndFlush', { buffers, position }, onSynced, onLost)
  }

  fsync(): Promise<void> {
    return this.#fs.perform(
      { kind: 'flush', path: this.path, generation: this.#generation },
      () => {
        this.#mustBeOpen()
        return this.#inode.beginFsync()
      },
      () => this.#inode.loseUnsynced(),
    )
  }

  truncate(size: number): Promise<void> {
    return this.#perform('truncate', () => {
      this.#inode.truncate(size)
      return () => undefined
    })
  }

  size(): Promise<number> {
    return this.#perform('size', () => () => this.#inode.size)
  }

  close(): Promise<void> {
    // The kernel releases the descriptor even if closing fails.
    this.#fs.closed(this)
    return this.#perform('close', () => () => {
      this.#isClosed = true
    })
  }

  #write(
    kind: 'write' | 'writeAndFlush',
    request: { buffers: readonly Uint8Array[]; position: number },
    onWritten: () => void,
    onError?: () => void,
  ): Promise<void> {
    const bytes = paddedBytesOf(request.buffers)
    const { position } = request
    return this.#fs.perform(
      { kind, path: this.path, bytes: bytes.length, generation: this.#generation },
      (keptBytes) => {
        this.#mustBeOpen()
        if (!this.#isWritable) throw failed('file is open for reading', this.path)
        const kept = within(bytes, 0, keptBytes)
        const growth = Math.max(0, position + kept.length - this.#inode.size)
        const fitting = kept.length - (growth - this.#fs.spaceFor(growth))
        this.#inode.write(within(kept, 0, Math.max(0, fitting)), position)
        if (fitting < kept.length) {
          const details = { operation: kind, path: this.path }
          throw new RaftbaseError('NO_SPACE', 'no space left on the disk', { details })
        }
        return onWritten
      },
      onError,
    )
  }

  #perform<T>(kind: OperationKind, start: () => () => T): Promise<T> {
    return this.#fs.perform({ kind, path: this.path, generation: this.#generation }, () => {
      this.#mustBeOpen()
      return start()
    })
  }

  #mustBeOpen(): void {
    if (this.#isClosed) throw failed('file is closed', this.path)
  }
}

/**
 * Creates a NOT_FOUND error without a stack. Every start looks for some files that do not exist,
 * and a stack costs more than the operation.
 */
function missing(path: string): RaftbaseError {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  const details = { path }
  const error = new RaftbaseError('NOT_FOUND', 'file or directory does not exist', { details })
  Error.stackTraceLimit = stackTraceLimit
  return error
}

function failed(message: string, path: string): RaftbaseError {
  return new RaftbaseError('DISK_FAILED', message, { details: { path } })
}
