// An instance's copy of the keys below `partitions/NAME/`, each attached to its writer's lease:
//
//   instance/ID      an `Enrolment` as JSON, or empty once that instance has withdrawn
//   owner/COUNT/N    the ID of the owner of partition N; its create revision is the fencing token

import { type InstanceRecord, isInstanceRecord } from '../../wire/instance-record.ts'
import type { Entry } from '../entry.ts'
import type { PrefixCopy } from '../instances/follow-prefix.ts'
import { type Instance, instanceOf } from '../instances/instance-list.ts'
import { COUNT, type Share, shareOf } from './balance.ts'

export interface Enrolment {
  readonly count: number
  /** The revision at which the instance joined. It is absent until the key is rewritten. */
  readonly since?: number | undefined
  /** This copy of the instance's record spares `ownerOf` a second watch. */
  readonly instance: InstanceRecord
}

export interface Candidate {
  readonly count: number
  readonly since: number
  readonly record: InstanceRecord
  readonly instance: Instance
  readonly lease: bigint
}

export interface Ownership {
  readonly key: string
  readonly count: number
  readonly partition: number
  readonly token: number
  /** The lease identifies the owner, because an instance keeps its ID when it loses a lease. */
  readonly lease: bigint
}

export class Layout {
  readonly prefix: string
  readonly instances: string
  readonly owners: string

  constructor(name: string) {
    this.prefix = `partitions/${name}/`
    this.instances = `${this.prefix}instance/`
    this.owners = `${this.prefix}owner/`
  }

  ownerKey(count: number, partition: number | ''): string {
    return `${this.owners}${count}/${partition}`
  }
}

export class Table implements PrefixCopy {
  readonly #layout: Layout
  readonly #ownId: string
  readonly #onChange: () => void
  readonly #candidates = new Map<string, Candidate>()
  readonly #owners = new Map<string, Ownership>()
  /** Every move reaches every instance, so handling one must not take a pass over all owners. */
  readonly #ownersByLease = new Map<bigint, Set<Ownership>>()
  #byLease = new Map<bigint, Candidate>()
  /** The candidates that use `count`, oldest first. */
  #active: readonly Candidate[] = []
  readonly ownKey: string
  /** The own key as it is stored, also after a withdrawal or under a previous lease. */
  ownEntry: Entry | undefined
  /** It is 0 until the table is loaded. */
  revision = 0

  constructor(layout: Layout, ownId: string, onChange: () => void) {
    this.#layout = layout
    this.#ownId = ownId
    this.#onChange = onChange
    this.ownKey = layout.instances + ownId
  }

  /** The count that is in force is that of the oldest candidate. */
  get count(): number | undefined {
    return this.#active[0]?.count
  }

  candidateWith(lease: bigint): Candidate | undefined {
    return this.#byLease.get(lease)
  }

  ownershipOf(count: number, partition: number): Ownership | undefined {
    return this.#owners.get(this.#layout.ownerKey(count, partition))
  }

  ownedBy(lease: bigint): Ownership[] {
    return [...(this.#ownersByLease.get(lease) ?? [])]
  }

  shareOf(lease: bigint): Share {
    const rank = this.#active.findIndex((candidate) => candidate.lease === lease)
    if (rank < 0) return { quota: 0, claims: [] }
    const { count } = this.#active[rank]!
    const holdings = this.#active.map((one) => this.#ownersByLease.get(one.lease)?.size ?? 0)
    return shareOf({ count, holdings, free: () => this.#free(count) }, rank)
  }

  /** Nothing can be claimed while a partition of another count still has an owner. */
  #free(count: number): number[] {
    const isOwned = new Uint8Array(count)
    for (const owner of this.#owners.values()) {
      if (owner.count !== count) return []
      isOwned[owner.partition] = 1
    }
    const free: number[] = []
    for (let at = isOwned.indexOf(0); at >= 0; at = isOwned.indexOf(0, at + 1)) free.push(at)
    return free
  }

  clear(): void {
    this.#candidates.clear()
    this.#owners.clear()
    this.#ownersByLease.clear()
    this.ownEntry = undefined
  }

  put(entry: Entry): void {
    const { key, createRevision: token, raw } = entry
    const { instances, owners } = this.#layout
    this.delete(key)
    if (key === this.ownKey) this.ownEntry = entry
    if (key.startsWith(owners)) {
      const [count = 0, partition = 0] = key.slice(owners.length).split('/').map(Number)
      const isValid = COUNT.isValid(count) && Number.isInteger(partition) && partition >= 0
      if (!isValid || partition >= count || key !== this.#layout.ownerKey(count, partition)) return
      const ownership = { key, count, partition, token, lease: raw.lease }
      const siblings = this.#ownersByLease.get(raw.lease) ?? new Set()
      this.#owners.set(key, ownership)
      this.#ownersByLease.set(raw.lease, siblings.add(ownership))
    } else if (key.startsWith(instances) && raw.lease !== 0n) {
      const enrolment = parseEnrolment(entry)
      if (enrolment === undefined) return
      const { count, since = entry.revision, instance: record } = enrolment
      const instance = instanceOf(structuredClone(record), this.#ownId)
      this.#candidates.set(key, { count, since, record, instance, lease: raw.lease })
    }
  }

  delete(key: string): void {
    if (key === this.ownKey) this.ownEntry = undefined
    this.#candidates.delete(key)
    const ownership = this.#owners.get(key)
    if (ownership === undefined) return
    const siblings = this.#ownersByLease.get(ownership.lease)!
    this.#owners.delete(key)
    siblings.delete(ownership)
    if (siblings.size === 0) this.#ownersByLease.delete(ownership.lease)
  }

  reached(revision: number): void {
    const candidates = [...this.#candidates.values()].toSorted((a, b) => a.since - b.since)
    this.#byLease = new Map(candidates.map((candidate) => [candidate.lease, candidate]))
    this.#active = candidates.filter(({ count }) => count === candidates[0]!.count)
    this.revision = revision
    this.#onChange()
  }
}

/** Returns undefined for an instance that has withdrawn, and for a value of another program. */
function parseEnrolment(entry: Entry): Enrolment | undefined {
  let value: Partial<Enrolment> | null
  try {
    value = entry.json<Partial<Enrolment> | null>()
  } catch {
    return undefined
  }
  const isValid = COUNT.isValid(value?.count) && isInstanceRecord(value?.instance)
  return isValid ? (value as Enrolment) : undefined
}
