// The object that front ends hold while a member starts, runs, parks and stops. Front ends listen
// from before the data directory is inspected until after the member has stopped. While no member
// runs, the host responds in its place and gives the reason.

import type { Exposure } from '../../../../lib/contracts/exposure.ts'
import type { Clock, Timers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { admissionLimits } from '../../config/limits.ts'
import { FEATURE_LEVEL } from '../apply/request.ts'
import { STORAGE_FORMAT_VERSION } from '../wal/metadata.ts'
import { Admission } from './requests/admission.ts'
import { type AuthNode, OWN_WORK } from './auth-node.ts'
import type { Identity } from './identity.ts'
import type { KeyNode } from './key-node.ts'
import { Keys } from './requests/keys.ts'
import type { Member } from './member.ts'
import type {
  ConfigFileStatus,
  DataDirectoryStatus,
  DiskCapacity,
  MembershipFileStatus,
  MemberPhase,
  NodeInfo,
  NodeStatus,
  NotReadyReason,
  StartupPhase,
  TlsReport,
} from './types.ts'
import { Readiness } from './readiness.ts'
import type { MemberNode } from './facade.ts'

/** The interval between the reads that confirm readiness. */
const READ_PERIOD_MS = 1000
/** The minimum time for which a successful read counts. */
const READ_FRESH_MS = 3000

interface HostOptions {
  readonly name: string
  readonly version: string
  readonly electionMs: number
  readonly clock: Clock
  readonly timers: Timers
}

export class MemberHost implements MemberNode {
  /** Admission control for the requests of all front ends. */
  readonly admission: Admission
  readonly #options: HostOptions
  readonly #readiness: Readiness
  readonly #listeners = new Set<() => void>()
  #member: Member | undefined
  #unsubscribe: (() => void) | undefined
  /** The state of this process while no member runs. */
  #state: Exclude<MemberPhase, 'running'> = 'starting'
  #phase: StartupPhase = 'openingDirectory'
  #directory: DataDirectoryStatus = { state: 'Unknown' }
  #identity: Identity | undefined
  #membershipFile: (() => MembershipFileStatus) | undefined
  #exposure: (() => Exposure | undefined) | undefined
  #configFile: (() => ConfigFileStatus | undefined) | undefined
  #tls: (() => TlsReport) | undefined
  #disk: (() => DiskCapacity | undefined) | undefined
  #age: (() => number | undefined) | undefined
  #isStopping = false
  readonly #replacedRefusal = new RaftbaseError(
    'NOT_READY',
    'another cluster has replaced this one in its archive: read the conditions of its RaftCluster',
    { details: { reason: 'storeReplaced' } },
  )
  readonly #keys = new Keys(() => this.mustServe())

  constructor(options: HostOptions) {
    this.#options = options
    const { clock, timers, electionMs } = options
    const read = (timeoutMs: number): Promise<void> => this.#probe(timeoutMs)
    this.admission = new Admission({
      limits: admissionLimits(electionMs),
      clock,
      timers,
      read,
    })
    this.#readiness = new Readiness({
      read,
      clock,
      timers,
      periodMs: READ_PERIOD_MS,
      freshMs: Math.max(READ_FRESH_MS, 2 * electionMs + READ_PERIOD_MS),
      onChange: () => this.changed(),
    })
  }

  /** The running member, if there is one. */
  get member(): Member | undefined {
    return this.#member
  }

  /** The member, while it participates in its cluster and has a state that clients may see. */
  get serving(): Member | undefined {
    const member = this.#member
    if (this.#phase !== 'complete' || member?.access.isNewcomer !== false) return undefined
    return member.stateCheck.hasDiverged ? undefined : member
  }

  /** Serves key ranges, conditional writes and watches. */
  get keys(): KeyNode {
    return this.#keys
  }

  /** Undefined until a member has read its log, because the users are unknown before that. */
  get access(): AuthNode | undefined {
    return this.#member?.access
  }

  /** True while the operator prepares to remove or stop this member. */
  get isDraining(): boolean {
    return this.#membershipFile?.().draining === true
  }

  /** The number of this process's requests that wait for their outcome. */
  get pendingCount(): number {
    return this.#member?.pendingCount ?? 0
  }

  reportDisk(capacity: () => DiskCapacity | undefined): void {
    this.#disk = capacity
  }

  reportAge(seconds: () => number | undefined): void {
    this.#age = seconds
  }

  reportTls(status: () => TlsReport): void {
    this.#tls = status
  }

  reportMembershipFile(status: () => MembershipFileStatus): void {
    this.#membershipFile = status
  }

  reportExposure(exposure: () => Exposure | undefined): void {
    this.#exposure = exposure
  }

  get exposure(): Exposure | undefined {
    return this.#exposure?.()
  }

  reportConfigFile(status: () => ConfigFileStatus | undefined): void {
    this.#configFile = status
  }

  enter(phase: Exclude<StartupPhase, 'complete' | 'parked'>): void {
    this.#phase = phase
    this.#state = phase === 'readingLog' || phase === 'openingPeers' ? 'recovering' : 'starting'
    this.changed()
  }

  /** Records what is known about the directory and its member before the log has been read. */
  found(directory: DataDirectoryStatus, identity: Identity | undefined): void {
    this.#directory = directory
    this.#identity = identity
    this.changed()
  }

  /** From now on, the member itself provides the status. */
  attach(member: Member): void {
    this.#member = member
    this.#identity = member.identity
    this.#directory = { state: 'Valid' }
    member.paceWatch.declineWhile(() => this.#isStopping || this.isDraining)
    this.#unsubscribe = member.onChange(() => {
      if (member.refusal !== undefined) this.#keys.close()
      this.#readiness.wake()
      this.changed()
    })
    this.changed()
  }

  /** Called when the startup is complete and the member participates in its cluster. */
  complete(): void {
    this.#phase = 'complete'
    this.#readiness.start()
    this.changed()
  }

  park(directory: DataDirectoryStatus, identity = this.#identity): void {
    this.#detach()
    this.#identity = identity
    this.#phase = 'parked'
    this.#state = 'parked'
    this.#directory = directory
    this.changed()
  }

  /** Called when a shutdown begins. The host is no longer ready, but still serves requests. */
  stopping(): void {
    this.#isStopping = true
    this.changed()
  }

  /** Called when the member has stopped. Further requests fail with the reason `stopping`. */
  stopped(): void {
    this.#detach()
    this.#state = 'stopping'
    this.changed()
  }

  changed(): void {
    const file = this.#membershipFile?.()
    if (file) this.#member?.setReplaced(file.replaced ? this.#replacedRefusal : undefined)
    for (const listener of this.#listeners) listener()
  }

  mustServe(): Member {
    const member = this.serving
    if (member !== undefined) return member
    throw new RaftbaseError('NOT_READY', 'member is not participating in its cluster', {
      details: { reason: this.#member === undefined ? this.#state : 'recovering' },
    })
  }

  nodes(): readonly NodeInfo[] {
    return this.#member?.nodes() ?? []
  }

  status(): NodeStatus {
    const own = {
      startupPhase: this.#phase,
      dataDirectory: this.#directory,
      membershipFile: this.#membershipFile?.(),
      configFile: this.#configFile?.(),
      tls: this.#tls?.(),
      disk: this.#disk?.(),
      ageSeconds: this.#age?.(),
    }
    const member = this.#member
    if (member === undefined) return { ...this.#blankStatus(), ...own }
    const status = member.status()
    const state = this.#isStopping ? 'stopping' : status.state
    return { ...status, ...own, state, isColdStart: member.isColdStart }
  }

  isReady(): boolean {
    return this.notReadyReason() === undefined
  }

  notReadyReason(): NotReadyReason | undefined {
    if (this.#isStopping) return 'stopping'
    if (this.#member === undefined) return this.#state
    const reason = this.#member.notReadyReason()
    if (reason !== undefined) return reason
    if (!this.#readiness.isFresh) return 'unconfirmed'
    // This comes last, because the operator counts a member with this reason as healthy.
    return this.#member.requests.replacedRefusal === undefined ? undefined : 'replaced'
  }

  tickAgeMs(): number | undefined {
    return this.#member?.tickAgeMs()
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  // Internals

  async #probe(timeoutMs: number): Promise<void> {
    const options = { timeoutMs, caller: OWN_WORK }
    await this.mustServe().requests.confirm('linearizable', options)
  }

  #detach(): void {
    this.#readiness.stop()
    this.#unsubscribe?.()
    this.#keys.close()
    this.#member = undefined
  }

  #blankStatus(): NodeStatus {
    const { name, version } = this.#options
    const identity = this.#identity
    return {
      clusterId: identity?.clusterId,
      memberId: identity?.memberId,
      incarnation: identity?.incarnation,
      name,
      version,
      storageFormatVersion: STORAGE_FORMAT_VERSION,
      state: this.#isStopping ? 'stopping' : this.#state,
      startupPhase: this.#phase,
      dataDirectory: this.#directory,
      membershipFile: undefined,
      configFile: undefined,
      tls: undefined,
      alarms: this.#directory.state === 'Corrupt' ? ['CORRUPT'] : [],
      disk: undefined,
      isLogRead: false,
      featureLevel: 0,
      knownFeatureLevel: FEATURE_LEVEL,
      role: 'follower',
      term: 0,
      leader: undefined,
      committed: 0,
      applied: 0,
      firstIndex: 0,
      lastIndex: 0,
      lastLogTerm: 0,
      persistedIndex: 0,
      membershipEpoch: 0,
      revision: 0,
      compactRevision: 0,
      keyCount: 0,
      stateBytes: 0,
      quotaBytes: undefined,
      quotaUsedBytes: 0,
      snapshotIndex: 0,
      members: [],
      peers: [],
    }
  }
}
