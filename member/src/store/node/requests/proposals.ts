// The requests of this process that wait for their entry to be applied. Each completes once: as
// applied, as failed (definitely not applied), or with an unknown outcome.
//
// No request is applied twice. A request that was sent to the leader of a term is either resent to
// that leader, which proposes it at most once in its term, or waits until an entry of a later term
// has been applied. Terms never decrease along the log (§5.3), so a request that has not been
// applied by then never will be, and may be proposed again.

import { invariant } from '../../../../../lib/assert.ts'
import type { Clock } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { UserShares } from '../../../net/budget/user-shares.ts'
import { SerialTable } from '../../../../../lib/serial-table.ts'
import type { CallOptions } from '../types.ts'
import type { ProposeRefusal, ProposeResult } from '../../raft/ready.ts'
import type { Term } from '../../../wire/raft-types.ts'

/** One object per request. A front end may supply its own, and `Proposals` fills in the fields. */
export interface PendingProposal<Result> {
  sequence: number
  /** The encoded replicated request. It is empty for a request that is proposed only once. */
  data: Uint8Array
  timeoutAtMs: number
  /** The request counts towards this user's share of the table. The object's creator sets it. */
  readonly confinedUser?: string | undefined
  /**
   * True if the request is proposed at its creation and never again, because its meaning depends on
   * that moment.
   */
  isOnce: boolean
  /**
   * Called when the entry has been applied. Must not throw. Either this or `failed` is called,
   * once.
   */
  applied(result: Result): void
  failed(error: unknown): void
  /**
   * The term whose leader may have proposed the request. It is undefined while the request is
   * definitely in no log that can still commit.
   */
  sentTerm: Term | undefined
  /** True while the request waits to be sent or resent. */
  queued: boolean
  /** Set when the request leaves the table. A queue that still refers to it skips it. */
  settled: boolean
}

interface ProposalLimits {
  readonly proposalsMax: number
  readonly proposalBytesMax: number
}

/**
 * How a request relates to a full quota. One that `makesSpace` is neither held nor limited by the
 * size of the table, and its proposer has at most one.
 */
export type SpaceUse = 'needsSpace' | 'makesSpace' | undefined

const NO_DATA = new Uint8Array(0)
/** A request whose entry is being applied waits this long for the next slice. */
const APPLYING_GRACE_MS = 1000

export class Proposals<Result> {
  readonly #clock: Clock
  readonly #limits: ProposalLimits
  readonly #onFailed: (() => void) | undefined
  readonly #pending = new SerialTable<PendingProposal<Result>>()
  /** Invariant: this, `#refused` and `#held` hold every unsettled proposal that is `queued`. */
  #unsent: PendingProposal<Result>[] = []
  /**
   * Temporarily refused proposals. They are resent at the next tick, so that they do not bounce at
   * the speed of the network.
   */
  #refused: PendingProposal<Result>[] = []
  /** While writes wait for a compaction, new proposals go here, each with whether it needs space. */
  #held: Map<PendingProposal<Result>, boolean> | undefined
  #bytes = 0
  readonly #countShares = new UserShares()
  readonly #byteShares = new UserShares()
  #sequence = 0
  /** No deadline is earlier than this time. */
  #sweepAtMs = Infinity
  #closed: RaftbaseError | undefined

  constructor(options: { clock: Clock; limits: ProposalLimits; onFailed?: () => void }) {
    this.#onFailed = options.onFailed
    this.#clock = options.clock
    this.#limits = options.limits
  }

  get count(): number {
    return this.#pending.size
  }

  get pendingBytes(): number {
    return this.#bytes
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  get isHolding(): boolean {
    return this.#held !== undefined
  }

  /** Keeps new proposals from being sent until `release`. They keep their order and deadlines. */
  hold(): void {
    this.#held ??= new Map()
  }

  /** Queues the held proposals. With `error`, those that need space fail instead. */
  release(error: unknown): void {
    const held = this.#held ?? []
    this.#held = undefined
    for (const [proposal, needsSpace] of held) {
      if (proposal.settled) continue
      if (error !== undefined && needsSpace) this.#giveUp(proposal).failed(error)
      else this.#unsent.push(proposal)
    }
  }

  has(sequence: number): boolean {
    return this.#pending.get(sequence) !== undefined
  }

  /** The sequence that the next `add` must carry. */
  nextSequence(): number {
    return this.#sequence + 1
  }

  /**
   * Resolves with what `read` returns for the result, and rejects with what it throws. Rejects at
   * once with OVERLOADED if the table is full. This is a request's only promise, because a second
   * one would cost as much as encoding the request.
   */
  add<Answer>(options: {
    data: Uint8Array
    timeoutMs: number
    signal?: CallOptions['signal']
    confinedUser?: string | undefined
    spaceUse?: SpaceUse
    read: (result: Result) => Answer
  }): Promise<Answer> {
    const { data, timeoutMs, signal, confinedUser, read } = options
    return new Promise<Answer>((resolve, reject) => {
      const proposal = promised({ confinedUser, read, resolve, reject })
      this.enter(proposal, data, timeoutMs, options.spaceUse)
      signal?.addEventListener('abort', () => this.abandon(proposal), { once: true })
    })
  }

  /** Works like `add`, for a caller that supplies the pending object. */
  enter(
    proposal: PendingProposal<Result>,
    data: Uint8Array,
    timeoutMs: number,
    spaceUse?: SpaceUse,
  ): void {
    if (this.#closed !== undefined) {
      proposal.settled = true
      proposal.failed(this.#closed)
      return
    }
    const user = proposal.confinedUser
    if (spaceUse !== 'makesSpace' && !this.#hasCapacity(data.length, user)) {
      const details = { waiting: this.#pending.size, waitingBytes: this.#bytes }
      proposal.settled = true
      proposal.failed(new RaftbaseError('OVERLOADED', 'too many requests are waiting', { details }))
      return
    }
    proposal.sequence = ++this.#sequence
    proposal.data = data
    proposal.timeoutAtMs = this.#clock.monotonicMs() + timeoutMs
    proposal.isOnce = false
    proposal.sentTerm = undefined
    proposal.queued = true
    proposal.settled = false
    this.#pending.add(proposal.sequence, proposal)
    this.#sweepAtMs = Math.min(this.#sweepAtMs, proposal.timeoutAtMs)
    this.#bytes += data.length
    this.#countShares.add(user, 1)
    this.#byteShares.add(user, data.length)
    if (this.#held === undefined || spaceUse === 'makesSpace') this.#unsent.push(proposal)
    else this.#held.set(proposal, spaceUse === 'needsSpace')
  }

  /**
   * Calls `propose` now for a request that must not be proposed twice, and waits for it like any
   * other, or returns why it was refused. If another term begins before the request is applied, it
   * definitely fails.
   */
  addOnce<Answer>(
    options: { timeoutMs: number; read: (result: Result) => Answer },
    propose: (sequence: number) => ProposeResult,
  ): { readonly answer: Promise<Answer> } | { readonly refused: ProposeRefusal } {
    const { timeoutMs, read } = options
    if (this.#closed !== undefined) return { answer: Promise.reject(this.#closed) }
    const sequence = ++this.#sequence
    const proposed = propose(sequence)
    if (!proposed.accepted) return { refused: proposed.reason }
    const timeoutAtMs = this.#clock.monotonicMs() + timeoutMs
    this.#sweepAtMs = Math.min(this.#sweepAtMs, timeoutAtMs)
    const answer = new Promise<Answer>((resolve, reject) => {
      this.#pending.add(sequence, {
        ...promised({ read, resolve, reject }),
        sequence,
        timeoutAtMs,
        isOnce: true,
        sentTerm: proposed.term,
      })
    })
    return { answer }
  }

  /**
   * Removes and returns the proposals that may be sent to the leader of `term`, oldest first, up to
   * `bytesMax` but at least one. The caller marks the ones that it sent with `sent`, and returns
   * the rest with `putBack`.
   */
  takeUnsent(term: Term, bytesMax: number): PendingProposal<Result>[] {
    const taken: PendingProposal<Result>[] = []
    const kept: PendingProposal<Result>[] = []
    let bytes = 0
    let next = 0
    for (; next < this.#unsent.length; next++) {
      const proposal = this.#unsent[next]!
      if (proposal.settled) continue
      if (proposal.sentTerm !== undefined && proposal.sentTerm !== term) {
        kept.push(proposal)
        continue
      }
      if (taken.length > 0 && bytes + proposal.data.length > bytesMax) break
      bytes += proposal.data.length
      taken.push(proposal)
    }
    const rest = next === this.#unsent.length ? [] : this.#unsent.slice(next)
    this.#unsent = kept.length === 0 ? rest : kept.concat(rest)
    return taken
  }

  /** Records that these proposals were sent to the leader of `term`. */
  sent(term: Term, proposals: readonly PendingProposal<Result>[]): void {
    for (const proposal of proposals) {
      proposal.sentTerm = term
      proposal.queued = false
    }
  }

  /**
   * Puts proposals back at the front of the queue, because they could not be sent or must be
   * resent.
   */
  putBack(proposals: readonly PendingProposal<Result>[]): void {
    const back = proposals.filter((proposal) => !proposal.settled)
    if (back.length === 0) return
    for (const proposal of back) proposal.queued = true
    this.#unsent = back.concat(this.#unsent)
  }

  /**
   * Records that the leader of `term` refused these proposals. They fail with `error` if there is
   * one, and are retried otherwise.
   */
  refused(term: Term, sequences: readonly number[], error: RaftbaseError | undefined): void {
    const back: PendingProposal<Result>[] = []
    for (const sequence of sequences) {
      const proposal = this.#pending.get(sequence)
      if (proposal === undefined || proposal.sentTerm !== term || proposal.queued) continue
      if (error === undefined) back.push(proposal)
      else this.#giveUp(proposal).failed(error)
    }
    for (const proposal of back) proposal.queued = true
    this.#refused.push(...back)
  }

  /** Called at each tick to queue the temporarily refused proposals again. */
  retryRefused(): void {
    if (this.#refused.length === 0) return
    const refused = this.#refused
    this.#refused = []
    this.putBack(refused)
  }

  /** Queues the proposals that were sent to the leader of `term` again, after a reconnection. */
  sendAgain(term: Term): void {
    const again = [...this.#pending.values()].filter(
      (proposal) => proposal.sentTerm === term && !proposal.queued && !proposal.isOnce,
    )
    this.putBack(again)
  }

  /** Completes the request of an applied entry of this process, if the request still waits. */
  applied(sequence: number, result: Result): void {
    const proposal = this.#pending.get(sequence)
    if (proposal === undefined) return
    this.#settle(proposal).applied(result)
  }

  /** Extends a request's deadline while its entry is being applied in slices. */
  applying(sequence: number): void {
    const proposal = this.#pending.get(sequence)
    if (proposal === undefined) return
    const graceEndMs = this.#clock.monotonicMs() + APPLYING_GRACE_MS
    proposal.timeoutAtMs = Math.max(proposal.timeoutAtMs, graceEndMs)
  }

  /**
   * Called before the first entry of `term` is applied. Requests from earlier terms that have not
   * been applied by now never will be.
   */
  termApplied(term: Term): void {
    const lost: PendingProposal<Result>[] = []
    for (const proposal of this.#pending.values()) {
      if (proposal.sentTerm === undefined || proposal.sentTerm >= term) continue
      if (proposal.isOnce) {
        const error = new RaftbaseError('NO_LEADER', 'leadership moved before it was committed')
        this.#giveUp(proposal).failed(error)
        continue
      }
      proposal.sentTerm = undefined
      if (!proposal.queued) lost.push(proposal)
    }
    this.putBack(lost)
  }

  /**
   * Called when a snapshot has replaced the state. Requests that were sent up to its term may be
   * part of it, so their outcome is unknown.
   */
  snapshotInstalled(term: Term): void {
    for (const proposal of this.#pending.values()) {
      if (proposal.sentTerm !== undefined && proposal.sentTerm <= term) {
        this.#giveUp(proposal).failed(unknownOutcome('a snapshot replaced the state'))
      }
    }
  }

  /** Fails the requests that are past their deadline. */
  sweep(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = Infinity
    for (const proposal of this.#pending.values()) {
      this.#sweepAtMs = Math.min(this.#sweepAtMs, proposal.timeoutAtMs)
      if (proposal.timeoutAtMs > nowMs) continue
      const whyUnsent =
        this.#held?.has(proposal) === true
          ? 'the request waited for a compaction until its deadline'
          : 'no leader took the request before its deadline'
      this.#giveUp(proposal)
      proposal.failed(
        proposal.sentTerm === undefined
          ? new RaftbaseError('TIMEOUT', whyUnsent)
          : unknownOutcome('the deadline passed before the outcome was known'),
      )
    }
  }

  /** Works like `failAll`, and fails later requests too. */
  close(error: RaftbaseError): void {
    this.#closed = error
    this.failAll(error, 'the member stopped')
  }

  /** Fails every request: unsent ones with `error`, and sent ones with OUTCOME_UNKNOWN. */
  failAll(error: RaftbaseError, whyUnknown = error.message): void {
    // A request that fails frees its admission slot, so another one may enter meanwhile.
    while (this.#pending.size > 0) {
      for (const proposal of this.#pending.values()) {
        this.#giveUp(proposal)
        proposal.failed(
          proposal.sentTerm === undefined ? error : unknownOutcome(whyUnknown, error.details),
        )
      }
    }
    this.#unsent = []
    this.#refused = []
  }

  /** Drops the request of a client that has gone, unless it was already sent. */
  abandon(proposal: PendingProposal<Result>): void {
    if (proposal.settled || proposal.sentTerm !== undefined) return
    this.#giveUp(proposal).failed(new RaftbaseError('TIMEOUT', 'the client went away'))
  }

  #hasCapacity(bytes: number, user: string | undefined): boolean {
    const freeCount = this.#limits.proposalsMax - this.#pending.size
    const freeBytes = this.#limits.proposalBytesMax - this.#bytes
    if (freeCount <= 0 || bytes > freeBytes) return false
    return (
      this.#countShares.allows(user, 1, freeCount) &&
      this.#byteShares.allows(user, bytes, freeBytes)
    )
  }

  /** Removes a proposal that has not been applied. */
  #giveUp(proposal: PendingProposal<Result>): PendingProposal<Result> {
    this.#onFailed?.()
    return this.#settle(proposal)
  }

  #settle(proposal: PendingProposal<Result>): PendingProposal<Result> {
    invariant(!proposal.settled, 'a request is answered twice', { sequence: proposal.sequence })
    proposal.settled = true
    this.#pending.delete(proposal.sequence)
    this.#held?.delete(proposal)
    this.#bytes -= proposal.data.length
    this.#countShares.add(proposal.confinedUser, -1)
    this.#byteShares.add(proposal.confinedUser, -proposal.data.length)
    return proposal
  }
}

/** Returns a pending proposal that settles a promise. */
function promised<Result, Answer>(options: {
  readonly confinedUser?: string | undefined
  /** Turns the result into the promise's value, or throws the error to reject with. */
  readonly read: (result: Result) => Answer
  readonly resolve: (answer: Answer) => void
  readonly reject: (error: unknown) => void
}): PendingProposal<Result> {
  const { confinedUser, read, resolve, reject } = options
  return {
    confinedUser,
    sequence: 0,
    data: NO_DATA,
    timeoutAtMs: 0,
    isOnce: false,
    applied(result) {
      let answer: Answer
      try {
        answer = read(result)
      } catch (error) {
        reject(error)
        return
      }
      resolve(answer)
    },
    failed: reject,
    sentTerm: undefined,
    queued: false,
    settled: false,
  }
}

function unknownOutcome(message: string, details: RaftbaseError['details'] = {}): RaftbaseError {
  return new RaftbaseError('OUTCOME_UNKNOWN', message, { details })
}
