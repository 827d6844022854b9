// Checks guarantee 6: clusters never split or merge. Every member belongs to the same cluster, and
// all agree on one history of the membership. An ID denotes one member on one disk and is never
// reused. No member accepts messages from a peer that it knows to be removed. OneClusterRecord
// checks what members report about themselves, either in a simulation or in the status of real
// processes (test/system/faults).

import type { StateMachine } from '../../store/apply/state-machine.ts'
import type { PeerMessage } from '../../wire/raft-message.ts'
import type { SimMember } from '../member.ts'
import { type AcknowledgedChange, CheckFailure, type Checker, type View } from './checker.ts'

/** One member's report about its cluster. */
export interface CachedStatus {
  /** The observer's name for the member, which covers all successive processes on one disk. */
  readonly name: string
  readonly clusterId: string
  readonly memberId: string
  readonly incarnation: number
  /** The position of the last membership change that the member knows. */
  readonly epoch: number
  /** The members after that change, each as `ID role`. */
  readonly members: readonly string[]
}

const NAME = 'one cluster'
/** Connections to a removed member close one or two event loop turns after the entry is applied. */
const GRACE_MS = 50

export class OneClusterRecord {
  #clusterId: string | undefined
  readonly #identities = new Map<string, string>()
  readonly #memberships = new Map<number, { readonly text: string; readonly name: string }>()
  /** For each ID, the first and last epoch that had it, and the first later epoch that did not. */
  readonly #spans = new Map<string, { first: number; last: number; gone: number }>()
  readonly #acknowledged: AcknowledgedChange[] = []

  get membershipCount(): number {
    return this.#memberships.size
  }

  saw({ name, clusterId, memberId, incarnation, epoch, members }: CachedStatus): void {
    this.#clusterId ??= clusterId
    if (clusterId !== this.#clusterId) {
      fail(`${name} is in cluster ${clusterId}, others are in ${this.#clusterId}`)
    }
    const identity = `${name} incarnation ${incarnation}`
    const known = this.#identities.get(memberId)
    this.#identities.set(memberId, identity)
    if (known !== undefined && known !== identity) {
      fail(`${memberId} is ${known}, and ${identity}`)
    }
    this.#sawMembership({ name, epoch, members })
  }

  acknowledge(change: AcknowledgedChange): void {
    this.#acknowledged.push(change)
  }

  /** Checks that every acknowledged change is part of the membership history. */
  finish(): void {
    for (const { epoch, what, holds } of this.#acknowledged) {
      const membership = this.#memberships.get(epoch)
      if (membership === undefined) continue
      const { text } = membership
      if (!holds(text.split(', ')))
        fail(`acknowledged at epoch ${epoch}, not so: ${what} (${text})`)
    }
  }

  #sawMembership({ name, epoch, members }: Pick<CachedStatus, 'name' | 'epoch' | 'members'>): void {
    const text = members.toSorted().join(', ')
    const known = this.#memberships.get(epoch)
    if (known !== undefined) {
      if (known.text === text) return
      fail(`at epoch ${epoch} ${name} has ${text}; ${known.name} has ${known.text}`)
    }
    this.#memberships.set(epoch, { text, name })
    const present = new Set(members.map((member) => member.split(' ')[0]!))
    for (const id of present) {
      const span = this.#spans.get(id)
      if (span === undefined) this.#spans.set(id, { first: epoch, last: epoch, gone: Infinity })
      else if (epoch < span.first) span.first = epoch
      else if (epoch > span.last) span.last = epoch
    }
    for (const [id, span] of this.#spans) {
      if (!present.has(id) && epoch > span.first && epoch < span.gone) span.gone = epoch
      if (span.last > span.gone) {
        fail(`${id} is a member again at epoch ${span.last}, removed at ${span.gone}`)
      }
    }
  }
}

function fail(what: string): never {
  throw new CheckFailure(NAME, what)
}

export class OneCluster implements Checker {
  readonly name = NAME
  readonly #record = new OneClusterRecord()
  /** The process and epoch at which each member was last checked. */
  readonly #seen = new Map<SimMember, { readonly startCount: number; readonly epoch: number }>()
  /**
   * The time at which a process first received a message from a peer that it knew to be removed.
   */
  readonly #knownSinceMs = new Map<string, number>()
  /** The number of the disk that each member had when it became a voter. */
  readonly #disks = new Map<string, number>()
  readonly #senders = new Set<string>()

  /** A former or current voter has made promises that a blank disk does not hold. */
  onMessage({ from }: PeerMessage, { members }: View): void {
    const known = this.#disks.get(from)
    const sender = members.find(({ id }) => id === from)
    const isFirst = !this.#senders.has(from)
    this.#senders.add(from)
    if (known === undefined || sender === undefined || known === sender.diskNumber) return
    // An initial member that lost its disk before its first message has promised nothing.
    if (isFirst) this.#disks.set(from, sender.diskNumber)
    else fail(`${sender.name} takes part with a blank disk, though it had a vote with another`)
  }

  onEvent(member: SimMember, { members: all }: View): void {
    const { stateMachine, identity } = member.member!
    const { membershipEpoch: epoch, confState } = stateMachine
    // A member that waits to be added has no membership yet.
    if (confState.voters.length === 0) return
    const seen = this.#seen.get(member)
    if (seen?.startCount === member.startCount && seen.epoch === epoch) return
    this.#seen.set(member, { startCount: member.startCount, epoch })
    const { clusterId, memberId, incarnation } = identity
    const members = membersOf(stateMachine)
    for (const id of [...confState.voters, ...confState.votersOutgoing]) {
      const disk = all.find((other) => other.id === id)?.diskNumber
      if (disk !== undefined && !this.#disks.has(id)) this.#disks.set(id, disk)
    }
    this.#record.saw({ name: member.name, clusterId, memberId, incarnation, epoch, members })
  }

  /**
   * Records the leader's response to a membership change. `holds` tests for the requested change.
   */
  onMembership(change: AcknowledgedChange): void {
    this.#record.acknowledge(change)
  }

  onReceived(from: SimMember, by: SimMember, { nowMs }: View): void {
    const known = by.member
    if (known === undefined) return
    if (known.identity.clusterId !== from.identity.clusterId) {
      fail(`${by.name} listens to ${from.name}, which is of another cluster`)
    }
    if (!known.stateMachine.removed.has(from.id)) return
    const key = `${by.name} ${by.startCount} ${from.id}`
    const sinceMs = this.#knownSinceMs.get(key) ?? nowMs
    this.#knownSinceMs.set(key, sinceMs)
    if (nowMs - sinceMs <= GRACE_MS) return
    fail(`${by.name} listens to ${from.name}, which it knows to be removed`)
  }

  finish(): void {
    this.#record.finish()
  }
}

/** Returns each member as `ID role`, the format of a CachedStatus. */
export function membersOf({ members, confState }: StateMachine): readonly string[] {
  const { voters, votersOutgoing, learners } = confState
  return [...members.keys()].map((id) => {
    const roles = [
      voters.includes(id) ? 'voter' : '',
      votersOutgoing.includes(id) ? 'leaving' : '',
      learners.includes(id) ? 'learner' : '',
    ]
    return `${id} ${roles.filter((role) => role !== '').join('+')}`
  })
}
