// Helps the state machine to keep its records of the members.

import type { MemberId } from '../raft/types.ts'
import { isMalformed } from '../wire/reader.ts'
import { type ConfChangeContext, decodeConfChangeContext, type MemberRecord } from './request.ts'

export function decodeContext(context: Uint8Array): ConfChangeContext | undefined {
  try {
    return decodeConfChangeContext(context)
  } catch (error) {
    // As with a malformed request, all members act alike: the change takes effect, and the members
    // that it adds get blank records.
    if (isMalformed(error)) return undefined
    throw error
  }
}

export function blankRecord(id: MemberId): MemberRecord {
  return { id, name: '', peerUrls: [], clientUrls: [], apiUrls: [], version: '', level: 0 }
}

export function lowestLevel(members: ReadonlyMap<MemberId, MemberRecord>): number {
  let lowest = Number.MAX_SAFE_INTEGER
  for (const { level } of members.values()) lowest = Math.min(lowest, level)
  return lowest
}
