// The archiver's own timeline: it writes, merges and removes files, and knows which ones exist.

import type { Clock } from '../../../lib/clock.ts'
import { isFailure } from '../backup/failure.ts'
import {
  type ArchiveFile,
  type FileFacts,
  isBase,
  isLog,
  type LogFile,
  nameOf,
  type Timeline,
  timelineOf,
  timelinesOf,
} from './catalog.ts'
import { type Archive, type Batch, encodeBatch } from './log-file.ts'
import type { ArchivePolicy } from './policy.ts'
import type { ArchiveStore, Chunks } from './ports.ts'
import { STEP_BACK_MS } from './restore-plan.ts'
import { seal } from './sealed-file.ts'

const MERGED_BYTES = 16 * 1024 * 1024
/** A batch of this size is worth a file of its own. */
const SMALL_BYTES_MAX = 2 * 1024 * 1024

export interface WriterOptions extends Archive {
  readonly policy: ArchivePolicy
  readonly clock: Clock
}

interface SmallFile {
  readonly file: LogFile
  readonly content: Uint8Array
}

export class TimelineWriter {
  readonly name: string
  /** This is set when a file was found damaged, and cleared by the next base. */
  isSuspect = false
  readonly #options: WriterOptions
  readonly #files: Map<string, ArchiveFile>
  #timeline: Timeline | undefined
  /** Consecutive files that are not merged yet. */
  #small: SmallFile[] = []
  /** One group at most waits to be merged. If merging is slower than that, files stay small. */
  #mergeable: readonly SmallFile[] = []
  readonly #superseded: { readonly atMs: number; readonly files: readonly LogFile[] }[] = []
  /** This is false while the storage refuses to delete, when merging would only add files. */
  #canRemove = true
  #lastTimeMs: number

  constructor(options: WriterOptions, { name, files }: Pick<Timeline, 'name' | 'files'>) {
    this.#options = options
    this.name = name
    this.#lastTimeMs = files.findLast(isLog)?.timeMs ?? 0
    this.#files = new Map(files.map((file) => [file.name, file]))
  }

  get timeline(): Timeline {
    this.#timeline ??= timelineOf(this.name, [...this.#files.values()])
    return this.#timeline
  }

  async append(kind: 'log' | 'gap', batch: Batch): Promise<void> {
    const { index, revision, timeMs } = batch.end
    const content = encodeBatch(batch)
    const facts = { kind, after: index - batch.entries.length, index, revision, timeMs }
    const file = { ...(await this.write(facts, [content])), ...facts }
    // The names must keep showing where the time stepped back.
    const hasSteppedBack = timeMs < this.#lastTimeMs - STEP_BACK_MS
    this.#lastTimeMs = timeMs
    if (kind === 'log' && !hasSteppedBack && content.length < SMALL_BYTES_MAX) {
      this.#small.push({ file, content })
      const bytes = this.#small.reduce((sum, small) => sum + small.content.length, 0)
      if (bytes < MERGED_BYTES && this.#small.length < this.#options.policy.mergedFiles) return
    }
    if (this.#small.length > 1) this.#mergeable = this.#small
    this.#small = []
  }

  async write(facts: FileFacts, content: Chunks): Promise<ArchiveFile> {
    const { store, keys } = this.#options
    const name = nameOf(this.name, facts)
    const sizeBytes = await store.write(name, seal(content, { name, keys })).catch((error) => {
      // The answer to an earlier attempt was lost. The next listing has the size.
      if (isFailure(error, 'BACKUP_EXISTS')) return 0
      throw error
    })
    const file = { ...facts, name, sizeBytes }
    this.#files.set(name, file)
    this.#timeline = undefined
    return file
  }

  async maybeMerge(): Promise<void> {
    const group = this.#mergeable
    this.#mergeable = []
    if (group.length === 0 || !this.#canRemove) return
    const files = group.map(({ file }) => file)
    await this.write(
      { ...files.at(-1)!, kind: 'merged', after: files[0]!.after },
      group.map(({ content }) => content),
    )
    this.#superseded.push({ atMs: this.#options.clock.monotonicMs(), files })
  }

  async removeSuperseded(): Promise<void> {
    const { clock, policy } = this.#options
    while (clock.monotonicMs() - (this.#superseded[0]?.atMs ?? Infinity) >= policy.cleanupMs) {
      this.#canRemove = false
      await this.remove(this.#superseded[0]!.files)
      this.#canRemove = true
      this.#superseded.shift()
    }
  }

  async remove(files: readonly ArchiveFile[]): Promise<void> {
    await removeFiles(this.#options.store, files)
    for (const { name } of files) this.#files.delete(name)
    this.#timeline = undefined
  }

  /** Notices what others have added or deleted. It must not run beside `remove`. */
  async relist(): Promise<void> {
    const before = [...this.#files.keys()]
    const [listed] = timelinesOf(await this.#options.store.list(`${this.name}/`))
    for (const name of before) this.#files.delete(name)
    for (const file of listed?.files ?? []) this.#files.set(file.name, file)
    this.#timeline = undefined
  }
}

/** Bases go first, so that an interruption leaves no base whose log has holes. */
export async function removeFiles(
  store: ArchiveStore,
  files: readonly ArchiveFile[],
): Promise<void> {
  for (const { name } of files.filter(isBase)) await store.remove([name])
  await store.remove(files.filter(isLog).map(({ name }) => name))
}
