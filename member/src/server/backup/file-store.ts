// Stores a backup as a file on a volume. The file is written as FILE.ID.RANDOM.part, fsynced, and
// then linked to its name, which fails if that name is taken. Its mark is FILE.mark, which is
// created before the file and removed after it, so that every backup has one.

import { createHash } from 'node:crypto'
import { open, readdir, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { parseJson } from '../../../../lib/config/json-text.ts'
import { randomId } from '../../../../lib/prng.ts'
import { readAtMost, whyUnreadable, whyUnwritable } from '../../../../lib/config/text-file.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import { notFound } from './failure.ts'
import type { BackupStore, Content, Mark, StorageContext, Stored } from './storage.ts'
import {
  discard,
  giveName,
  isMissing,
  READ_BYTES,
  statOf,
  volumeFailure,
  writeSynced,
} from './volume.ts'

const MARK_BYTES_MAX = 4096

export class FileStore implements BackupStore {
  readonly location: string
  readonly #markPath: string
  readonly #context: StorageContext
  readonly #fs = new DiskFileSystem()

  constructor(path: string, context: StorageContext) {
    this.location = path
    this.#markPath = `${path}.mark`
    this.#context = context
  }

  async read(): Promise<Content> {
    try {
      const file = await open(this.location, 'r')
      const stats = await file.stat()
      const { size } = stats
      const path = stats.isFile() ? this.location : undefined
      const stream = file.createReadStream({ highWaterMark: READ_BYTES })
      return { chunks: this.#reading(stream), sizeBytes: size === 0 ? undefined : size, path }
    } catch (error) {
      throw isMissing(error)
        ? notFound(this.location)
        : volumeFailure(error, this.location, whyUnreadable)
    }
  }

  async inspect(): Promise<Stored | undefined> {
    try {
      const found = await statOf(this.location)
      if (found === undefined) return undefined
      const mark = found.isFile() ? this.#readMark() : undefined
      return { mark, sizeBytes: found.size, encryption: 'none' }
    } catch (error) {
      throw volumeFailure(error, this.location, whyUnreadable)
    }
  }

  async write(mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const [data, note] = [this.#partPath(mark.id), this.#partPath(mark.id)]
    const directory = dirname(this.location)
    try {
      await this.#fs.makeDirectory(directory)
      const hash = createHash('sha256')
      await writeSynced(data, chunks, (chunk) => void hash.update(chunk))
      const sha256 = hash.digest('hex')
      await writeSynced(note, [Buffer.from(`${JSON.stringify({ ...mark, sha256 })}\n`)])
      await giveName(note, this.#markPath)
      await this.#fs.fsyncDirectory(directory)
      await giveName(data, this.location).catch(async (error: unknown) => {
        if (this.#readMark()?.sha256 === sha256) await discard(this.#markPath, this.#context)
        throw error
      })
      await this.#fs.fsyncDirectory(directory)
    } catch (error) {
      throw volumeFailure(error, this.location, whyUnwritable)
    } finally {
      await discard(data, this.#context)
      await discard(note, this.#context)
    }
  }

  async makeDurable(): Promise<void> {
    try {
      await this.#fs.fsyncDirectory(dirname(this.location))
    } catch (error) {
      throw volumeFailure(error, this.location, whyUnwritable)
    }
  }

  async remove(): Promise<void> {
    try {
      await rm(this.location, { force: true })
      await this.#fs.fsyncDirectory(dirname(this.location))
      await rm(this.#markPath, { force: true })
    } catch (error) {
      throw volumeFailure(error, this.location, whyUnwritable)
    }
  }

  /**
   * Removes the parts first, so that a live run with the same id cannot name its file after its
   * mark is gone.
   */
  async removeLeftovers(id: string): Promise<void> {
    const directory = dirname(this.location)
    const prefix = `${basename(this.location)}.${id}.`
    try {
      if ((await statOf(directory)) === undefined) return
      for (const name of await readdir(directory)) {
        const isPart =
          name.startsWith(prefix) && /^[0-9a-f]{16}\.part$/.test(name.slice(prefix.length))
        if (isPart) await rm(join(directory, name), { force: true })
      }
      const isAlone = (await statOf(this.location)) === undefined
      if (isAlone && this.#readMark()?.id === id) await rm(this.#markPath, { force: true })
    } catch (error) {
      throw volumeFailure(error, this.location, whyUnwritable)
    }
  }

  async *#reading(stream: AsyncIterable<Buffer>): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for await (const chunk of stream) {
        this.#context.signal.throwIfAborted()
        yield chunk
      }
    } catch (error) {
      throw volumeFailure(error, this.location, whyUnreadable)
    }
  }

  #partPath(id: string): string {
    return `${this.location}.${id}.${randomId()}.part`
  }

  /** Returns undefined if there is no mark, or if the file of that name is not one. */
  #readMark(): Mark | undefined {
    let bytes: Uint8Array | undefined
    try {
      bytes = readAtMost(this.#markPath, MARK_BYTES_MAX)
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
    const json = parseJson(new TextDecoder().decode(bytes))
    if (!json.ok) return undefined
    const { id, revision, sha256 } = (json.value ?? {}) as Readonly<Record<string, unknown>>
    const isMark =
      typeof id === 'string' && typeof revision === 'number' && typeof sha256 === 'string'
    return isMark ? { id, revision, sha256 } : undefined
  }
}
