// Handles the membership changes that etcd clients may send to any voter. That member validates a
// change by etcd's rules (change-rules.ts) and sends it to the leader (membership-coordinator.ts),
// together with the epoch in which it was validated.
//
// Invariant: a change is made in that epoch or not at all. It can therefore be sent again, even to
// the next leader, and is still made at most once.

import { type Clock, pause } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { addedAs, unnamedIdOf } from '../../../../../lib/contracts/identity.ts'
import type { Prng } from '../../../../../lib/prng.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import type {
  MemberChangeRequest,
  MemberChangeResponse,
  Transport,
} from '../../transport/transport.ts'
import { type Principal, ROOT } from '../auth-node.ts'
import type { CallOptions } from '../types.ts'
import {
  MembershipCoordinator,
  type MembershipCoordinatorOptions,
} from './membership-coordinator.ts'
import {
  type ChangeRefusal,
  type ClusterRequest,
  validateChange,
  type EtcdMemberView,
  etcdMemberViews,
} from './change-rules.ts'

type ChangeResult = MemberChangeResponse['verdict']
type Change = Pick<MemberChangeRequest, 'action' | 'id' | 'peerUrls'>

export type ChangeOutcome =
  /**
   * `id` is the member that was added or changed. The change has been applied locally, unless it
   * removes this member.
   */
  { readonly id: MemberId; readonly refusal?: undefined } | { readonly refusal: ChangeRefusal }

/** Members below this feature level support neither MemberAsk nor members without a name. */
const CHANGES_LEVEL = 1
/** The interval at which a pending change polls the condition that it waits for. */
const POLL_MS = 10
/** The delay before a change that the leader could not make is validated and sent again. */
const PAUSE_MS = 50

export interface ClusterChangesOptions extends MembershipCoordinatorOptions {
  readonly origin: string
  readonly clientUrls: readonly string[]
  readonly transport: Transport
  readonly clock: Clock
  readonly prng: Prng
  /** True if a peer has reported this member's removal. The local log may never get that entry. */
  readonly isRemoved: () => boolean
  /** Resolves once the state has every write that was acknowledged before the call. */
  readonly confirm: (call: CallOptions) => Promise<void>
}

/** The state of one client request across all its attempts. */
interface PendingChange {
  readonly request: ClusterRequest
  readonly caller: Principal | undefined
  readonly change: Change
  readonly deadlineMs: number
  /** The epoch in which a leader may have made the change, or may still make it. */
  uncertainEpoch: number | undefined
}

export class ClusterChanges {
  readonly #options: ClusterChangesOptions
  readonly #coordinator: MembershipCoordinator
  /** The leader's results by request number. A value is undefined until the response arrives. */
  readonly #results = new Map<number, ChangeResult | undefined>()
  readonly #wasAddedAsVoter: boolean
  #number = 0

  constructor(options: ClusterChangesOptions) {
    this.#options = options
    this.#coordinator = new MembershipCoordinator(options)
    const { token, memberId } = options.member.identity
    this.#wasAddedAsVoter = addedAs(token, memberId) === 'voter'
  }

  /** True if clients see this member as a learner. */
  get isLearner(): boolean {
    const { stateMachine, identity } = this.#options.member
    const { voters, learners } = stateMachine.confState
    // A member that joins knows no voters until its first snapshot has come.
    return voters.length === 0 || (!this.#wasAddedAsVoter && learners.includes(identity.memberId))
  }

  /** Returns the members as clients see them, sorted by ID. */
  members(): readonly EtcdMemberView[] {
    const { stateMachine, identity } = this.#options.member
    return etcdMemberViews(stateMachine, identity.token)
  }

  /** Like `members`, but this member has evidently started, even before the log records that. */
  listedMembers(): readonly EtcdMemberView[] {
    const { member, clientUrls } = this.#options
    const { memberId, name } = member.identity
    return this.members().map((one) =>
      one.id === memberId && !one.hasStarted ? { ...one, name, clientUrls, hasStarted: true } : one,
    )
  }

  /** Called when the leader or the membership may have changed. */
  wake(): void {
    this.#coordinator.wake()
  }

  onMessage(from: MemberId, message: MemberChangeRequest | MemberChangeResponse): void {
    const { origin, number } = message
    if (message.type === 'MemberAsk') {
      void this.#coordinator.handle(message).then((result) => {
        // If the response cannot be sent, the peer repeats its request.
        return this.#options.transport.sendToNode(from, {
          type: 'MemberTold',
          origin,
          number,
          verdict: result,
        })
      })
    } else if (origin === this.#options.origin) this.#recordResult(number, message.verdict)
  }

  /**
   * Rejects with OUTCOME_UNKNOWN if the change may have been made or may still be. After any other
   * error or a refusal, it is never made.
   */
  async change(
    request: ClusterRequest,
    { timeoutMs, caller }: CallOptions,
  ): Promise<ChangeOutcome> {
    const { settings, clock } = this.#options
    if (settings.changes.isManaged) return { refusal: 'managed' }
    // Without a majority no read can be confirmed, so the client gets the reason at once.
    if (!this.#reachesMajority() && this.#validate(request) === 'unhealthy') {
      return { refusal: 'unhealthy' }
    }
    const deadlineMs = clock.monotonicMs() + timeoutMs
    const change = this.#changeOf(request)
    const pending: PendingChange = {
      request,
      caller,
      change,
      deadlineMs,
      uncertainEpoch: undefined,
    }
    try {
      for (;;) {
        const outcome = await this.#attempt(pending)
        if (outcome === 'done') return { id: change.id }
        if (outcome === 'again') await pause(this.#options.timers, PAUSE_MS)
        else if (pending.uncertainEpoch === undefined) return { refusal: outcome }
        else throw unknownOutcome()
      }
    } catch (cause) {
      if (pending.uncertainEpoch === undefined || !(cause instanceof RaftbaseError)) throw cause
      throw unknownOutcome(cause)
    }
  }

  async #attempt(pending: PendingChange): Promise<ChangeRefusal | 'done' | 'again'> {
    const { member } = this.#options
    const { request, change } = pending
    const isMade = (): boolean => pending.uncertainEpoch !== undefined && this.#isApplied(change)
    await this.#catchUp(pending, isMade)
    if (isMade()) return 'done'
    // The front end authorized the caller against a state that may have been stale.
    member.access.mustHave(pending.caller, ROOT)
    const { leader, stateMachine } = member
    const epoch = stateMachine.membershipEpoch
    if (pending.uncertainEpoch !== undefined && pending.uncertainEpoch !== epoch) {
      // An update or a promotion leaves no trace once a later change has undone it.
      if (change.action === 'update' || change.action === 'promote') throw unknownOutcome()
      pending.uncertainEpoch = undefined
    }
    const refusal = pending.uncertainEpoch === undefined ? this.#validate(request) : undefined
    if (refusal !== undefined) return refusal
    if (change.action === 'add' && stateMachine.level < CHANGES_LEVEL) return 'needsLevel'
    if (leader === undefined) return 'again'
    if (leader !== member.identity.memberId) {
      const record = stateMachine.members.get(leader)
      if (record === undefined || record.version === '') return 'again'
      if (record.level < CHANGES_LEVEL) return 'needsLevel'
    }
    return this.#sendToLeader(pending, { leader, epoch })
  }

  async #sendToLeader(
    pending: PendingChange,
    { leader, epoch }: { readonly leader: MemberId; readonly epoch: number },
  ): Promise<ChangeRefusal | 'done' | 'again'> {
    const { member, origin, transport, clock, settings } = this.#options
    const { change, uncertainEpoch } = pending
    const number = ++this.#number
    const message: MemberChangeRequest = { type: 'MemberAsk', origin, number, epoch, ...change }
    if (leader === member.identity.memberId) {
      void this.#coordinator.handle(message).then((result) => this.#recordResult(number, result))
    } else if (!transport.sendToNode(leader, message)) return 'again'
    pending.uncertainEpoch = epoch
    this.#results.set(number, undefined)
    const lostAtMs = clock.monotonicMs() + 2 * settings.raft.electionTicks * settings.tickMs
    const isLost = (): boolean => member.leader !== leader || clock.monotonicMs() > lostAtMs
    const hasResult = (): boolean => this.#results.get(number) !== undefined
    let result: ChangeResult
    try {
      await this.#waitUntil(pending, () => hasResult() || isLost() || this.#isApplied(change))
      result = this.#results.get(number) ?? 'unknown'
    } finally {
      this.#results.delete(number)
    }
    if (this.#isApplied(change)) return 'done'
    if (result === 'unknown') return 'again'
    if (result === 'done') {
      const isOverwritten = (): boolean =>
        change.action === 'update' && member.stateMachine.membershipEpoch > epoch
      await this.#waitUntil(pending, () => this.#isApplied(change) || isOverwritten())
    } else pending.uncertainEpoch = uncertainEpoch
    return result
  }

  #recordResult(number: number, result: ChangeResult): void {
    if (this.#results.has(number)) this.#results.set(number, result)
  }

  #validate(request: ClusterRequest): ChangeRefusal | undefined {
    return validateChange(request, {
      members: this.members(),
      settings: this.#options.settings.changes,
      connectedMs: (id) => this.#connectedMs(id),
    })
  }

  #connectedMs(id: MemberId): number | undefined {
    const { member, transport, clock } = this.#options
    if (id === member.identity.memberId) return Number.POSITIVE_INFINITY
    const { connected, upSinceMs = Number.NEGATIVE_INFINITY } = transport.peerStatus(id)
    return connected ? clock.monotonicMs() - upSinceMs : undefined
  }

  #reachesMajority(): boolean {
    const { voters } = this.#options.member.stateMachine.confState
    return 2 * voters.filter((id) => this.#connectedMs(id) !== undefined).length > voters.length
  }

  #changeOf(request: ClusterRequest): Change {
    if (request.action !== 'add') return { peerUrls: [], ...request }
    const { member, prng } = this.#options
    const { members, removed } = member.stateMachine
    const role = request.isLearner ? 'learner' : 'voter'
    for (;;) {
      const id = unnamedIdOf(member.identity.token, role, prng.next(2 ** 32)) as MemberId
      if (!members.has(id) && !removed.has(id)) {
        return { action: 'add', id, peerUrls: request.peerUrls }
      }
    }
  }

  #isApplied({ action, id, peerUrls }: Change): boolean {
    const { member, isRemoved } = this.#options
    const { members, removed, confState } = member.stateMachine
    if (action === 'add') return members.has(id) || removed.has(id)
    if (action === 'promote') return confState.voters.includes(id)
    if (action === 'update') return members.get(id)?.peerUrls.join(' ') === peerUrls.join(' ')
    return removed.has(id) || (id === member.identity.memberId && isRemoved())
  }

  /**
   * Confirms a linearizable read. A member that has removed itself gets no more confirmations, so
   * `isMade` also ends the wait.
   */
  async #catchUp(pending: PendingChange, isMade: () => boolean): Promise<void> {
    const { confirm, clock } = this.#options
    const confirmed = confirm({ timeoutMs: Math.max(1, pending.deadlineMs - clock.monotonicMs()) })
    let isOver = false
    const over = (): boolean => (isOver = true)
    confirmed.then(over, over)
    await Promise.race([confirmed, this.#waitUntil(pending, () => isOver || isMade())])
    if (!isMade()) this.#throwIfStoppedOrExpired(pending)
  }

  async #waitUntil(pending: PendingChange, condition: () => boolean): Promise<void> {
    while (!condition()) {
      this.#throwIfStoppedOrExpired(pending)
      await pause(this.#options.timers, POLL_MS)
    }
  }

  #throwIfStoppedOrExpired({ deadlineMs }: PendingChange): void {
    const { isRunning, clock } = this.#options
    if (!isRunning()) throw new RaftbaseError('SHUTTING_DOWN', 'the member is stopping')
    if (clock.monotonicMs() < deadlineMs) return
    throw new RaftbaseError('TIMEOUT', 'no leader made the change before its deadline')
  }
}

function unknownOutcome(cause?: RaftbaseError): RaftbaseError {
  const message = 'the membership change may or may not have been applied'
  return new RaftbaseError('OUTCOME_UNKNOWN', message, { cause })
}
