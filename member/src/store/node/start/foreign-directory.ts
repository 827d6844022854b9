// Decides whose a data directory is when the settings differ from what it has recorded. A member
// must never start on another member's data, but a list of members goes stale and addresses change.
// This module does no I/O.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import { splitInitialCluster } from '../../../../../lib/contracts/membership-file.ts'
import type { Identity } from '../identity.ts'

export type IdentityField = 'name' | 'token' | 'initialCluster' | 'clusterId'

export const RESTORED_ALONE = 'the snapshot was restored for a cluster of one'

/** True if the stored initial cluster has one member and the configured one has several. */
export function isAloneAmongPeers(stored: string, configured: string): boolean {
  return memberCountOf(stored) === 1 && memberCountOf(configured) > 1
}

function memberCountOf(initialCluster: string): number {
  return new Set(splitInitialCluster(initialCluster).map(({ name }) => name)).size
}

export function differencesOf(
  stored: Identity,
  configured: Identity,
  fields: readonly IdentityField[],
): string[] {
  return fields
    .filter((field) => stored[field] !== configured[field])
    .map((field) => `${field}: ${stored[field]} there, ${configured[field]} here`)
}

/**
 * Returns DATA_DIR_FOREIGN with every field that differs, in the user's terms, or undefined if none
 * does.
 */
export function foreignDirectory(options: {
  readonly stored: Identity
  readonly configured: Identity
  readonly path: string
  readonly isNewCluster: boolean
  /** True if the directory holds a restored snapshot on which no member has started yet. */
  readonly isRestored?: boolean
}): RaftbaseError | undefined {
  const { stored, configured, path, isNewCluster, isRestored = false } = options
  if (isRestored && isAloneAmongPeers(stored.initialCluster, configured.initialCluster)) {
    const message = `${RESTORED_ALONE}, but -initial-cluster lists several members: restore each of them into an empty directory with the settings that it starts with; or start only this member, without -initial-cluster, and add the others with "raftbase member add"`
    const details = {
      directory: path,
      differences: differencesOf(stored, configured, ['initialCluster']),
    }
    return new RaftbaseError('DATA_DIR_FOREIGN', message, { details })
  }
  // A member that joined has not recorded the initial members.
  const fields: readonly IdentityField[] =
    isNewCluster && stored.initialCluster !== ''
      ? ['name', 'token', 'initialCluster']
      : ['name', 'token']
  const differences = differencesOf(stored, configured, fields)
  if (differences.length === 0) return undefined
  const message = `data directory belongs to another ${foreignOwnerKind(differences)}: ${remedyOf(stored, configured, { isRestored })}`
  const details = { directory: path, differences }
  return new RaftbaseError('DATA_DIR_FOREIGN', message, { details })
}

/**
 * A different name means another member and not another cluster, because the default list of
 * members changes with the name.
 */
export function foreignOwnerKind(differences: readonly string[]): 'member' | 'cluster' {
  const differs = (field: IdentityField): boolean =>
    differences.some((one) => one.startsWith(`${field}:`))
  return differs('name') && !differs('token') && !differs('clusterId') ? 'member' : 'cluster'
}

/**
 * Returns the remedy for the first field that differs. Correcting it may correct the others too.
 */
function remedyOf(
  stored: Identity,
  configured: Identity,
  { isRestored }: { isRestored: boolean },
): string {
  if (stored.name !== configured.name) {
    return `it belongs to ${stored.name}: start it with -name ${stored.name}, or give ${configured.name} a -data-dir of its own`
  }
  if (stored.token !== configured.token) {
    return `start it with -initial-cluster-token ${stored.token}, or give this member a -data-dir of its own`
  }
  if (isRestored) {
    return `the snapshot was restored with -initial-cluster ${stored.initialCluster}: start it with that list, or restore every member into an empty directory with the new one`
  }
  // The stored membership would make each of the listed members a cluster of its own.
  if (isAloneAmongPeers(stored.initialCluster, configured.initialCluster)) {
    return `${stored.name} founded it alone, and clusters never merge: start only this member, without -initial-cluster, and add the missing members with "raftbase member add"`
  }
  return 'if it is the right one, start it with -initial-cluster-state existing to use the stored membership'
}

/**
 * True if the data definitely belongs to this member, although -initial-cluster differs from the
 * initial members. Either some member still has its original URL, so the list is that of the
 * current members, or both lists name only this member, which has moved.
 */
export function isOwnData(stored: Identity, configured: Identity): boolean {
  if (stored.name !== configured.name || stored.token !== configured.token) return false
  const before = splitInitialCluster(stored.initialCluster)
  const today = splitInitialCluster(configured.initialCluster)
  const isAlone = [...before, ...today].every(({ name }) => name === configured.name)
  return (
    isAlone || today.some((one) => before.some((o) => o.name === one.name && o.url === one.url))
  )
}
