// Why lives end, and which of that shows a bug.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import type { SimDisk } from './environment/disk.ts'

/** What was done to a member, and what it has shown. */
interface MemberFacts {
  readonly disk: SimDisk
  readonly diskNumber: number
  readonly isDamaged: boolean
  readonly hasChangedMemory: boolean
  readonly hasTakenPart: boolean
  readonly isLevelRecorded: boolean
}

/** Whether a life that ended so shows a bug, given what was done to its disk. */
export function isBug(member: MemberFacts, cause: unknown): boolean {
  if (cause === undefined) return false
  if (!(cause instanceof RaftbaseError)) return true
  const { disk } = member
  if (cause.code === 'STATE_DIVERGED') return !member.hasChangedMemory
  // Without a membership file the process ends where it would park.
  if (cause.code === 'MEMBER_REMOVED') return false
  // Nobody is told so who has the disk that it took part with.
  if (cause.code === 'AWAITING_REPLACEMENT') return member.hasTakenPart && !member.isDamaged
  // It was not added yet, or nobody answered; a supervisor starts it again.
  // An older program than the feature level of its cluster needs.
  if (cause.code === 'PROTOCOL_MISMATCH' && !member.isLevelRecorded) return false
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
