// Takes a backup. A member's snapshot is verified as it streams to the storage. A second run with
// the same id finds the existing backup and reports it, so a Job whose pod was lost can simply run
// again.

import type { BackupFacts, BackupTaken } from '../../../../lib/contracts/backup-result.ts'
import { systemClock } from '../../../../lib/clock.ts'
import type { ClusterAccess } from '../../client/rest-client/cluster-client.ts'
import { type Offer, withSnapshot } from './cluster-source.ts'
import { BackupFailure, exists, failureOf, isFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import { BackupChecker, checkBackup } from './reading.ts'
import type { BackupStore, StorageContext, Stored } from './storage.ts'
import { makeScratch, rehearseRestore } from './rehearsal.ts'

export interface TakeOptions extends StorageContext {
  readonly store: BackupStore
  readonly access: ClusterAccess
  readonly id: string
  /**
   * The directory into which the backup is restored to verify it. Undefined skips the verification.
   */
  readonly verifyDirectory: string | undefined
  readonly progress: Progress
}

type Kept = Omit<BackupTaken, 'result' | 'verified' | 'durationMs'>

export async function takeBackup(options: TakeOptions): Promise<BackupTaken> {
  const { store, verifyDirectory } = options
  const startMs = systemClock.monotonicMs()
  const elapsedMs = (): number => Math.round(systemClock.monotonicMs() - startMs)
  await using scratch =
    verifyDirectory === undefined ? undefined : await makeScratch(verifyDirectory)
  const kept = await keep(options)
  const stored = { result: 'taken', ...kept, verified: false, durationMs: elapsedMs() } as const
  if (scratch === undefined) return stored
  try {
    const found = await rehearseRestore({ ...options, source: store, stored, scratch })
    return { ...stored, ...found, verified: true, durationMs: elapsedMs() }
  } catch (cause) {
    const { code, message, remedy } = failureOf(cause)
    if (!isFailure(cause, 'BACKUP_DAMAGED', 'CHECKSUM_MISMATCH', 'BACKUP_NOT_FOUND')) {
      throw new BackupFailure(code, message, { remedy, cause, stored })
    }
    const distrust = 'do not rely on this backup: check the storage, and take another one'
    throw new BackupFailure('VERIFY_FAILED', message, { remedy: distrust, cause, stored })
  }
}

async function keep(options: TakeOptions): Promise<Kept> {
  const { store, id, warn } = options
  const before = await store.inspect()
  if (before !== undefined) return reuse(options, before)
  await store.removeLeftovers(id)
  try {
    return await withSnapshot(options, (offer) => upload(options, offer))
  } catch (error) {
    if (!isFailure(error, 'BACKUP_EXISTS', 'STORAGE_FAILED')) throw error
    // The last response may have been lost, or a second run with this id was faster.
    const after = await store.inspect().catch((second: unknown) => warn(failureOf(second).message))
    if (after?.mark?.id !== id) throw error
    return reuse(options, after)
  }
}

async function upload({ store, id, progress }: TakeOptions, offer: Offer): Promise<Kept> {
  const { member, serverVersion, revision } = offer
  const checker = new BackupChecker(store.location)
  let facts: BackupFacts | undefined
  // This throws at the end of an incomplete snapshot, which keeps it from getting its name.
  async function* checked(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of offer.chunks) {
      checker.push(chunk)
      progress.add(chunk.length)
      yield chunk
    }
    facts = checker.finish().facts
  }
  progress.begin('uploading')
  await store.write({ id, revision }, checked())
  const stored = await store.inspect()
  if (facts === undefined || stored?.mark?.id !== id || stored.sizeBytes !== facts.sizeBytes) {
    const detail = `the storage accepted ${store.location}, but does not report the expected size and backup id for it`
    throw new BackupFailure('STORAGE_FAILED', detail, { remedy: 'check the storage' })
  }
  return { ...facts, revision, encryption: stored.encryption, reused: false, member, serverVersion }
}

async function reuse({ store, id, progress }: TakeOptions, stored: Stored): Promise<Kept> {
  const { mark, encryption } = stored
  if (mark?.id !== id) throw exists(store.location)
  const facts = await checkBackup({
    source: store,
    sha256: mark.sha256,
    progress,
    phase: 'verifying',
  })
  await store.makeDurable()
  await store.removeLeftovers(id)
  return { ...facts, revision: mark.revision, encryption, reused: true }
}
