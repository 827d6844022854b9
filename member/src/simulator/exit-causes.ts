// Classifies the reasons for which a member's process exits, and decides which ones are bugs.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import type { SimDisk } from './environment/disk.ts'

/** The faults that a member has suffered, and what it has done so far. */
interface MemberFacts {
  readonly disk: SimDisk
  readonly diskNumber: number
  readonly isDamaged: boolean
  readonly hasChangedMemory: boolean
  readonly hasTakenPart: boolean
  readonly isLevelRecorded: boolean
}

/** True if an exit with this cause is a bug, given the faults on the member's disk. */
export function isBug(member: MemberFacts, cause: unknown): boolean {
  if (cause === undefined) return false
  if (!(cause instanceof RaftbaseError)) return true
  const { disk } = member
  if (cause.code === 'STATE_DIVERGED') return !member.hasChangedMemory
  // Without a membership file, the process exits where it would otherwise park.
  if (cause.code === 'MEMBER_REMOVED') return false
  // A member that still has the disk with which it took part must never await replacement.
  if (cause.code === 'AWAITING_REPLACEMENT') return member.hasTakenPart && !member.isDamaged
  // The member's version is older than the cluster's feature level requires.
  if (cause.code === 'PROTOCOL_MISMATCH' && !member.isLevelRecorded) return false
  // The member has not been added yet, or no peer responded. A supervisor restarts it.
  const isEarly = cause.code === 'CONFIG_INVALID' || cause.code === 'PEER_UNREACHABLE'
  if (isEarly && (!member.hasTakenPart || member.diskNumber > 1)) return false
  if (disk.injectedCount > 0) return isDamageReport(cause) && !member.isDamaged
  if (disk.wasSlow && cause.code === 'DISK_FAILED') return false
  if (disk.isFull && (cause.code === 'NO_SPACE' || cause.code === 'DISK_FAILED')) return false
  return !(member.isDamaged && isDamageReport(cause))
}

export function isDamageReport(cause: unknown): boolean {
  return (
    hasCode(cause, 'WAL_CORRUPT') ||
    hasCode(cause, 'SNAPSHOT_CORRUPT') ||
    hasCode(cause, 'METADATA_CORRUPT') ||
    hasCode(cause, 'STATE_DIVERGED')
  )
}
