// The requests of this process that wait for their entry to be applied. Each is answered once: done, failed (certainly
// not done) or unknown. None is applied twice: a request that was handed to the leader of a term goes to that leader again
// (which proposes it at most once in its term) or waits until an entry of a later term has been applied. Terms never fall
// along the log (§5.3), so what has not been applied by then never will be, and it may be proposed anew.

import { invariant } from '../../../../lib/assert.ts'
import type { Clock } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { UserShares } from '../../auth/user-shares.ts'
import { SerialTable } from '../serial-table.ts'
import type { CallOptions } from '../types.ts'
import type { ProposeRefusal, ProposeResult } from '../../raft/ready.ts'
import type { Term } from '../../raft/types.ts'

/** One object a request: a front end may bring its own, and this table fills in the fields. */
export interface PendingProposal<Result> {
  sequence: number
  /** The encoded replicated request; empty for one that is proposed only once. */
  data: Uint8Array
  deadlineMs: number
  /** It counts towards this user's share of the table. Whoever brings the object sets it. */
  readonly confinedUser?: string | undefined
  /** Proposed when it was made, and never again: what it means depends on that moment. */
  isOnce: boolean
  /** Its entry was applied. Must not throw. This or `failed` is called, once. */
  applied(result: Result): void
  failed(error: unknown): void
  /** The term whose leader may have proposed it; undefined while it certainly is in no log that can still commit. */
  sentTerm: Term | undefined
  /** Whether it waits to be sent (again). */
  queued: boolean
  /** Set when it leaves the table; a queue that still names it passes over it. */
  settled: boolean
}

interface ProposalLimits {
  readonly proposalsMax: number
  readonly proposalBytesMax: number
}

const NO_DATA = new Uint8Array(0)
/** A request whose entry is being applied waits this long for the next slice. */
const APPLYING_GRACE_MS = 1000

export class Proposals<Result> {
  readonly #clock: Clock
  readonly #limits: ProposalLimits
  readonly #onFailed: (() => void) | undefined
  readonly #pending = new SerialTable<PendingProposal<Result>>()
  /** Invariant: together with `#refused`, names every unsettled proposal that is `queued`. */
  #unsent: PendingProposal<Result>[] = []
  /** Refused for now: sent again at the next tick, lest they go back and forth as fast as the network can. */
  #refused: PendingProposal<Result>[] = []
  #bytes = 0
  readonly #countShares = new UserShares()
  readonly #byteShares = new UserShares()
  #sequence = 0
  /** No deadline lies before it. */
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

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  has(sequence: number): boolean {
    return this.#pending.get(sequence) !== undefined
  }

  /** The sequence that the next `add` must carry. */
  nextSequence(): number {
    return this.#sequence + 1
  }

  /**
   * Resolves with what `read` makes of the result; what it throws rejects. Rejects at once with OVERLOADED when the table is
   * full. The one promise of a request: another one around it would cost as much as encoding it.
   */
  add<Answer>(options: {
    data: Uint8Array
    timeoutMs: number
    signal?: CallOptions['signal']
    confinedUser?: string | undefined
    read: (result: Result) => Answer
  }): Promise<Answer> {
    const { data, timeoutMs, signal, confinedUser, read } = options
    return new Promise<Answer>((resolve, reject) => {
      const proposal = promised({ confinedUser, read, resolve, reject })
      this.enter(proposal, data, timeoutMs)
      signal?.addEventListener('abort', () => this.abandon(proposal), { once: true })
    })
  }

  /** As `add`, for a caller that brings the object which waits. */
  enter(proposal: PendingProposal<Result>, data: Uint8Array, timeoutMs: number): void {
    if (this.#closed !== undefined) {
      proposal.settled = true
      proposal.failed(this.#closed)
      return
    }
    const user = proposal.confinedUser
    if (!this.#hasCapacity(data.length, user)) {
      const details = { waiting: this.#pending.size, waitingBytes: this.#bytes }
      proposal.settled = true
      proposal.failed(new RaftbaseError('OVERLOADED', 'too many requests are waiting', { details }))
      return
    }
    proposal.sequence = ++this.#sequence
    proposal.data = data
    proposal.deadlineMs = this.#clock.monotonicMs() + timeoutMs
    proposal.isOnce = false
    proposal.sentTerm = undefined
    proposal.queued = true
    proposal.settled = false
    this.#pending.add(proposal.sequence, proposal)
    this.#sweepAtMs = Math.min(this.#sweepAtMs, proposal.deadlineMs)
    this.#bytes += data.length
    this.#countShares.add(user, 1)
    this.#byteShares.add(user, data.length)
    this.#unsent.push(proposal)
  }

  /**
   * Hands a request that must not be proposed a second time to `propose`, now, and waits for it as for any other; or returns
   * why it was refused. If another term begins before it is applied it fails for certain.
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
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs
    this.#sweepAtMs = Math.min(this.#sweepAtMs, deadlineMs)
    const answer = new Promise<Answer>((resolve, reject) => {
      this.#pending.add(sequence, {
        ...promised({ read, resolve, reject }),
        sequence,
        deadlineMs,
        isOnce: true,
        sentTerm: proposed.term,
      })
    })
    return { answer }
  }

  /**
   * Removes and returns proposals that may be handed to the leader of `term`, oldest first, up to `bytesMax` (at least
   * one). The caller marks what it handed over with `sent` and gives the rest back with `putBack`.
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

  /** These were handed to the leader of `term`. */
  sent(term: Term, proposals: readonly PendingProposal<Result>[]): void {
    for (const proposal of proposals) {
      proposal.sentTerm = term
      proposal.queued = false
    }
  }

  /** Puts proposals back in front of the queue: they could not be handed over, or must be once more. */
  putBack(proposals: readonly PendingProposal<Result>[]): void {
    const back = proposals.filter((proposal) => !proposal.settled)
    if (back.length === 0) return
    for (const proposal of back) proposal.queued = true
    this.#unsent = back.concat(this.#unsent)
  }

  /** The leader of `term` refused these: they wait for the next chance, or fail with `error` if it will never take them. */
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

  /** A tick has passed: what was refused for now may be sent again. */
  retryRefused(): void {
    if (this.#refused.length === 0) return
    const refused = this.#refused
    this.#refused = []
    this.putBack(refused)
  }

  /** Queues what was handed to the leader of `term` once more: the connection to it was made anew. */
  sendAgain(term: Term): void {
    const again = [...this.#pending.values()].filter(
      (proposal) => proposal.sentTerm === term && !proposal.queued && !proposal.isOnce,
    )
    this.putBack(again)
  }

  /** An entry of this process was applied: answers its request, if that still waits. */
  applied(sequence: number, result: Result): void {
    const proposal = this.#pending.get(sequence)
    if (proposal === undefined) return
    this.#settle(proposal).applied(result)
  }

  /** Its entry is being applied in slices. It does not time out while those go on. */
  applying(sequence: number): void {
    const proposal = this.#pending.get(sequence)
    if (proposal === undefined) return
    const graceEndMs = this.#clock.monotonicMs() + APPLYING_GRACE_MS
    proposal.deadlineMs = Math.max(proposal.deadlineMs, graceEndMs)
  }

  /** The first entry of `term` is being applied: what was sent in earlier terms and is not applied never will be. */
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

  /** A snapshot replaced the state: what was sent up to its term may be inside it, and nobody can tell. */
  snapshotInstalled(term: Term): void {
    for (const proposal of this.#pending.values()) {
      if (proposal.sentTerm !== undefined && proposal.sentTerm <= term) {
        this.#giveUp(proposal).failed(unknownOutcome('a snapshot replaced the state'))
      }
    }
  }

  /** Ends what is past its deadline. */
  sweep(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = Infinity
    for (const proposal of this.#pending.values()) {
      this.#sweepAtMs = Math.min(this.#sweepAtMs, proposal.deadlineMs)
      if (proposal.deadlineMs > nowMs) continue
      this.#giveUp(proposal)
      proposal.failed(
        proposal.sentTerm === undefined
          ? new RaftbaseError('TIMEOUT', 'no leader took the request before its deadline')
          : unknownOutcome('the deadline passed before the outcome was known'),
      )
    }
  }

  /** Answers everything: what waits to be sent with `error`, what was sent with OUTCOME_UNKNOWN. Later adds fail. */
  close(error: RaftbaseError): void {
    this.#closed = error
    for (const proposal of this.#pending.values()) {
      this.#giveUp(proposal)
      proposal.failed(
        proposal.sentTerm === undefined ? error : unknownOutcome('the member stopped'),
      )
    }
    this.#unsent = []
    this.#refused = []
  }

  /** The client has gone: drop the request if it was not sent, else let it run its course unwatched. */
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

  /** Takes out one that has not been applied. */
  #giveUp(proposal: PendingProposal<Result>): PendingProposal<Result> {
    this.#onFailed?.()
    return this.#settle(proposal)
  }

  #settle(proposal: PendingProposal<Result>): PendingProposal<Result> {
    invariant(!proposal.settled, 'a request is answered twice', { sequence: proposal.sequence })
    proposal.settled = true
    this.#pending.delete(proposal.sequence)
    this.#bytes -= proposal.data.length
    this.#countShares.add(proposal.confinedUser, -1)
    this.#byteShares.add(proposal.confinedUser, -proposal.data.length)
    return proposal
  }
}

/** One that answers a promise. */
function promised<Result, Answer>(options: {
  readonly confinedUser?: string | undefined
  /** Turns the result into the answer, or throws why it is none. */
  readonly read: (result: Result) => Answer
  readonly resolve: (answer: Answer) => void
  readonly reject: (error: unknown) => void
}): PendingProposal<Result> {
  const { confinedUser, read, resolve, reject } = options
  return {
    confinedUser,
    sequence: 0,
    data: NO_DATA,
    deadlineMs: 0,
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

function unknownOutcome(message: string): RaftbaseError {
  return new RaftbaseError('OUTCOME_UNKNOWN', message)
}
