// The progress events of a migration. The command chooses their wording and how often to print
// them.

export type Progress =
  | { readonly type: 'began'; readonly source: string; readonly target: string }
  | { readonly type: 'resumed'; readonly revision: number }
  /** The source has compacted changes that were not copied yet. */
  | { readonly type: 'compacted' }
  | { readonly type: 'copying' | 'comparing'; readonly keys: number; readonly total: number }
  /** The target is an etcd, whose revision is raised by writes. */
  | { readonly type: 'raising'; readonly writesLeft: number }
  | { readonly type: 'catchingUp'; readonly revision: number; readonly behind: number }
  | { readonly type: 'inStep'; readonly revision: number }
  | { readonly type: 'waiting'; readonly key: Uint8Array | undefined }
  | { readonly type: 'leasing'; readonly leases: number; readonly keys: number }
  /** The target cannot store deadlines, so keys get leases instead. */
  | { readonly type: 'converting'; readonly leases: number; readonly keys: number }
  | { readonly type: 'copyingUsers' | 'fenced' | 'unfenced' | 'admitting' }
  | { readonly type: 'warning'; readonly text: string }
  /** A move has failed, and could not return to the state before it. */
  | { readonly type: 'unfinished'; readonly reason: string }
  | { readonly type: 'away'; readonly side: string; readonly reason: string }
  | { readonly type: 'back'; readonly side: string }

export type Report = (progress: Progress) => void
