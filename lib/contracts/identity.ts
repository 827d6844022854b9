// Who a member and a cluster are, as functions of what both sides know beforehand: the member computes its
// own ids with them, and the operator those it expects. Pure.

import { hash } from 'node:crypto'

/** Of a cluster as its settings describe it. */
export interface InitialMember {
  readonly name: string
  readonly peerUrls: readonly string[]
}

/** 16 lower-case hex digits. Never the same for two incarnations of a name, whose disks differ. */
export function memberIdOf(token: string, name: string, incarnation: number): string {
  return digest('member', [token, name, String(incarnation)])
}

/** Of a cluster whose settings name none. */
export const DEFAULT_TOKEN = 'raftbase'

const ROLES = ['voter', 'learner'] as const

/**
 * Of a member that is added without a name, as clients of etcd do it: the 8 hex digits of `number`, which is drawn at random, and
 * 8 that follow from it, the token and the role. So the id alone tells every member that it is of this cluster, and what it is to be.
 */
export function unnamedIdOf(token: string, role: (typeof ROLES)[number], number: number): string {
  const head = number.toString(16).padStart(8, '0')
  return head + digest('unnamed member', [token, role, head]).slice(0, 8)
}

/** In which role a member was added without a name; undefined for one that was not, or not to a cluster of this token. */
export function addedAs(token: string, id: string): (typeof ROLES)[number] | undefined {
  const number = Number.parseInt(id.slice(0, 8), 16)
  return ROLES.find((role) => unnamedIdOf(token, role, number) === id)
}

/** 16 lower-case hex digits. `initialCluster` is canonical: see {@link describeInitialCluster}. */
export function clusterIdOf(token: string, initialCluster: string): string {
  return digest('cluster', [token, initialCluster])
}

/**
 * Of a cluster that is made from a snapshot: never that of the cluster the snapshot is of, whatever its token and members
 * are called, and the same for all members that are made from the same file in the same way.
 */
export function restoredClusterIdOf(options: {
  readonly token: string
  readonly initialCluster: string
  /** SHA-256 of the snapshot. */
  readonly digest: string
  /** Of the state it begins with. */
  readonly revision: number
  readonly compactRevision: number
}): string {
  const { token, initialCluster, revision, compactRevision } = options
  const state = [options.digest, String(revision), String(compactRevision)]
  return digest('restored cluster', [token, initialCluster, ...state])
}

/** Of the cluster that a survivor makes of itself, after the cluster `lostId` has lost its majority. */
export function recoveredClusterIdOf(
  lostId: string,
  recovery: { readonly requestId: string; readonly survivor: string },
): string {
  return digest('recovered cluster', [lostId, recovery.requestId, recovery.survivor])
}

/** The canonical text of an initial cluster, `n1=http://…,n2=http://…`: sorted. */
export function describeInitialCluster(members: readonly InitialMember[]): string {
  return members
    .flatMap((member) => member.peerUrls.map((url) => `${member.name}=${url}`))
    .toSorted()
    .join(',')
}

/** Length-prefixed parts, so that no two lists of parts read the same. */
function digest(kind: string, parts: readonly string[]): string {
  let text = ''
  for (const part of ['raftbase', kind, ...parts]) text += `${Buffer.byteLength(part)}:${part}`
  return hash('sha256', text, 'hex').slice(0, 16)
}
