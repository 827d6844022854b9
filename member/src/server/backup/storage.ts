// The interfaces of a backup's storage. S3, volumes and URLs each have their own implementation.
// Every method rejects with a BackupFailure.

import type { Readable } from 'node:stream'
import { untilStalled } from '../../client/rest-client/body.ts'
import { connectionFailure } from './failure.ts'

/** How long a server may be silent. */
export const STALL_TIMEOUT_MS = 60_000

export interface StorageContext {
  /** Aborts with the failure to report. */
  readonly signal: AbortSignal
  /** Reports a problem that does not affect the outcome. */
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
  /** The location as results and messages show it. */
  readonly location: string
  read(): Promise<Content>
}

/** The metadata that is stored with a backup and identifies the run that made it. */
export interface Mark {
  readonly id: string
  readonly revision: number
  /** This is set if the mark is a separate file. The mark is then valid only for these bytes. */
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
  /** Returns undefined if the storage reports that nothing has this name. */
  inspect(): Promise<Stored | undefined>
  /**
   * The backup gets its name once `chunks` has ended without an error, and only if nothing has that
   * name (BACKUP_EXISTS). What `chunks` throws is passed on. A failure removes what was written so
   * far.
   */
  write(mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<void>
  /**
   * Makes an existing backup's name durable. A `write` that failed or was killed may not have
   * fsynced it.
   */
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

/** Yields the body of a response. The download ends when `signal` aborts or the server stalls. */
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
