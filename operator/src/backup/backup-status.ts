// Builds the status of a RaftBackup at each transition, and the messages for what its Jobs report.

import type { BackupTaken } from '../../../lib/contracts/backup-result.ts'
import { defined } from '../../../lib/defined.ts'
import type { RaftBackup, BackupStatus } from '../api/backup.ts'
import type { BackupPhase } from '../api/crd-types.gen.ts'
import { isSameJson } from '../api/canonical.ts'
import { bytesText } from '../api/quantity.ts'
import type { JobFacts } from './job-facts.ts'
import type { Destination } from './jobs.ts'
import { type Action, type BackupEvent, conditionSince, timeText } from './model.ts'

const MESSAGE_LENGTH_MAX = 2000

export interface BackupResult {
  readonly verdict: string
  readonly message: string
}

type Change = BackupStatus & BackupResult & { readonly phase: BackupPhase }

/**
 * Returns the action that merges `change` into the status and emits `events`, or none if the status
 * would not change.
 */
export function changing(
  backup: RaftBackup,
  change: Change,
  { nowMs, events = [] }: { readonly nowMs: number; readonly events?: readonly BackupEvent[] },
): readonly Action[] {
  const { phase, verdict: reason } = change
  const message = change.message.slice(0, MESSAGE_LENGTH_MAX)
  const before = backup.status.conditions
  const condition = (type: string, holds: boolean) =>
    conditionSince({ type, status: holds ? 'True' : 'False', reason, message }, before, nowMs)
  const conditions = [
    condition('Complete', phase === 'Completed'),
    condition('Failed', phase === 'Failed'),
  ]
  const status = { ...backup.status, ...change, message, conditions }
  if (isSameJson(status, backup.status)) return []
  return [{ type: 'writeBackup', of: backup, status, events }]
}

export function completing(
  backup: RaftBackup,
  taken: BackupTaken,
  { nowMs, endMs }: { readonly nowMs: number; readonly endMs: number },
): readonly Action[] {
  const facts = { ...factsOf(taken), ...timesOf(backup, endMs) }
  const message = `revision ${taken.revision}, ${facts.size}, is stored at ${backup.status.url}`
  const events: BackupEvent[] = [{ type: 'Normal', reason: 'BackupCompleted', message }]
  if (taken.verified) {
    const note = 'the stored file was read back and restored'
    events.push({ type: 'Normal', reason: 'BackupVerified', message: note })
  }
  const verdict = taken.verified ? 'Verified' : 'Unverified'
  return changing(backup, { ...facts, phase: 'Completed', verdict, message }, { nowMs, events })
}

/** `stored` describes a file that was left behind and must not be trusted. */
export function failing(
  backup: RaftBackup,
  { stored, ...failure }: BackupResult & { readonly stored?: BackupTaken | undefined },
  nowMs: number,
): readonly Action[] {
  const facts = stored === undefined ? {} : { ...factsOf(stored), verified: false }
  const message = `${failure.verdict}: ${failure.message}`
  return changing(
    backup,
    { ...facts, ...timesOf(backup, nowMs), ...failure, phase: 'Failed' },
    { nowMs, events: [{ type: 'Warning', reason: 'BackupFailed', message }] },
  )
}

/** Explains why the newest pod of a Job failed. */
export function failureOf({
  name,
  ending,
}: JobFacts): BackupResult & { readonly stored?: BackupTaken } {
  if (ending === undefined) {
    const message = `Job ${name} failed and has left no pod that says why: see its events`
    return { verdict: 'JobFailed', message }
  }
  if (ending.message?.result === 'failed') {
    const { code, detail, cure, stored } = ending.message
    const verdict = stored === undefined ? camelCase(code) : 'VerifyFailed'
    return defined({ verdict, message: `${detail.replace(/\.$/, '')}: ${inFields(cure)}`, stored })
  }
  if (ending.isOutOfMemory) {
    const remedy = 'raise spec.resources.limits.memory, or set spec.verify to false'
    return { verdict: 'OOMKilled', message: `Job ${name} ran out of memory: ${remedy}` }
  }
  const note = ending.text === '' ? '' : `: ${ending.text.slice(-500)}`
  return { verdict: 'JobFailed', message: `Job ${name} exited with code ${ending.exitCode}${note}` }
}

/** The command's remedy names flags, but users of the operator set fields. */
function inFields(remedy: string): string {
  return remedy
    .replace('(-storage-cacert)', '(s3.caSecretRef)')
    .replace('(-s3-region)', '(s3.region)')
}

/** Returns undefined for a backup that never started. */
export function destinationOf({ status }: RaftBackup): Destination | undefined {
  const { location, object, runner } = status
  if (location === undefined || object === undefined || runner === undefined) return undefined
  return { location, object, runner }
}

function factsOf(taken: BackupTaken) {
  const { sizeBytes, sha256, revision, raftIndex, clusterId, member, serverVersion } = taken
  return defined({
    sizeBytes,
    size: bytesText(sizeBytes),
    sha256,
    revision,
    raftIndex,
    clusterId,
    member,
    serverVersion,
    encryption: taken.encryption === 'none' ? 'None' : taken.encryption,
    verified: taken.verified,
  })
}

function timesOf({ status }: RaftBackup, endMs: number): BackupStatus {
  const completionTime = timeText(endMs)
  if (status.startTime === undefined) return { completionTime }
  return { completionTime, duration: durationText(endMs - Date.parse(status.startTime)) }
}

/** Returns text such as `1h2m`, `1m12s` or `3s`. */
function durationText(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000))
  const minutes = Math.floor(seconds / 60)
  if (minutes >= 60) return `${Math.floor(minutes / 60)}h${minutes % 60}m`
  return minutes === 0 ? `${seconds}s` : `${minutes}m${seconds % 60}s`
}

/** `STORAGE_FULL` is `StorageFull`. */
function camelCase(code: string): string {
  return code
    .toLowerCase()
    .replaceAll(/(?:^|_)([a-z])/g, (_all, first: string) => first.toUpperCase())
}
