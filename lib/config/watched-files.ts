// Polls files that are replaced while the process runs, such as certificates and settings. Watching
// a file would miss the symlink swap of a mounted Secret or ConfigMap, and an editor's rename. The
// caller validates the content.

// `promises` is loaded when it is first used, and most members watch no file.
import { type BigIntStats, constants, promises } from 'node:fs'
import type { Clock, TimerHandle, Timers } from '../clock.ts'

const WATCH_PERIOD_MS = 1000

/**
 * The coarsest timestamp resolution. A file that was written this recently may change again without
 * a new timestamp.
 */
const STAMP_MS = 2000
/** The number of attempts per poll to read all files without one of them changing meanwhile. */
const ATTEMPTS_MAX = 3

/**
 * The error for anything but a regular file. A pipe yields its bytes only once, and may block its
 * reader forever.
 */
export const NOT_A_FILE = 'not a file'

/**
 * A file's bytes, or why it could not be read: a code such as `ENOENT` or `EFBIG`, or NOT_A_FILE.
 */
export type FileContent =
  | { readonly bytes: Buffer; readonly error?: undefined }
  | { readonly error: string; readonly bytes?: undefined }

/** Maps each path to its content. */
export type FileContents = ReadonlyMap<string, FileContent>

interface WatchedFilesOptions {
  readonly paths: readonly string[]
  /** A larger file is not read (`EFBIG`). */
  readonly bytesMax: number
  readonly clock: Clock
  readonly timers: Timers
  readonly periodMs?: number
  /** Called with all files when any of them changes, but not for the first read. Must not throw. */
  readonly onChange: (contents: FileContents) => void
}

export class WatchedFiles {
  readonly #options: WatchedFilesOptions
  #contents: FileContents = new Map()
  /**
   * The files' metadata when they were read, or undefined if the next poll must read them again.
   */
  #stamp: string | undefined
  #timer: TimerHandle | undefined
  #isPolling = false
  #isStopped = false

  constructor(options: WatchedFilesOptions) {
    this.#options = options
  }

  /** The contents as they were last read. */
  get contents(): FileContents {
    return this.#contents
  }

  /** Reads the files, and then polls them until `stop`. It never rejects. */
  async start(): Promise<FileContents> {
    await this.#read()
    if (this.#isStopped) return this.#contents
    const { timers, periodMs = WATCH_PERIOD_MS } = this.#options
    this.#timer = timers.every(periodMs, () => {
      // A hung volume then blocks one poll, instead of another one every second.
      if (!this.#isPolling) void this.poll()
    })
    return this.#contents
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Polls now. If a file has changed, `onChange` is called before this resolves. */
  async poll(): Promise<void> {
    this.#isPolling = true
    try {
      const stamp = await this.#stampNow()
      if (stamp.text === this.#stamp) return
      const isChanged = await this.#read()
      if (isChanged && !this.#isStopped) this.#options.onChange(this.#contents)
    } finally {
      this.#isPolling = false
    }
  }

  /** Returns whether anything differs from what was read before. */
  async #read(): Promise<boolean> {
    const { paths, bytesMax } = this.#options
    let contents = new Map<string, FileContent>()
    let before = await this.#stampNow()
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      contents = new Map()
      for (const path of paths) contents.set(path, await readFileContent(path, bytesMax))
      const after = await this.#stampNow()
      if (after.text === before.text) break
      before = after
    }
    // Files that changed during the read, or just before it, are read again at the next poll.
    const isSettled = this.#options.clock.wallMs() - before.newestMs > STAMP_MS
    this.#stamp = isSettled ? before.text : undefined
    const isChanged = paths.some((path) => !isSame(contents.get(path), this.#contents.get(path)))
    this.#contents = contents
    return isChanged
  }

  async #stampNow(): Promise<{ readonly text: string; readonly newestMs: number }> {
    const stamps: string[] = []
    let newestMs = 0
    for (const path of this.#options.paths) {
      try {
        const found: BigIntStats = await promises.stat(path, { bigint: true })
        const { dev, ino, size, mtimeNs, ctimeNs } = found
        stamps.push([dev, ino, size, mtimeNs, ctimeNs].join(':'))
        newestMs = Math.max(newestMs, Number(found.mtimeMs), Number(found.ctimeMs))
      } catch (error) {
        stamps.push(codeOf(error))
      }
    }
    return { text: stamps.join(' '), newestMs }
  }
}

/** Never rejects and never reads more than `bytesMax`. */
export async function readFileContent(path: string, bytesMax: number): Promise<FileContent> {
  try {
    // Without O_NONBLOCK, a pipe without a writer would block a pool thread, and with it the
    // process's exit.
    const file = await promises.open(path, constants.O_RDONLY | constants.O_NONBLOCK)
    try {
      const found = await file.stat()
      if (!found.isFile()) return { error: found.isDirectory() ? 'EISDIR' : NOT_A_FILE }
      if (found.size > bytesMax) return { error: 'EFBIG' }
      const bytes = await file.readFile()
      return bytes.length > bytesMax ? { error: 'EFBIG' } : { bytes }
    } finally {
      await file.close()
    }
  } catch (error) {
    return { error: codeOf(error) }
  }
}

function isSame(a: FileContent | undefined, b: FileContent | undefined): boolean {
  if (a?.bytes !== undefined && b?.bytes !== undefined) return a.bytes.equals(b.bytes)
  return a?.error === b?.error && (a?.bytes === undefined) === (b?.bytes === undefined)
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? 'unknown'
}
