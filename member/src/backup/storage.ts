// What backups need of the place where they lie. S3, a volume and a URL each have a file that does it. Every method rejects
// with a BackupFailure.

import type { Readable } from 'node:stream'
import { untilStalled } from '../rest-client/body.ts'
import { connectionFailure } from './failure.ts'

/** How long a server may be silent. */
export const STALL_TIMEOUT_MS = 60_000

export interface StorageContext {
  /** Aborts with the failure to report. */
  readonly signal: AbortSignal
  /** For trouble that does not decide the outcome. */
  readonly warn: (text: string) => void
}

export interface Content {
  /** Throws when the transfer breaks. */
  readonly chunks: AsyncIterable<Uint8Array>
  readonly sizeBytes: number | undefined
  /** This is set for a regular file, which also allows random access. */
  readonly path?: string | undefined
}

export interface BackupSource {
  /** As results and messages show it. */
  readonly location: string
  read(): Promise<Content>
}

/** What is stored with a backup to tell who made it. */
export interface Mark {
  readonly id: string
  readonly revision: number
  /** Where the mark lies beside the backup: it holds for these bytes only. */
  readonly sha256?: string
}

export interface Stored {
  readonly mark: Mark | undefined
  readonly sizeBytes: number
  readonly encryption: string
  /** Changes when the object is replaced. */
  readonly etag?: string | undefined
}

export interface BackupStore extends BackupSource {
  /** Undefined where the storage says that nothing has this name. */
  inspect(): Promise<Stored | undefined>
  /**
   * The backup gets its name once `chunks` has ended without an error, and only if nothing has that name (BACKUP_EXISTS).
   * What `chunks` throws is passed on. A failure removes what was written so far.
   */
  write(mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<void>
  /** Of a backup that has its name: a `write` that failed or was killed may not have flushed that. */
  makeDurable(): Promise<void>
  remove(stored: Stored): Promise<void>
  /** Removes what a killed `write` with this id has left. */
  removeLeftovers(id: string): Promise<void>
}

interface Download {
  readonly server: string
  readonly signal: AbortSignal
  readonly stallTimeoutMs?: number | undefined
}

/** The body of an answer. It is given up when `signal` aborts or the server falls silent. */
export async function* arriving(
  body: Readable,
  { server, signal, stallTimeoutMs = STALL_TIMEOUT_MS }: Download,
): AsyncGenerator<Uint8Array, void, undefined> {
  const stop = (): void => void body.destroy()
  signal.addEventListener('abort', stop)
  try {
    signal.throwIfAborted()
    yield* untilStalled(body, { stallTimeoutMs })
  } catch (error) {
    signal.throwIfAborted()
    const isCut = (error as NodeJS.ErrnoException).code === 'ECONNRESET'
    throw connectionFailure(isCut ? new Error('the download was interrupted') : error, server)
  } finally {
    signal.removeEventListener('abort', stop)
    body.destroy()
  }
}
