// A whole simulated cluster, built from a plan: the world, the network, members and checkers.

import type { InitialMember } from '../../../lib/contracts/identity.ts'
import { hasCode } from '../../../lib/errors.ts'
import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { type Identity, identityOf, memberIdOf } from '../store/node/identity.ts'
import { requestIn } from '../store/apply/request.ts'
import type { StateMachine } from '../store/apply/state-machine.ts'
import type { MemberId } from '../wire/raft-types.ts'
import {
  type AcknowledgedAddress,
  type AcknowledgedChange,
  type AppliedEntry,
  type Checker,
  hooksOf,
  type View,
} from './checkers/checker.ts'
import { History } from './checkers/history.ts'
import { describeCluster } from '../store/node/start/join-plan.ts'
import type { Member } from '../store/node/member.ts'
import type { LogSink } from './environment/log.ts'
import { isBug, isDamageReport } from './exit-causes.ts'
import { SimMember, urlOf } from './member.ts'
import { SimNetwork } from './environment/network.ts'
import { type NewestMembership, SimOperator } from './faults/operator.ts'
import type { Plan } from './plan.ts'
import { Trace, type TraceLevel } from './trace.ts'
import { type Owner, World } from './environment/world.ts'

export const TOKEN = 'sim'
/** Returns the initial members of a cluster of this size. */
export function initialMembersOf(members: number): readonly InitialMember[] {
  return Array.from({ length: members }, (_, i): InitialMember => {
    const name = `n${i + 1}`
    return { name, peerUrls: [urlOf({ name, incarnation: 1 })] }
  })
}

/** How long a starting member waits for a peer's response. */
const PEER_QUERY_TIMEOUT_MS = 1500

export interface ClusterOptions {
  readonly plan: Plan
  readonly checkers: readonly Checker[]
  readonly traceLevel: TraceLevel
  readonly traceLinesMax?: number
  /** A world that this cluster shares with other clusters. */
  readonly world?: World
  /** The cluster ID on restored disks. By default it is derived from the initial members. */
  readonly clusterId?: string
}

export class SimCluster implements View {
  readonly plan: Plan
  readonly world: World
  readonly trace: Trace
  readonly network: SimNetwork
  readonly history = new History()
  readonly members: SimMember[] = []
  readonly operator: SimOperator
  readonly #initialMembers: readonly InitialMember[]
  readonly #checkers: readonly Checker[]
  readonly #eventHooks: readonly NonNullable<Checker['onEvent']>[]
  readonly #appliedHooks: readonly NonNullable<Checker['onApplied']>[]
  readonly #logHooks: readonly NonNullable<Checker['onLog']>[]
  readonly #prng: Prng
  readonly #byId = new Map<MemberId, SimMember>()
  /** The state machine of each member that reports its applied entries to the checkers. */
  readonly #instrumented = new Map<SimMember, StateMachine>()
  #joined = 0
  /** This is undefined until the first membership change. */
  newest: NewestMembership | undefined
  /** The delay with which the membership file reaches the members. */
  fileLagMs: number
  /**
   * Called after each unplanned exit. Returns the delay until the member restarts, or undefined if
   * it stays down.
   */
  restartDelayMs: (member: SimMember) => number | undefined = () => undefined

  constructor({ plan, checkers, traceLevel, traceLinesMax, ...options }: ClusterOptions) {
    const world = options.world ?? new World()
    this.world = world
    this.plan = plan
    this.fileLagMs = plan.fileLagMs
    this.#checkers = checkers
    this.#eventHooks = hooksOf(checkers, 'onEvent')
    this.#appliedHooks = hooksOf(checkers, 'onApplied')
    this.#logHooks = hooksOf(checkers, 'onLog')
    this.#prng = new SeededPrng(plan.seed + 0.5 * 2 ** 52)
    this.trace = new Trace({
      world,
      level: traceLevel,
      ...(traceLinesMax === undefined ? {} : { linesMax: traceLinesMax }),
    })
    this.network = new SimNetwork({
      world,
      prng: this.fork(),
      trace: this.trace,
      profile: plan.network,
      pingSeed: plan.seed,
      nameOf: this.nameOf,
    })
    const [messageHooks, receivedHooks] = [
      hooksOf(checkers, 'onMessage'),
      hooksOf(checkers, 'onReceived'),
    ]
    this.network.onSend = (message) => {
      for (const hook of messageHooks) hook(message, this)
    }
    world.observe((owner) => this.#inspect(owner))
    this.network.onReceived = (from, by, message) => {
      const sender = this.#byId.get(from)
      const receiver = this.#byId.get(by)
      if (sender === undefined || receiver === undefined) return
      for (const hook of receivedHooks) hook(sender, receiver, this, message)
    }
    const initialMembers = initialMembersOf(plan.members)
    this.#initialMembers = initialMembers
    const identities = initialMembers.map(({ name }) => {
      const made = identityOf({ token: TOKEN, name, members: initialMembers })
      return { ...made, clusterId: options.clusterId ?? made.clusterId }
    })
    this.operator = new SimOperator({
      world,
      token: TOKEN,
      clusterId: identities[0]!.clusterId,
      initialMembers,
      members: () => this.members,
      newest: () => this.newest,
    })
    for (const identity of identities) this.#add(identity, false)
  }

  get nowMs(): number {
    return this.world.nowMs
  }

  readonly nameOf = (id: MemberId): string => this.#byId.get(id)?.name ?? id

  /**
   * Returns a separate generator for one part of the run, so that parts do not shift each other's
   * random numbers.
   */
  fork(): Prng {
    return new SeededPrng(this.#prng.next(2 ** 32))
  }

  /** The members of the newest membership that any member has applied. */
  get current(): readonly SimMember[] {
    const { newest, members, plan } = this
    if (newest === undefined) return members.slice(0, plan.members)
    return members.filter(({ id }) => newest.ids.has(id))
  }

  /** True if the members that satisfy `among` are a quorum of the newest membership. */
  hasQuorum(among: (member: SimMember) => boolean): boolean {
    const { newest } = this
    const hasMajority = (ids: readonly MemberId[]): boolean => {
      const there = ids.filter((id) => {
        const member = this.#byId.get(id)
        return member !== undefined && among(member)
      })
      return ids.length === 0 || 2 * there.length > ids.length
    }
    if (newest === undefined) return hasMajority(this.current.map(({ id }) => id))
    return hasMajority(newest.confState.voters) && hasMajority(newest.confState.votersOutgoing)
  }

  /**
   * Creates and starts a member that waits to be added to the cluster. With `again`, it is the next
   * incarnation of that member's name.
   */
  join(again?: SimMember): SimMember {
    const first = this.members[0]!
    if (again === undefined) this.#joined++
    const name = again?.identity.name ?? `j${this.#joined}`
    const incarnations = this.members.filter(({ identity }) => identity.name === name).length
    const incarnation = incarnations + 1
    const member = this.#add(
      {
        ...first.identity,
        name,
        incarnation,
        memberId: memberIdOf(TOKEN, name, incarnation),
        initialCluster: '',
      },
      true,
    )
    this.operator.expect()
    member.start()
    return member
  }

  get leader(): SimMember | undefined {
    let leader: SimMember | undefined
    let highest = 0
    for (const member of this.members) {
      const raft = member.member?.driver.raft
      if (raft?.role !== 'leader') continue
      const { term } = raft.status()
      if (term <= highest) continue
      highest = term
      leader = member
    }
    return leader
  }

  get isStuck(): boolean {
    return !this.hasQuorum((member) => this.canTakePart(member))
  }

  /**
   * True if the member can eventually take part. An initial member that never has must first hear
   * from enough peers with a log that every majority includes one of them, and some of those peers
   * may have lost their disks or been removed.
   */
  canTakePart(member: SimMember): boolean {
    if (member.isGone) return false
    if (member.hasTakenPart || !this.isInitialMember(member)) return true
    const started = this.members.filter(
      (other) => this.isInitialMember(other) && other.hasTakenPart,
    )
    const left = started.filter(({ isGone, isRemoved }) => !isGone && !isRemoved)
    // Once the operator reports the cluster as formed, a majority must respond even if no member
    // has a log.
    const isFormed = this.plan.hasMembershipFile && 2 * started.length > this.plan.members
    if (isFormed && 2 * left.length <= this.plan.members) return false
    const used = left.filter(({ hasLog }) => hasLog)
    return used.length === 0 || 2 * used.length >= this.plan.members
  }

  /**
   * Returns what an initial member that cannot take part has yet to do. It must give up if a peer
   * can tell it that too few initial members remain, and otherwise say what a person can do.
   */
  owedByLate(late: SimMember): string | undefined {
    if (!late.isUp || late.isGone || late.isRemoved || this.canTakePart(late)) return undefined
    const others = this.members.filter((other) => other !== late && this.isInitialMember(other))
    const isProven = others.some(({ member, listensAt, identity }) => {
      if (member === undefined || listensAt !== urlOf(identity)) return false
      const left = others.filter(({ id }) => !member.stateMachine.removed.has(id))
      return 2 * left.length < this.plan.members
    })
    if (isProven) return `${late.name} waits for initial members that have been removed`
    if (late.hasToldRemedy || late.state === 'parked') return undefined
    return `${late.name} waits for lost initial members, and names no remedy`
  }

  /** A later incarnation of an initial member's name does not count, because it was added later. */
  isInitialMember({ identity: { name, incarnation } }: SimMember): boolean {
    return incarnation === 1 && this.#initialMembers.some((initial) => initial.name === name)
  }

  log(what: string): void {
    this.trace.log('', what)
  }

  finish(): void {
    // A member that lost its disk may be asking its peers again whether they know it. It has no
    // state to check.
    for (const member of this.members) if (member.isGone && member.isUp) member.crash(undefined)
    this.operator.stop()
    for (const checker of this.#checkers) checker.finish?.(this.history.operations, this)
  }

  onMembership(change: AcknowledgedChange): void {
    for (const checker of this.#checkers) checker.onMembership?.(change)
  }

  onAddress(address: AcknowledgedAddress): void {
    for (const checker of this.#checkers) checker.onAddress?.(address)
  }

  onFinalized(level: number): void {
    for (const checker of this.#checkers) checker.onFinalized?.(level)
  }

  onResponse(answer: Parameters<NonNullable<Checker['onResponse']>>[0]): void {
    for (const checker of this.#checkers) checker.onResponse?.(answer, this)
  }

  onLease(event: Parameters<NonNullable<Checker['onLease']>>[0]): void {
    for (const checker of this.#checkers) checker.onLease?.(event, this)
  }

  #add(identity: Identity, joins: boolean): SimMember {
    const { plan, world, network, trace, operator } = this
    const member = new SimMember({
      world,
      network,
      trace,
      prng: this.fork(),
      identity,
      initialMembers: () => (joins ? this.#joinListFor(identity) : this.#initialMembers),
      joins,
      readMembership: plan.hasMembershipFile
        ? () => operator.fileVersion(this.fileLagMs).text
        : undefined,
      queryPeers: (asking, asked) =>
        this.#queryPeers(asking, asked, (peer) => ({
          clusterId: peer.identity.clusterId,
          memberId: peer.identity.memberId,
          isBlank: peer.isBlank,
          name: peer.identity.name,
          takenPart: peer.hasTakenPart(asking.id),
        })),
      findClusters: (asking, asked) =>
        this.#queryPeers(asking, asked, ({ identity: { clusterId }, stateMachine }) => {
          const described = describeCluster(stateMachine)
          return described && { clusterId, ...described }
        }),
      settings: plan.settings,
      diskSpeed: plan.diskSpeed,
      turnMs: plan.turnMs,
      nameOf: this.nameOf,
      onLog: (...line) => this.#onLog(...line),
      onDeath: (dead, cause) => this.#onDeath(dead, cause),
    })
    if (plan.clocksDiffer) member.clockRate = 0.9 + this.#prng.next(200) / 1000
    this.members.push(member)
    this.#byId.set(member.id, member)
    return member
  }

  /**
   * Queries the given peers. Each responds promptly, is down, or stays silent until the timeout.
   */
  async #queryPeers<Answer>(
    asking: SimMember,
    asked: readonly InitialMember[],
    answerOf: (member: Member) => Answer | undefined,
  ): Promise<readonly Answer[]> {
    const { process } = asking
    if (process === undefined) return []
    const answers = await Promise.all(
      asked.map(async ({ peerUrls }): Promise<Answer | undefined> => {
        const peer = this.members.find(({ listensAt }) => peerUrls.includes(listensAt))
        if (peer?.process === undefined) return undefined
        const { network } = this
        await process.sleep(2 * network.delayMs())
        const isCut = network.isCut(asking.id, peer.id) || network.isCut(peer.id, asking.id)
        if (!isCut && !peer.isPaused) return peer.member && answerOf(peer.member)
        await process.sleep(PEER_QUERY_TIMEOUT_MS)
        return undefined
      }),
    )
    return answers.filter((answer) => answer !== undefined)
  }

  /** Returns the initial cluster setting of a joining member: all current members and itself. */
  #joinListFor(joining: Identity): readonly InitialMember[] {
    const others = this.current.filter(({ identity }) => identity.name !== joining.name)
    const theirs = others.map(({ identity: { name }, peerUrl }) => ({ name, peerUrls: [peerUrl] }))
    return [...theirs, { name: joining.name, peerUrls: [urlOf(joining)] }]
  }

  /**
   * Runs the checkers on the member in which an event just ran. The effects of a message become
   * visible at the end of the event loop turn that it starts.
   */
  #inspect(owner: Owner | undefined): void {
    if (owner === undefined) return
    const member = this.members.find(({ process }) => process === owner)
    if (member?.member === undefined) return
    this.#instrument(member, member.member.stateMachine)
    const status = member.member.driver.raft.status()
    member.hasLog ||= status.persistedIndex > 0
    const { membershipEpoch: epoch, confState, members, removed } = member.member.stateMachine
    if (epoch > (this.newest?.epoch ?? 0)) {
      this.newest = { epoch, confState, ids: new Set(members.keys()), removed: new Set(removed) }
    }
    if (this.plan.operates && status.role === 'leader' && member === this.leader) {
      this.#noteRecordedLevels(member.member)
    }
    for (const hook of this.#eventHooks) hook(member, this, status)
  }

  /**
   * Reports each entry that the member applies to the checkers. Installing a snapshot replaces the
   * state machine, so the new one is instrumented again.
   */
  #instrument(member: SimMember, stateMachine: StateMachine): void {
    if (this.#instrumented.get(member) === stateMachine) return
    this.#instrumented.set(member, stateMachine)
    for (const checker of this.#checkers) checker.onState?.(stateMachine)
    const report = (entry: Omit<AppliedEntry, 'stateMachine'>): void => {
      try {
        for (const hook of this.#appliedHooks) hook(member, { ...entry, stateMachine }, this)
      } catch (error) {
        // If the error were thrown into the member, it would look like the member's own failure.
        this.world.fail(error)
      }
    }
    const apply = stateMachine.applyNormal.bind(stateMachine)
    stateMachine.applyNormal = (index, term, data, decoded = requestIn(data)) => {
      const result = apply(index, term, data, decoded)
      report({ index, term, decoded, result })
      return result
    }
    const applyInSlices = stateMachine.applyInSlices.bind(stateMachine)
    stateMachine.applyInSlices = function* (entry, decoded) {
      // Every member reads the ranges here, because the checkers compare the results.
      const result = yield* applyInSlices(entry, decoded, { skipsRanges: false })
      report({ index: entry.index, term: entry.term, decoded, result })
      return result
    }
  }

  /**
   * Notes the members whose known level the leader has recorded. The feature level must not be
   * raised above such a member's level.
   */
  #noteRecordedLevels({ stateMachine: { level, members } }: Member): void {
    for (const member of this.members) {
      if (member.isLevelRecorded || level > member.knownLevel) continue
      member.isLevelRecorded = members.get(member.id)?.level === member.knownLevel
    }
  }

  #onLog(member: SimMember, ...line: Parameters<LogSink>): void {
    const [, fields, message] = line
    const record = fields as Readonly<Record<string, unknown>>
    try {
      for (const hook of this.#logHooks) hook(member, record, message, this)
    } catch (error) {
      // If the error were thrown into the member, it would look like the member's own failure.
      this.world.fail(error)
    }
  }

  #onDeath(member: SimMember, cause: unknown): void {
    if (isBug(member, cause)) return this.world.fail(cause)
    if (isDamageReport(cause)) {
      member.isLost = true
      member.crash(undefined)
      this.trace.log(member.name, 'is lost: it holds damage and says so')
      return
    }
    if (member.isRemoved) return
    // An administrator would go back to a version that the cluster can use.
    if (hasCode(cause, 'PROTOCOL_MISMATCH')) member.exchange(this.plan.settings.knownLevel)
    const delayMs = this.restartDelayMs(member)
    if (delayMs === undefined) return
    this.world.schedule({ delayMs, run: () => this.world.act(() => member.start()) })
  }
}
