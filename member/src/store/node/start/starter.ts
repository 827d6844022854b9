// Starts a member in its host: it inspects the data directory, follows the start plan, and keeps a
// parked member waiting for the membership file to change. It also stops a member that was removed
// from its cluster, or whose cluster is being recovered.

import type { InitialMember } from '../../../../../lib/contracts/identity.ts'
import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { quorumOf } from '../../../../../lib/health.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { MembershipDocument } from '../../../../../lib/contracts/membership-file.ts'
import type { FileSystem } from '../../wal/file-system.ts'
import { type DataDirectory, LockedDirectory } from './data-directory.ts'
import { stayFenced } from './fenced.ts'
import {
  type InitialPeer,
  type PeerKnowledge,
  initialPeersOf,
  lacksWitnesses,
} from './bootstrap-decision.ts'
import type { MemberHost } from '../host.ts'
import { type FoundCluster, planJoin } from './join-plan.ts'
import type { Identity } from '../identity.ts'
import type { Member } from '../member.ts'
import type { DataDirectoryStatus } from '../types.ts'
import type { MembershipSource } from './membership-source.ts'
import { awaitingReplacement, startedTooLate } from './lost-disk-errors.ts'
import {
  type Assignment,
  type ConfiguredStart,
  FENCED,
  planStart,
  REMOVED_TEXT,
  type StartPlan,
  unanswered,
} from './start-plan.ts'
import type { Survivor } from './survivor.ts'

/** Receives the progress and the result of the start. */
export type StartObserver = Pick<
  MemberHost,
  'enter' | 'found' | 'attach' | 'complete' | 'park' | 'stopped'
>

interface StarterOptions {
  readonly host: StartObserver
  readonly configured: ConfiguredStart
  readonly dataDir: string
  readonly fs: FileSystem
  readonly timers: Timers
  readonly log: Logger
  /**
   * Undefined without a membership file. A problem is then thrown, and does not park the member.
   */
  readonly membership: MembershipSource | undefined
  /**
   * Absent where no cluster is ever recovered, as in the simulator. Phase Recovering then only
   * parks the member.
   */
  readonly survivor?: Survivor
  /**
   * Asks these members what they know about this one, and returns the responses that arrive in
   * time.
   */
  readonly queryPeers: (
    identity: Identity,
    members: readonly InitialMember[],
  ) => Promise<readonly PeerKnowledge[]>
  /**
   * Asks these members for their cluster's membership, and returns the responses that arrive in
   * time.
   */
  readonly findClusters: (members: readonly InitialMember[]) => Promise<readonly FoundCluster[]>
  readonly openMember: (options: OpenMemberOptions) => Promise<Member>
  /**
   * Called when the member and the process must end: the disk failed, an invariant was violated, or
   * the member was removed.
   */
  readonly onFailure: (error: unknown) => void
  /** How long messages that are queued for peers may take to be sent at shutdown. */
  readonly graceMs: number
}

type Startable = Extract<StartPlan, { type: 'start' }>

/** How long a blank member that has too few responses waits before it asks its peers again. */
const QUERY_RETRY_MS = 2000

export interface OpenMemberOptions {
  readonly directory: DataDirectory
  readonly plan: Startable
  readonly locate: Assignment['locate'] | undefined
  readonly queryInitialPeer: (peer: InitialPeer) => Promise<PeerKnowledge | undefined>
  readonly isTooLate: () => Promise<boolean>
  readonly onTooLate: () => void
  /** Called when the peer `knownBy` knows this member from another disk. */
  readonly onDiskLost: (knownBy: string) => void
  readonly onRemoved: () => void
  /**
   * Called when the member must end: its disk failed, its data turned out to be damaged, or an
   * invariant was violated.
   */
  readonly onFailure: (error: unknown) => void
}

export class Starter {
  readonly #options: StarterOptions
  #member: Member | undefined
  #isStopped = false
  /** True if the member was participating at the last check of the membership file. */
  #isParticipating = false
  /** True once the member has been removed. Nothing can bring it back. */
  #isRemoved = false
  /** The shutdown of a member that is being parked. */
  #leaving: Promise<void> | undefined
  /**
   * True if the member is parked only until more peers respond or the disk has space, so that a
   * retry needs no change of the file.
   */
  #retriesOnTimer = false
  /** The reason for parking that was logged last. */
  #parkedFor: string | undefined

  constructor(options: StarterOptions) {
    this.#options = options
  }

  /**
   * Resolves when the member participates or is parked. A parked member starts by itself later,
   * when the membership file allows it. Without a membership file, this rejects for anything that
   * prevents the start. With one, it rejects only for problems that a restart might fix.
   */
  async start(): Promise<void> {
    const { membership } = this.#options
    await membership?.start()
    const changed = membership?.changed()
    this.#isParticipating = await this.#attempt()
    if (changed === undefined) return
    void this.#follow(changed).catch((error: unknown) => this.#options.onFailure(error))
  }

  /**
   * Stops the running member. It does not wait for a log that is being read, which changes nothing
   * that matters.
   */
  async stop(): Promise<void> {
    this.#isStopped = true
    const { host, membership, graceMs } = this.#options
    membership?.stop()
    const member = this.#member
    this.#member = undefined
    await member?.stop(graceMs)
    await this.#leaving
    host.stopped()
  }

  /**
   * Plans again whenever the file changes. A parked member may then start, and a running one may
   * have to park.
   */
  async #follow(changed: Promise<void>): Promise<void> {
    let next = changed
    for (;;) {
      await this.#waitForRetry(next)
      if (this.#isStopped || this.#isRemoved) return
      // Subscribe before the check, so that a change during the check causes another one.
      next = this.#options.membership!.changed()
      if (this.#isParticipating && !(await this.#maybeFence())) continue
      if (this.#isStopped || this.#isRemoved) return
      this.#isParticipating = await this.#attempt()
    }
  }

  async #waitForRetry(changed: Promise<void>): Promise<void> {
    const { timers } = this.#options
    const again = Promise.withResolvers<void>()
    const timer = this.#retriesOnTimer ? timers.after(QUERY_RETRY_MS, again.resolve) : undefined
    await Promise.race([changed, again.promise])
    timer?.cancel()
  }

  /**
   * Parks the member if its cluster is being recovered or already has been, because the file may
   * change twice between two reads. On everything else in the file, the log is authoritative.
   * Returns true if the member is now parked.
   */
  async #maybeFence(): Promise<boolean> {
    const { configured, membership, dataDir } = this.#options
    const member = this.#member
    const document = membership?.found.document
    if (member === undefined || document === undefined) return false
    const { token, clusterId } = member.identity
    const isSucceeded =
      document.phase === 'Running' && document.token === token && document.clusterId !== clusterId
    if (document.phase !== 'Recovering' && !isSucceeded) return false
    const found = { path: dataDir, identity: member.identity, isTombstoned: false }
    const plan = planStart(configured, found, membership?.found)
    if (plan.type !== 'park') return false
    await this.#stopAndPark(member, plan.directory)
    return true
  }

  async #stopAndPark(member: Member, directory: DataDirectoryStatus): Promise<void> {
    this.#member = undefined
    this.#park(directory)
    this.#leaving = member.stop(this.#options.graceMs)
    await this.#leaving
  }

  /** Returns true if the member now participates, and false if it is parked. */
  async #attempt(): Promise<boolean> {
    const { dataDir, fs, survivor } = this.#options
    this.#retriesOnTimer = false
    this.#enter('openingDirectory')
    let locked: LockedDirectory
    try {
      locked = await LockedDirectory.open(fs, dataDir, survivor && (() => survivor.finish(dataDir)))
    } catch (error) {
      return this.#parkOrThrow(error)
    }
    const plan = await this.#decide(locked)
    if (plan === undefined) {
      await locked.release()
      return false
    }
    return this.#run(locked, plan)
  }

  /** Returns undefined if the member is parked. */
  async #decide(locked: LockedDirectory): Promise<Startable | undefined> {
    const { configured, membership } = this.#options
    const { found } = locked
    const plan = await this.#resolveJoin(
      planStart(configured, found, membership?.found),
      found.path,
    )
    if (plan.type === 'refuse') {
      await locked.release()
      throw plan.error
    }
    if (plan.type === 'park') {
      if (plan.fencedBy === undefined) this.#park(plan.directory, found.identity)
      else await this.#stayFenced(locked, plan.fencedBy)
      return undefined
    }
    if (plan.peerCheck === 'none') return plan
    const obstacle = await this.#ask(plan, found.restored !== undefined)
    if (obstacle === undefined) return plan
    if (membership === undefined) {
      await locked.release()
      throw startRefusedError(obstacle, plan.identity, found.path)
    }
    this.#park(obstacle, plan.identity)
    return undefined
  }

  async #stayFenced(locked: LockedDirectory, fencedBy: MembershipDocument): Promise<void> {
    const { survivor, membership, log } = this.#options
    const document = (): MembershipDocument => membership?.found.document ?? fencedBy
    const identity = locked.found.identity!
    // Reading the log takes long. A parked member keeps its status until it has a newer one.
    if (this.#parkedFor === undefined || survivor === undefined) this.#park(FENCED, identity)
    if (survivor === undefined) return
    try {
      const fenced = await stayFenced({ survivor, directory: locked.use(identity), document, log })
      this.#retriesOnTimer = fenced.status.code === 'NO_SPACE'
      if (!this.#isStopped) this.#park(fenced.status, fenced.identity)
    } catch (error) {
      if (damageOf(error) === undefined) await locked.release()
      this.#parkOrThrow(error)
    }
  }

  /** Resolves a `join` plan by asking the cluster. Any other plan is returned as it is. */
  async #resolveJoin(plan: StartPlan, path: string): Promise<Exclude<StartPlan, { type: 'join' }>> {
    if (plan.type !== 'join') return plan
    const { configured, findClusters } = this.#options
    this.#enter('askingPeers')
    return planJoin(configured, await findClusters(plan.peers), path)
  }

  /** A parked member that retries is reported as parked until it is about to start. */
  #enter(phase: 'openingDirectory' | 'askingPeers'): void {
    if (this.#parkedFor === undefined) this.#options.host.enter(phase)
  }

  /**
   * Asks the other voters about this member, which has no log. Returns undefined if it may start.
   */
  async #ask(plan: Startable, isRestored: boolean): Promise<DataDirectoryStatus | undefined> {
    const { queryPeers, configured } = this.#options
    const { identity, voters, peerCheck } = plan
    const others = voters.filter(({ name }) => name !== (configured.discoveredAs ?? identity.name))
    if (others.length === 0) return undefined
    this.#enter('askingPeers')
    const responses = (await queryPeers(identity, others)).filter(
      (response) => response.clusterId === identity.clusterId,
    )
    // A member responds at each of its URLs, but counts once.
    const answered = new Set(responses.map(({ memberId }) => memberId)).size
    const known = responses.find((response) => response.takenPart)
    if (known !== undefined) {
      return awaitingReplacement(identity, known.name, isRestored ? 'restored' : 'blank')
    }
    const needed = quorumOf(voters.length)
    if (peerCheck === 'bestEffort' || answered >= needed) return undefined
    if (await this.#isTooLate(plan)) return startedTooLate(identity)
    this.#retriesOnTimer = true
    return unanswered(answered, needed)
  }

  /** A removal is final, so one peer's membership is proof. With discovery, the agent decides. */
  async #isTooLate({ identity, members }: Startable): Promise<boolean> {
    const { configured, findClusters } = this.#options
    const others = initialPeersOf(identity, members)
    if (others.length === 0 || configured.assignment !== undefined) return false
    return (await findClusters(others)).some(
      (found) => found.clusterId === identity.clusterId && lacksWitnesses(others, found.members),
    )
  }

  async #run(locked: LockedDirectory, plan: Startable): Promise<boolean> {
    const { host, openMember, log, configured } = this.#options
    const { identity: recorded, restored } = locked.found
    const kind = recorded !== undefined ? 'another' : restored !== undefined ? 'restored' : 'blank'
    host.found({ state: kind === 'blank' ? 'Fresh' : 'Valid' }, plan.identity)
    host.enter('readingLog')
    const directory = locked.use(plan.identity)
    let member: Member
    try {
      member = await openMember({
        directory,
        plan,
        locate: configured.assignment?.locate,
        queryInitialPeer: (peer) => this.#queryInitialPeer(plan, peer),
        isTooLate: () => this.#isTooLate(plan),
        onTooLate: () => this.#onDiskLost(startedTooLate(plan.identity)),
        onDiskLost: (knownBy) =>
          this.#onDiskLost(awaitingReplacement(plan.identity, knownBy, kind)),
        onRemoved: () => this.#onRemoved(),
        onFailure: (error) => this.#onFailure(error),
      })
    } catch (error) {
      return this.#parkOrThrow(error)
    }
    if (this.#isStopped) {
      await member.stop(0)
      return true
    }
    if (plan.recorded !== undefined) this.#logIgnoredInitialCluster(plan.recorded, member)
    if (kind !== 'blank') this.#warnIfAlone(member)
    if (recorded !== undefined && recorded.name !== configured.name) {
      const fields = { name: recorded.name, given: configured.name }
      log.info(fields, 'member is already initialized, using the name in its data directory')
    }
    this.#member = member
    host.attach(member)
    host.enter('openingPeers')
    await member.start()
    if (this.#isStopped) return true
    // A peer that connected meanwhile may know the member from another disk.
    if (this.#member !== member) return false
    host.complete()
    this.#parkedFor = undefined
    const { memberId, clusterId } = plan.identity
    const peers = configured.advertisePeerUrls
    log.info({ memberId, cluster: clusterId, peers }, 'member started')
    return true
  }

  /**
   * DNS may give the initial members different lists, each with a majority of its own. So no
   * response counts while any initial member from DNS responds for another cluster.
   */
  async #queryInitialPeer(
    { identity, members }: Startable,
    peer: InitialPeer,
  ): Promise<PeerKnowledge | undefined> {
    const { queryPeers, configured } = this.#options
    if (configured.discoveredAs === undefined) {
      const peerUrls = configured.assignment?.locate(peer.id) ?? peer.peerUrls
      return (await queryPeers(identity, [{ ...peer, peerUrls }]))[0]
    }
    const responses = await queryPeers(identity, initialPeersOf(identity, members))
    if (responses.some(({ clusterId }) => clusterId !== identity.clusterId)) return undefined
    return responses.find(({ memberId }) => memberId === peer.id)
  }

  /**
   * The settings list other members than the initial ones: either the current members, or some that
   * were never added.
   */
  #logIgnoredInitialCluster(recorded: string, { stateMachine }: Member): void {
    const { log, configured } = this.#options
    const known = new Set([...stateMachine.members.values()].map(({ name }) => name))
    const unknown = configured.initialCluster.filter(({ name }) => !known.has(name))
    log.info({ recorded }, 'ignoring -initial-cluster because the member already has data')
    if (unknown.length === 0) return
    const names = unknown.map(({ name }) => name)
    log.warn({ names }, '-initial-cluster names unknown members: use raftbase member add')
  }

  /** The stored membership wins over the settings, but a user who listed peers expects replicas. */
  #warnIfAlone({ stateMachine: { members }, identity }: Member): void {
    const { log, configured } = this.#options
    const names = (configured.listedMembers ?? configured.initialCluster).map(({ name }) => name)
    if (names.length <= 1 || members.size > 1 || !members.has(identity.memberId)) return
    const cure =
      'if the others run, they are separate clusters: keep one, and add the rest to it with new data directories'
    log.warn({ names, cure }, 'serving as a cluster of one, although -initial-cluster lists peers')
  }

  /**
   * With a membership file, damage parks the member for the operator to decide on. Every other
   * error ends the process.
   */
  #parkOrThrow(error: unknown): false {
    if (this.#options.membership === undefined) throw error
    const directory = damageOf(error)
    if (directory === undefined) throw error
    this.#park(directory)
    return false
  }

  #park(directory: DataDirectoryStatus, identity?: Identity): void {
    const { host, log } = this.#options
    host.park(directory, identity)
    const why = `${directory.state} ${directory.detail}`
    if (why === this.#parkedFor) return
    this.#parkedFor = why
    const { state, ...rest } = directory
    log.warn({ dataDirectory: state, ...rest }, 'member is parked')
  }

  /**
   * Damage that is found at run time parks the member, just like damage that is found at startup.
   */
  #onFailure(cause: unknown): void {
    const { membership, onFailure, graceMs } = this.#options
    const directory = membership === undefined ? undefined : damageOf(cause)
    const member = this.#member
    if (directory === undefined || member === undefined) return onFailure(cause)
    this.#member = undefined
    this.#park(directory)
    void member.stop(graceMs).catch(onFailure)
  }

  #onDiskLost(status: DataDirectoryStatus): void {
    void this.#handleLostDisk(status).catch((error: unknown) => this.#options.onFailure(error))
  }

  /**
   * Handles a lost disk that a peer reports after startup, or that no peer can rule out any more. A
   * later change of the file may restart the member.
   */
  async #handleLostDisk(status: DataDirectoryStatus): Promise<void> {
    const { membership, onFailure, dataDir, graceMs } = this.#options
    const member = this.#member
    if (member === undefined || this.#isStopped) return
    const { identity } = member
    this.#isParticipating = false
    if (membership !== undefined) return this.#stopAndPark(member, status)
    this.#member = undefined
    await member.stop(graceMs)
    onFailure(startRefusedError(status, identity, dataDir))
  }

  #onRemoved(): void {
    void this.#markRemoved().catch((error: unknown) => this.#options.onFailure(error))
  }

  async #markRemoved(): Promise<void> {
    const { membership, onFailure } = this.#options
    const member = this.#member
    if (member === undefined || this.#isStopped) return
    this.#isRemoved = true
    await member.markRemoved()
    const error = new RaftbaseError('MEMBER_REMOVED', REMOVED_TEXT)
    if (membership === undefined) return onFailure(error)
    const { code, message: detail } = error
    await this.#stopAndPark(member, { state: 'Tombstoned', code, detail })
  }
}

/** Returns the error that ends a process which would park if it had a membership file. */
function startRefusedError(
  { state, detail }: DataDirectoryStatus,
  { clusterId }: Identity,
  directory: string,
): RaftbaseError {
  const code = state === 'Fresh' ? 'PEER_UNREACHABLE' : 'AWAITING_REPLACEMENT'
  return new RaftbaseError(code, detail!, { details: { directory, clusterId } })
}

/** Returns undefined unless the error means that data is damaged or missing. */
function damageOf(error: unknown): DataDirectoryStatus | undefined {
  if (!(error instanceof RaftbaseError)) return undefined
  const { code, message, details } = error
  if (code === 'CLUSTER_MISMATCH') return { state: 'ForeignCluster', code, detail: message }
  const damages = ['WAL_CORRUPT', 'SNAPSHOT_CORRUPT', 'METADATA_CORRUPT', 'STATE_DIVERGED']
  if (!damages.includes(code)) return undefined
  const file = details['file'] ?? details['segment']
  const { offset } = details
  return {
    state: 'Corrupt',
    code,
    detail: message,
    ...(typeof file === 'string' ? { file } : {}),
    ...(typeof offset === 'number' ? { offset } : {}),
  }
}
