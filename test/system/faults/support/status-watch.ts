// Polls the status of every member continuously.
//
// - MONO: the term, commit index and revision never decrease while a process lives, and neither
//   does the epoch of its configuration file. Across a restart, the term never falls below that of
//   the fsynced log, because a status may report a term that has not reached the disk yet. The
//   other two do not fall once the member reports ready, because the commit index is persisted
//   lazily.
// - ELEC: the number of leaders.

import {
  type AcknowledgedChange,
  CheckFailure,
} from '../../../../member/src/simulator/checkers/checker.ts'
import { OneClusterRecord } from '../../../../member/src/simulator/checkers/one-cluster.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { pollJson } from '../../../support/poll.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'

const EVERY_MS = IS_NIGHTLY ? 25 : 75

export interface ConfigFileSeen {
  readonly epoch?: number
  readonly problem?: string
}

/**
 * The status of a member that has read its log. Before that it has no positions, and before it
 * knows its identity it has no ID.
 */
export interface MemberStatus {
  readonly clusterId?: string
  readonly memberId: string
  readonly configFile?: ConfigFileSeen
  readonly incarnation?: number
  readonly membershipEpoch: number
  readonly members: readonly {
    readonly id: string
    readonly role: string
    readonly peerUrls: readonly string[]
  }[]
  readonly name: string
  readonly role: string
  /** Like the positions, the term is absent while the log is being read. */
  readonly term: number
  readonly leader?: string
  readonly committed: number
  readonly applied: number
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastLogTerm: number
  readonly persistedIndex: number
  readonly revision: number
  readonly compactRevision: number
  readonly snapshotIndex: number
  readonly ready: boolean
  readonly residentBytes: number
  readonly peers: readonly { readonly name: string; readonly connected: boolean }[]
}

export function statusOf(member: MemberProcess): Promise<MemberStatus | undefined> {
  return pollJson(`${member.api}/v1/status`)
}

interface Seen {
  pid: number | undefined
  term: number
  committed: number
  revision: number
}

/** Records values that decreased, and reports about the cluster that contradict each other. */
export class StatusRecord {
  readonly violations: string[] = []
  /**
   * Keyed by name and ID, because a disk that replaces a lost one starts from zero under a new ID.
   */
  readonly #seen = new Map<string, Seen>()
  /**
   * The highest term that each process has reported, and the highest that was on each member's
   * disk.
   */
  readonly #terms = new Map<string, number>()
  readonly #epochs = new Map<string, number>()
  readonly #leaders = new Map<number, string>()
  readonly #oneCluster = new OneClusterRecord()

  /** The leader that any member has named for each term. */
  get leaders(): ReadonlyMap<number, string> {
    return this.#leaders
  }

  get term(): number {
    return Math.max(0, ...[...this.#seen.values()].map(({ term }) => term))
  }

  acknowledge(change: AcknowledgedChange): void {
    this.#oneCluster.acknowledge(change)
  }

  /** Checks that every acknowledged change is in the single history of the membership. */
  finish(): void {
    this.#check(() => this.#oneCluster.finish())
  }

  add(name: string, pid: number | undefined, status: MemberStatus): void {
    this.#addConfigFile(`${name} ${pid}`, status)
    const { term, committed, revision, leader, ready, memberId } = status
    // The member has not read its log yet, so it reports no position.
    if (term === undefined) return
    if (leader !== undefined) this.#addLeader(term, leader)
    this.#addMembership(name, status)
    const key = `${name} ${memberId}`
    this.#addTerm(name, pid, status)
    const seen = this.#seen.get(key)
    if (seen === undefined) {
      this.#seen.set(key, { pid, term, committed, revision })
      return
    }
    const isSameProcess = seen.pid === pid
    if (isSameProcess || ready) {
      if (committed < seen.committed)
        this.violations.push(`${name}: committed ${seen.committed} -> ${committed}`)
      if (revision < seen.revision)
        this.violations.push(`${name}: revision ${seen.revision} -> ${revision}`)
      seen.pid = pid
    }
    seen.term = Math.max(seen.term, term)
    seen.committed = Math.max(seen.committed, committed)
    seen.revision = Math.max(seen.revision, revision)
  }

  #addTerm(name: string, pid: number | undefined, status: MemberStatus): void {
    const { memberId, term, lastLogTerm, lastIndex, persistedIndex } = status
    const [disk, life] = [`${name} ${memberId}`, `${name} ${memberId} ${pid}`]
    const flushed = this.#terms.get(disk) ?? 0
    const least = Math.max(flushed, this.#terms.get(life) ?? 0)
    if (term < least) this.violations.push(`${name}: term ${least} -> ${term}`)
    this.#terms.set(life, Math.max(least, term))
    if (persistedIndex >= lastIndex) this.#terms.set(disk, Math.max(flushed, lastLogTerm))
  }

  #addConfigFile(life: string, { configFile }: MemberStatus): void {
    const epoch = configFile?.epoch
    if (epoch === undefined) return
    const known = this.#epochs.get(life) ?? 0
    if (epoch < known) this.violations.push(`${life}: epoch of its file ${known} -> ${epoch}`)
    this.#epochs.set(life, Math.max(known, epoch))
  }

  /**
   * Guarantee 6: the member's view of its cluster agrees with everything that any member has
   * reported.
   */
  #addMembership(name: string, status: MemberStatus): void {
    const { clusterId, memberId, incarnation, membershipEpoch: epoch } = status
    if (clusterId === undefined || incarnation === undefined || status.members.length === 0) return
    const members = status.members.map(({ id, role }) => `${id} ${role}`)
    this.#check(() =>
      this.#oneCluster.saw({ name, clusterId, memberId, incarnation, epoch, members }),
    )
  }

  #check(judge: () => void): void {
    try {
      judge()
    } catch (error) {
      if (!(error instanceof CheckFailure)) throw error
      if (!this.violations.includes(error.message)) this.violations.push(error.message)
    }
  }

  #addLeader(term: number, leader: string): void {
    const other = this.#leaders.get(term)
    if (other !== undefined && other !== leader)
      this.violations.push(`term ${term} has two leaders: ${other}, ${leader}`)
    this.#leaders.set(term, leader)
  }
}

export class StatusWatch {
  readonly #record = new StatusRecord()
  readonly #loops: Promise<void>[]
  #stopped = false

  constructor(members: readonly MemberProcess[]) {
    this.#loops = members.map((member) => this.#watch(member))
  }

  get violations(): readonly string[] {
    return this.#record.violations
  }

  get leaders(): ReadonlyMap<number, string> {
    return this.#record.leaders
  }

  /** Returns the number of later terms that had a leader. */
  changesAfter(term: number): number {
    return [...this.leaders.keys()].filter((other) => other > term).length
  }

  get term(): number {
    return this.#record.term
  }

  /** Records that a membership change was acknowledged. */
  acknowledge(change: AcknowledgedChange): void {
    this.#record.acknowledge(change)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#loops)
    this.#record.finish()
  }

  async #watch(member: MemberProcess): Promise<void> {
    while (!this.#stopped) {
      const pid = member.child?.pid
      const status = pid === undefined ? undefined : await statusOf(member)
      if (status !== undefined && pid === member.child?.pid)
        this.#record.add(member.name, pid, status)
      await new Promise((resolve) => setTimeout(resolve, EVERY_MS))
    }
  }
}
