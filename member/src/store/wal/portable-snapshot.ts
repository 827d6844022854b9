// The snapshot file that users save. It consists of the snapshot stream (snapshot-stream.ts), zero
// padding to a multiple of 512 bytes, and a 32-byte SHA-256 of both, which is the shape that etcd's
// clients expect. The file gets its final name only when it is complete, verified and fsynced.

import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { dirname } from 'node:path'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { removeIfPresent, withFile } from './files.ts'
import type { FileSystem } from './file-system.ts'
import { BufferedWriter } from './buffered-writer.ts'
import { readAhead } from './read-ahead.ts'
import {
  type Chunks,
  SnapshotDecoder,
  type SnapshotHeader,
  snapshotStreamBytes,
} from './snapshot-stream.ts'

const BLOCK_BYTES = 512
const DIGEST_BYTES = 32
const READ_BYTES = 1024 * 1024

/** Describes a complete, undamaged file. */
export interface PortableSnapshot {
  readonly header: SnapshotHeader
  readonly bytes: number
  /** The file's trailing SHA-256 of all preceding bytes, as 64 hex digits. */
  readonly digest: string
}

/** Appends the padding and digest to a snapshot stream. The chunks are not copied. */
export async function* sealSnapshot(stream: Chunks): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256')
  let bytes = 0
  for await (const chunk of stream) {
    hash.update(chunk)
    bytes += chunk.length
    yield chunk
  }
  const padding = Buffer.alloc(paddingAfter(bytes))
  hash.update(padding)
  yield Buffer.concat([padding, hash.digest()])
}

/** Returns the size of the file for this data, excluding the digest. */
export async function bytesBeforeDigest(header: SnapshotHeader, data: Chunks): Promise<number> {
  const bytes = await snapshotStreamBytes(header, data)
  return bytes + paddingAfter(bytes)
}

function paddingAfter(bytes: number): number {
  return (BLOCK_BYTES - (bytes % BLOCK_BYTES)) % BLOCK_BYTES
}

/**
 * Accepts a file in chunks of any size, and returns each frame's data once it is verified. It
 * buffers two frames. Throws SNAPSHOT_CORRUPT (details: offset and `context`), or SNAPSHOT_REFUSED
 * for a newer format.
 */
export class PortableSnapshotDecoder {
  readonly #context: Readonly<Record<string, unknown>>
  readonly #stream: SnapshotDecoder
  readonly #hash = createHash('sha256')
  #streamBytes = 0
  /** The bytes that follow the stream: padding and digest. */
  #rest = Buffer.alloc(0)

  constructor(context: Readonly<Record<string, unknown>> = {}) {
    this.#context = context
    this.#stream = new SnapshotDecoder(context)
  }

  /** Returns verified data, which is valid until the next push or until `chunk` is overwritten. */
  push(chunk: Uint8Array): Uint8Array[] {
    const { data, rest } = this.#stream.pushUntilEnd(chunk)
    const own = chunk.subarray(0, chunk.length - rest.length)
    this.#hash.update(own)
    this.#streamBytes += own.length
    if (rest.length > 0) {
      const bytesMax = paddingAfter(this.#streamBytes) + DIGEST_BYTES
      if (this.#rest.length + rest.length > bytesMax) {
        throw this.#corrupt('snapshot has trailing bytes', this.#streamBytes + bytesMax)
      }
      this.#rest = Buffer.concat([this.#rest, rest])
    }
    return data
  }

  /** Call this at the end of the file. It throws if the file is incomplete. */
  finish(): PortableSnapshot {
    const header = this.#stream.finish()
    const paddingBytes = paddingAfter(this.#streamBytes)
    const bytes = this.#streamBytes + this.#rest.length
    if (this.#rest.length < paddingBytes + DIGEST_BYTES) {
      throw this.#corrupt('snapshot is truncated', bytes)
    }
    const padding = this.#rest.subarray(0, paddingBytes)
    const digest = this.#rest.subarray(paddingBytes)
    if (!this.#hash.update(padding).digest().equals(digest)) {
      throw this.#corrupt('snapshot digest differs', this.#streamBytes)
    }
    return { header, bytes, digest: digest.toString('hex') }
  }

  #corrupt(message: string, offset: number): RaftbaseError {
    return new RaftbaseError('SNAPSHOT_CORRUPT', message, {
      details: { ...this.#context, offset },
    })
  }
}

interface SaveOptions {
  readonly fs: FileSystem
  /**
   * Both paths are absolute and in the same directory. `temporary` must not exist yet, and is gone
   * afterwards.
   */
  readonly path: string
  readonly temporary: string
  readonly chunks: Chunks
  /** True if an existing file at `path` may be replaced. */
  readonly replaces: boolean
  /** Receives each chunk of verified data before the file is renamed. It may throw. */
  readonly onData?: (data: Uint8Array) => void | Promise<void>
  /** Called if the save failed and the temporary file could not be removed either. */
  readonly onLeftover: (error: unknown) => void
}

/**
 * Verifies a snapshot while writing it. The file is durable when this resolves.
 *
 * Rejects with the first failure: INVALID_ARGUMENT if the file exists, the decoder's errors, an
 * error from `chunks`, NO_SPACE or DISK_FAILED. The directory is then unchanged, with two
 * exceptions:
 *
 * - After DISK_FAILED with `file` in its details, the file is complete but its name is not durable.
 * - After `onLeftover`, the temporary file still exists.
 */
export async function savePortableSnapshot(options: SaveOptions): Promise<PortableSnapshot> {
  const { fs, path, temporary, chunks, onData } = options
  await refuseToReplace(options)
  const decoder = new PortableSnapshotDecoder()
  let saved: PortableSnapshot
  try {
    saved = await withFile(await fs.open(temporary, 'create'), async (file) => {
      const writer = new BufferedWriter(file)
      for await (const chunk of chunks) {
        for (const data of decoder.push(chunk)) await onData?.(data)
        await writer.add(chunk)
      }
      const whole = decoder.finish()
      await writer.finish()
      return whole
    })
    // Another process may have created the file in the meantime.
    await refuseToReplace(options)
    await fs.rename(temporary, path)
  } catch (error) {
    await removeIfPresent(fs, temporary).catch(options.onLeftover)
    throw error
  }
  await makeNameDurable(fs, path)
  return saved
}

/** Keeps the new file even on failure, because any file that it replaced is already gone. */
async function makeNameDurable(fs: FileSystem, path: string): Promise<void> {
  try {
    await fs.fsyncDirectory(dirname(path))
  } catch (cause) {
    const message = 'the file is complete, but its directory entry may not survive a power failure'
    throw new RaftbaseError('DISK_FAILED', message, { details: { file: path }, cause })
  }
}

async function refuseToReplace({ fs, path, replaces }: SaveOptions): Promise<void> {
  if (replaces) return
  try {
    await (await fs.open(path, 'read')).close()
  } catch (error) {
    if (hasCode(error, 'NOT_FOUND')) return
    throw error
  }
  throw new RaftbaseError('INVALID_ARGUMENT', 'file exists', {
    details: { file: path, reason: 'fileExists' },
  })
}

/**
 * Reads a whole file and lends each verified chunk to `onData`. The data is known to be complete
 * only when this resolves. Rejects with NOT_FOUND, DISK_FAILED, the decoder's errors (details:
 * file, offset) or an error from `onData`.
 */
export async function readPortableSnapshot(
  fs: FileSystem,
  path: string,
  onData: (data: Uint8Array) => void | Promise<void>,
): Promise<PortableSnapshot> {
  const decoder = new PortableSnapshotDecoder({ file: path })
  return withFile(await fs.open(path, 'read'), async (file) => {
    for await (const chunk of readAhead(file, READ_BYTES)) {
      for (const data of decoder.push(chunk)) await onData(data)
    }
    return decoder.finish()
  })
}
