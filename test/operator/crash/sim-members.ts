// Simulates members as the operator sees them: what a volume stores, which member may start on it,
// when a majority forms a cluster, and the status that a member reports. A cluster must never form
// after another with the same token has committed entries, so every formation is counted.

import { type ParsedMembership, parseMembership } from '../../../lib/contracts/membership-file.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import type {
  ChangeResponse,
  ChangeRequest,
  MemberResponse,
  MemberClient,
} from '../../../operator/src/member-client/member-client.ts'
import type { FakeApiStore } from '../../support/fake-api-store.ts'
import type { SimCertificates } from './sim-certificates.ts'
import { LOG_TERM, SimFence } from './sim-fence.ts'
import {
  domainOf,
  hasConfigFile,
  isRunning,
  type SimKubernetes,
  tagOf,
  WRONG_DOMAIN,
} from './sim-kubernetes.ts'
import { exchangePeerUrls, peerPortOf } from './sim-peer-urls.ts'
import { begin, isGated, type Process, type Volume } from './sim-process.ts'
import { SimPrograms } from './sim-programs.ts'
import { SimRaft } from './sim-raft.ts'

/** A kubelet brings a changed ConfigMap late, unless the pod has changed too. */
const KUBELET_STEPS = 60

export class SimMembers implements MemberClient {
  readonly #store: FakeApiStore
  readonly #kubernetes: SimKubernetes
  readonly #certificates: Pick<SimCertificates, 'tlsOf'>
  readonly #volumes = new Map<string, Volume>()
  readonly #processes = new Map<string, Process>()
  /** How many clusters have ever formed. */
  formedCount = 0
  /** The cluster that formed last. */
  raft: SimRaft | undefined
  readonly fence = new SimFence()
  readonly programs: SimPrograms
  readonly #parsed = new Map<string, ParsedMembership>()
  /** Descriptions of the guarantees to members that the operator has violated. */
  readonly violations: string[] = []
  /** The highest feature level of each image tag. Other tags have level 0. */
  readonly levels = new Map<string, number>()
  /** The feature level at which a new cluster starts. */
  firstLevel = 0
  /** Tags of images whose members run and respond, but cannot reach their peers. */
  readonly deafTags = new Set<string>()
  /** The names of the members that do not respond to the operator. */
  readonly silent = new Set<string>()
  /** The names of the members whose logs make no progress. */
  readonly stuck = new Set<string>()
  /** Every member with TLS reports that its clients use these. */
  clientCertificates: { commonName: string; notBefore: string; notAfter: string }[] = []
  /** Every member reports this about its quota and volume. */
  space: Partial<
    Pick<
      Status,
      | 'alarms'
      | 'quotaBytes'
      | 'quotaUsedBytes'
      | 'liveBytes'
      | 'historyBytes'
      | 'diskBytes'
      | 'diskFreeBytes'
    >
  > = {}
  #stepCount = 0

  constructor(
    store: FakeApiStore,
    kubernetes: SimKubernetes,
    certificates: Pick<SimCertificates, 'tlsOf'> = { tlsOf: () => undefined },
  ) {
    this.#store = store
    this.#kubernetes = kubernetes
    this.#certificates = certificates
    this.programs = new SimPrograms(kubernetes)
  }

  /** Processes start and end with their pods, decide whether to take part, and elect when they can. */
  step(): void {
    this.#stepCount += 1
    // A program with the tag `silent` never starts its member.
    const pods = this.#kubernetes
      .pods()
      .filter(
        (pod) =>
          isRunning(pod) && tagOf(pod) !== 'silent' && this.#kubernetes.containers.listens(pod),
      )
    for (const [name, process] of this.#processes) {
      if (pods.some(({ metadata }) => metadata.uid === process.podUid)) continue
      this.#processes.delete(name)
      if (isGated(process)) Object.assign(process.volume, { id: undefined, clusterId: undefined })
    }
    for (const pod of pods) {
      const { metadata } = pod
      this.#start(metadata.name, metadata.uid, hasConfigFile(pod))
      const started = this.#processes.get(metadata.name)
      if (started !== undefined) {
        started.volume.knownLevel = this.levels.get(tagOf(pod)) ?? 0
        started.domain ??= domainOf(pod)
        started.port ??= peerPortOf(pod)
        started.isDeaf = this.deafTags.has(tagOf(pod)) || started.domain === WRONG_DOMAIN
      }
      const { annotations } = metadata as { annotations?: Record<string, string> }
      const membershipEpoch = annotations?.['raftbase.io/membership-epoch'] ?? ''
      const nudge = `${membershipEpoch},${annotations?.['raftbase.io/config-epoch'] ?? ''}`
      this.#look(this.#processes.get(metadata.name), nudge)
    }
    for (const process of this.#processes.values()) this.#decide(process)
    this.#form()
    const running = this.#running()
    this.raft?.step(running)
    const active = [...this.#processes.values()].filter(({ volume }) => running.includes(volume))
    this.raft?.violations.push(...exchangePeerUrls(this.raft, active))
    for (const process of this.#processes.values()) {
      if (this.hasQuorum && process.volume.id !== undefined && this.fence.isCurrent(process.volume))
        process.known = this.raft?.configuration
    }
  }

  get hasQuorum(): boolean {
    return this.raft?.leader !== undefined
  }

  /** The name of the leader. */
  get leader(): { readonly name: string } | undefined {
    const id = this.raft?.leader
    return id === undefined ? undefined : this.raft?.configuration.members.get(id)
  }

  /** Returns the clusters that the existing volumes belong to. */
  clustersOnVolumes(): ReadonlySet<number> {
    const clusters = new Set<number>()
    for (const { metadata } of this.#kubernetes.claims()) {
      const cluster = this.#volumes.get(metadata.uid)?.cluster
      if (cluster !== undefined) clusters.add(cluster)
    }
    return clusters
  }

  /** The member finds its data damaged at its next start. */
  damage(name: string): void {
    const claim = this.#claimOf(name)
    const volume = claim === undefined ? undefined : this.#volumes.get(claim)
    if (volume !== undefined) volume.isCorrupt = true
  }

  /** True if the member is running and its vote counts. */
  isVoting(name: string): boolean {
    const process = this.#processes.get(name)
    const id = process?.volume.id
    return (
      process?.parked === undefined &&
      process?.isDeaf === false &&
      id !== undefined &&
      this.raft?.voters.includes(id) === true
    )
  }

  answers(name: string): boolean {
    return this.#processes.has(name) && !this.silent.has(name)
  }

  /** True if the volume holds the intact data of a current voter. */
  hasDataOf(name: string): boolean {
    const { id = '', isCorrupt } = this.#volumes.get(this.#claimOf(name) ?? '') ?? {}
    return isCorrupt === false && this.raft?.voters.includes(id) === true
  }

  hasCurrentConfig(name: string): boolean {
    const text = this.#processes.get(name)?.config?.text
    return text === undefined || text === this.#file(name, 'config', 'member.json')
  }

  entriesOn(name: string): number {
    return this.#processes.get(name)?.volume.holds ?? 0
  }

  /** Returns the member ID that is stored on the volume of this name. */
  idOn(name: string): string | undefined {
    return this.#volumes.get(this.#claimOf(name) ?? '')?.id
  }

  status(baseUrl: string): Promise<MemberResponse> {
    const process = this.#at(baseUrl)
    if (process === undefined || this.silent.has(process.name)) {
      return Promise.resolve({ kind: 'silent', reason: 'timeout', detail: 'no answer in 2 s' })
    }
    return Promise.resolve(this.programs.answer(this.#statusOf(process)))
  }

  change(baseUrl: string, request: ChangeRequest, epoch: number): ChangeResponse {
    const process = this.#at(baseUrl)
    const { raft } = this
    if (process?.volume.id === undefined || raft === undefined) {
      return { kind: 'unknown', detail: 'no answer in 8 s' }
    }
    if (request.type === 'activate') return this.programs.activate(request.version)
    const answer = raft.change(request, {
      asked: process.volume.id,
      epoch,
      running: this.#running(),
    })
    process.known = raft.configuration
    return answer
  }

  #at(baseUrl: string): Process | undefined {
    const ordinal = Number(/^https?:\/\/[\d.]*\.(\d+)/.exec(baseUrl)?.[1]) - 1
    return [...this.#processes.values()].find(({ name }) => name.endsWith(`-${ordinal}`))
  }

  #running(): readonly Volume[] {
    return [...this.#processes.values()]
      .filter(
        ({ parked, name, isDeaf }) => parked === undefined && !isDeaf && !this.stuck.has(name),
      )
      .map(({ volume }) => volume)
      .filter((volume) => this.fence.isCurrent(volume))
  }

  #claimOf(name: string): string | undefined {
    return this.#kubernetes.claims().find(({ metadata }) => metadata.name === `data-${name}`)
      ?.metadata.uid
  }

  /** Returns the volume of this name, or undefined while there is no claim. */
  volumeOf(name: string): Volume | undefined {
    const uid = this.#claimOf(name)
    if (uid === undefined) return undefined
    const flags = { isTombstoned: false, isCorrupt: false }
    const blank = { id: undefined, name, incarnation: 1, holds: 0, knownLevel: 0, ...flags }
    if (!this.#volumes.has(uid)) this.#volumes.set(uid, { ...blank, cluster: undefined })
    return this.#volumes.get(uid)
  }

  #start(name: string, podUid: string, hasFile: boolean): void {
    if (this.#processes.get(name)?.podUid === podUid) return
    const volume = this.volumeOf(name)
    if (volume === undefined) return
    const process: Process = {
      podUid,
      name,
      volume,
      membership: this.#membership(name),
      config: hasFile ? this.#config(name) : undefined,
      nudge: undefined,
      nextLook: this.#stepCount + KUBELET_STEPS,
      parked: undefined,
      isDeaf: false,
      known: undefined,
    }
    this.#processes.set(name, process)
    const own = this.#entryOf(process)
    // A newer incarnation in the file means that the disk was abandoned.
    if (volume.id !== undefined && own !== undefined && own.incarnation > volume.incarnation) {
      volume.isTombstoned = true
    }
  }

  #look(process: Process | undefined, nudge: string | undefined): void {
    if (process === undefined) return
    if (nudge === process.nudge && this.#stepCount < process.nextLook) return
    process.nudge = nudge
    process.nextLook = this.#stepCount + KUBELET_STEPS
    this.#takeConfig(process)
    const text = this.#membership(process.name)
    const [before, after] = [this.#parse(process.membership), this.#parse(text)]
    if (before.ok && after.ok && after.document.epoch < before.document.epoch) return
    process.membership = text
  }

  /** An epoch that falls is a stale copy, and is refused. */
  #takeConfig(process: Process): void {
    const file = this.#config(process.name)
    if (process.config === undefined || file === undefined) return
    if (file.epoch < process.config.epoch) return
    if (file.epoch === process.config.epoch && file.text !== process.config.text) {
      this.violations.push(`two configurations of epoch ${file.epoch}`)
    }
    process.config = file
  }

  /** Returns the settings that a member has applied. */
  settingsOf(name: string): Readonly<Record<string, unknown>> | undefined {
    const text = this.#processes.get(name)?.config?.text
    return text === undefined ? undefined : (JSON.parse(text) as Record<string, unknown>)
  }

  #config(name: string): Process['config'] {
    const text = this.#file(name, 'config', 'member.json')
    if (text === undefined) return undefined
    return { text, epoch: (JSON.parse(text) as { epoch: number }).epoch }
  }

  #membership(name: string): string | undefined {
    return this.#file(name, 'membership', 'membership.json')
  }

  #file(member: string, what: string, file: string): string | undefined {
    const cluster = member.slice(0, member.lastIndexOf('-'))
    const object = this.#store.find({
      collection: 'v1/configmaps',
      namespace: 'prod',
      name: `${cluster}-${what}`,
    })
    return (object?.['data'] as Record<string, string> | undefined)?.[file]
  }

  #entryOf({ membership, name }: Process) {
    const parsed = this.#parse(membership)
    return parsed.ok ? parsed.document.members.find((member) => member.name === name) : undefined
  }

  /**
   * Decides whether a member starts or parks, as real members do. A member with data follows its
   * data. A blank member first asks whether its peers know it: any peers that respond or, once the
   * cluster has formed, enough of them to intersect every majority.
   */
  #decide(process: Process): void {
    const { volume, name } = process
    if (isGated(process)) return
    // A member that has started ignores the cluster ID in the file of a first start.
    const isStarted = process.known !== undefined && process.parked === undefined
    process.parked = undefined
    if (volume.isCorrupt) process.parked = 'Corrupt'
    else if (volume.isTombstoned) process.parked = 'Tombstoned'
    const parsed = this.#parse(process.membership)
    if (
      volume.id !== undefined &&
      parsed.ok &&
      !(isStarted && parsed.document.phase === 'Bootstrapping')
    ) {
      process.parked ??= this.fence.decide(volume, parsed.document, this.raft)
    }
    if (process.parked !== undefined || volume.id !== undefined) return
    const own = this.#entryOf(process)
    const isOut =
      parsed.ok &&
      (parsed.document.phase === 'Recovering' || parsed.document.restored !== volume.isRestored)
    if (!parsed.ok || own === undefined || own.peerUrl !== process.port?.url || isOut) {
      process.parked = 'Fresh'
      return
    }
    const { phase, formed, members } = parsed.document
    if (phase === 'Running' && own.state === 'Learner') {
      begin(volume, parsed.document, own.incarnation)
      volume.cluster = this.formedCount
      return
    }
    const others = [...this.#processes.values()].filter((other) => other !== process)
    const quorum = Math.floor(members.length / 2) + 1
    const answers = others.filter(({ volume: other }) => other.cluster !== undefined)
    const isKnown = answers.length > 0 && this.#hasTakenPart(name)
    const needed = formed === true ? members.length - quorum + 1 : 0
    if (phase === 'Running' || isKnown || answers.length < needed) {
      process.parked = 'AwaitingReplacement'
      return
    }
    begin(volume, parsed.document, 1)
  }

  #hasTakenPart(name: string): boolean {
    return [...this.#volumes.values()].some((other) => other.name === name && other.holds > 0)
  }

  #parse(text = ''): ParsedMembership {
    let parsed = this.#parsed.get(text)
    if (parsed === undefined) this.#parsed.set(text, (parsed = parseMembership(text)))
    return parsed
  }

  /**
   * Forms a cluster from a majority of the initial members, unless one of them already belongs to
   * one.
   */
  #form(): void {
    const able = [...this.#processes.values()].filter(
      ({ volume, parked, isDeaf }) => volume.id !== undefined && parked === undefined && !isDeaf,
    )
    const initialMembers = this.#initialMembers()
    if (
      initialMembers === undefined ||
      able.length < Math.floor(initialMembers.names.length / 2) + 1
    )
      return
    const known = able.some(({ volume }) => volume.cluster !== undefined)
    if (!known) {
      this.formedCount += 1
      this.raft = new SimRaft(initialMembers.token, initialMembers.names)
      this.raft.level = this.firstLevel
    }
    for (const { volume } of able) volume.cluster ??= this.formedCount
  }

  #initialMembers(): { readonly token: string; readonly names: readonly string[] } | undefined {
    for (const { membership } of this.#processes.values()) {
      const parsed = this.#parse(membership)
      if (!parsed.ok) continue
      const { initialCluster, token } = parsed.document
      return { token, names: initialCluster.split(',').map((part) => part.split('=')[0]!) }
    }
    return undefined
  }

  #statusOf({ podUid, name, volume, membership, config, parked, known, isDeaf }: Process): Status {
    const ownTls = this.#certificates.tlsOf(podUid)
    const tls = ownTls && { ...ownTls, clientCertificates: this.clientCertificates }
    const parsed = this.#parse(membership)
    const { raft } = this
    const leader = this.fence.isCurrent(volume) && !isDeaf ? raft?.leader : undefined
    const own = parsed.ok ? parsed.document.members.find((one) => one.name === name) : undefined
    const listed: 'Voter' | 'Learner' | 'absent' = own?.state ?? 'absent'
    const base = {
      name,
      version: '0.1.0',
      storageFormatVersion: 1,
      alarms: [],
      ...this.space,
      uptimeSeconds: 1,
      residentBytes: 1,
      knownFeatureLevel: volume.knownLevel,
      ...(volume.id === undefined
        ? {}
        : { clusterId: volume.clusterId!, lastLogTerm: LOG_TERM, lastIndex: volume.holds }),
      ...(tls === undefined ? {} : { tls }),
      ...(config === undefined ? {} : { configFile: { epoch: config.epoch, pendingRestart: [] } }),
      ...(parsed.ok ? { membershipFile: { epoch: parsed.document.epoch, listed } } : {}),
    }
    if (parked !== undefined || volume.id === undefined) {
      return {
        ...base,
        ready: false,
        peers: [],
        state: parked === undefined ? 'starting' : 'parked',
        startupPhase: parked === undefined ? 'openingDirectory' : 'parked',
        dataDirectory: { state: parked ?? 'Unknown' },
        members: [],
      }
    }
    const role = known?.members.get(volume.id)?.role
    const isLeader = leader === volume.id
    const peers = isLeader ? this.#peers(volume.id) : []
    return {
      ...base,
      ready: role === 'voter' && leader !== undefined,
      peers,
      state: 'running',
      startupPhase: 'complete',
      dataDirectory: { state: 'Valid' },
      memberId: volume.id,
      incarnation: volume.incarnation,
      role: isLeader ? 'leader' : role === 'learner' ? 'learner' : 'follower',
      term: raft?.term ?? 0,
      ...(leader === undefined ? { notReadyReason: 'noLeader' } : { leader }),
      committed: volume.cluster === undefined ? 0 : (raft?.committed ?? 0),
      applied: volume.holds,
      membershipEpoch: known?.epoch ?? 0,
      featureLevel: raft?.level ?? 0,
      members: [...(known?.members ?? [])].map(([id, member]) => ({
        id,
        name: member.name,
        role: member.role,
        peerUrls: [...(volume.peerUrls?.get(id) ?? [])],
        clientUrls: [],
        apiUrls: [],
        version: '0.1.0',
      })),
    }
  }

  #peers(own: string): Status['peers'] {
    return [...(this.raft?.configuration.members ?? [])]
      .filter(([id]) => id !== own)
      .map(([id, { name }]) => {
        const disk = this.#running().find((one) => one.id === id)
        const isActive = disk !== undefined
        return {
          id,
          name,
          connected: isActive,
          match: disk?.holds ?? 0,
          progress: isActive ? 'replicate' : 'probe',
          active: isActive,
        } as const
      })
  }
}
