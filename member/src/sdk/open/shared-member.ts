// Opens the member of `openCluster`, which the workers of one machine share.

import type { EmbeddedMember } from '../embed/member.ts'
import { type MemberOptions, start } from '../embed/start-member.ts'

/**
 * A member with `join` or `initialCluster` is not shared. In a rolling reload, its new process must
 * not look ready before the member has restarted, or the next member would be stopped too early.
 */
export function openSharedMember(options: MemberOptions): Promise<EmbeddedMember> {
  const isShared = options.join === undefined && options.initialCluster === undefined
  return start(options, { isShared })
}
