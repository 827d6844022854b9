// One member of a simulated cluster across restarts: its disk persists while its processes come and
// go. It starts the production Member with the simulated clock, timers, disk, network and
// randomness, and observes how each process ends.

import type { InitialMember } from '../../../lib/contracts/identity.ts'
import { type ErrorCode, hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { type Identity, memberIdOf } from '../store/node/identity.ts'
import type { FoundCluster } from '../store/node/start/join-plan.ts'
import { Member } from '../store/node/member.ts'
import type { DataDirectoryStatus } from '../store/node/types.ts'
import { MembershipSource } from '../store/node/start/membership-source.ts'
import type { LostDiskDetector } from '../store/node/start/lost-disk-detector.ts'
import type { PeerKnowledge } from '../store/node/start/bootstrap-decision.ts'
import { type OpenMemberOptions, type StartObserver, Starter } from '../store/node/start/starter.ts'
import type { NodeSettings } from '../store/node/settings.ts'
import type { MemberId } from '../wire/raft-types.ts'
import type { HandshakeResult } from '../store/transport/handshake.ts'
import { PEER_PROTOCOL_VERSION } from '../store/transport/options.ts'
import { BASE_START } from '../store/node/start/start-plan.ts'
import type { MemoryFileSystem } from './environment/memory-file-system.ts'
import type { Survival } from './environment/memory-inode.ts'
import { describeFields } from './describe.ts'
import { type DiskSpeed, SimDisk } from './environment/disk.ts'
import { isBug } from './exit-causes.ts'
import { type LogSink, simLogger } from './environment/log.ts'
import type { SimNetwork } from './environment/network.ts'
import { SIM_LOGINS } from './environment/logins.ts'
import { SimProcess } from './environment/process.ts'
import type { Trace } from './trace.ts'
import { SimTransport } from './environment/transport.ts'
import type { World } from './environment/world.ts'

/** A parked member's process is up but does not take part in the cluster. */
export type ProcessState = 'down' | 'starting' | 'running' | 'parked' | 'stopping'

/** The limits in the configuration file that may change while the member runs. */
export type SimLimit = 'quotaBytes' | 'snapshotLogBytes' | 'requestBytesMax'

export interface SimMemberOptions {
  readonly world: World
  readonly network: SimNetwork
  readonly trace: Trace
  readonly prng: Prng
  readonly identity: Identity
  /** Returns the initial members or, for a member that joins by its settings, the current ones. */
  readonly initialMembers: () => readonly InitialMember[]
  /** True if the member joins an existing cluster. */
  readonly joins: boolean
  /** Returns the text of the membership file. Without one, the member has only its settings. */
  readonly readMembership: (() => string) | undefined
  /** Asks the peers whether they know this member, as a member with a blank disk does. */
  readonly queryPeers: (
    asking: SimMember,
    asked: readonly InitialMember[],
  ) => Promise<readonly PeerKnowledge[]>
  /** Asks the peers for the membership, as a member that joins by its settings does. */
  readonly findClusters: (
    asking: SimMember,
    asked: readonly InitialMember[],
  ) => Promise<readonly FoundCluster[]>
  readonly settings: NodeSettings
  readonly diskSpeed: DiskSpeed
  readonly turnMs: number
  readonly nameOf: (id: MemberId) => string
  /** Receives each line that the member logs. */
  readonly onLog: (member: SimMember, ...line: Parameters<LogSink>) => void
  /** This is called when a process exits without having been killed or stopped. */
  readonly onDeath: (member: SimMember, cause: unknown) => void
}

export class SimMember {
  readonly #options: SimMemberOptions
  readonly disk: SimDisk
  readonly identity: Identity
  readonly id: MemberId
  readonly name: string
  state: ProcessState = 'down'
  /** The clock speed of the member's next process. */
  clockRate = 1
  /** True if damage was injected into the disk. The member may then refuse to start permanently. */
  isDamaged = false
  /** True if a test has changed the member's state without going through the log. */
  hasChangedMemory = false
  /** True if the member refused to start because of damage. */
  isLost = false
  /** True if the member has learned of its removal and has recorded it on its disk. */
  isRemoved = false
  /** This increases when the disk is replaced by a blank one. */
  diskNumber = 1
  /** This increases whenever the disk is replaced or loses a file. */
  exchangeCount = 0
  /** True if the member has reported that its disk is not the one that its peers know. */
  awaitsReplacement = false
  /** True if the current process has logged a warning with a remedy. */
  hasToldRemedy = false
  /** True if any process of this member has stored entries on the current disk. */
  hasLog = false
  #hasTakenPart = false
  #starter: Starter | undefined
  #process: SimProcess | undefined
  #transport: SimTransport | undefined
  #member: Member | undefined
  startCount = 0
  /** The origins with which the member's processes have tagged their proposals. */
  readonly origins = new Set<string>()
  /** The peer URL in the current configuration, at which the next process will listen. */
  peerUrl: string
  /** The peer URL at which the current process listens. */
  listensAt: string
  /** The settings that follow from the current configuration file and version. */
  readonly settings: NodeSettings
  readonly #limits: Partial<Record<SimLimit, number>> = {}
  /** The time at which the limits last changed. */
  limitsSinceMs = 0
  /** The highest feature level that the member's version knows. */
  knownLevel: number
  /**
   * True if a leader recorded `knownLevel` for this member before the cluster's level was raised
   * above it.
   */
  isLevelRecorded = true

  constructor(options: SimMemberOptions) {
    this.#options = options
    this.settings = this.#liveSettings(options.settings)
    this.knownLevel = options.settings.knownLevel
    this.peerUrl = urlOf(options.identity)
    this.listensAt = this.peerUrl
    this.identity = options.identity
    this.id = options.identity.memberId
    this.name = runName(options.identity)
    this.disk = new SimDisk({
      prng: options.prng,
      speed: options.diskSpeed,
      onCrash: (losesPower) => this.#diesInOperation(losesPower),
    })
  }

  get process(): SimProcess | undefined {
    return this.#process
  }

  /** The running Member, or undefined while none serves requests. */
  get member(): Member | undefined {
    return this.state === 'running' ? this.#member : undefined
  }

  /** Returns this member's decision on a hello from `caller`, or undefined if either is down. */
  validateHelloOf(caller: SimMember): HandshakeResult | undefined {
    const hello = caller.#transport?.hello(this.id)
    return hello === undefined ? undefined : this.#transport?.validateHello(hello)
  }

  get isUp(): boolean {
    return this.state !== 'down'
  }

  /** True if the member has ever taken part, on any disk. It writes its identity before it does. */
  get hasTakenPart(): boolean {
    this.#hasTakenPart ||= this.disk.fs.names(this.disk.root).includes('member.json')
    return this.#hasTakenPart
  }

  /** True if the member has lost the data with which it took part, so that it cannot take part. */
  get isGone(): boolean {
    return this.isLost || this.awaitsReplacement || this.diskNumber > 1
  }

  /** True if the disk is not blank, but may hold less than it once did. */
  get mayHaveLostData(): boolean {
    return this.diskNumber === 1 && this.exchangeCount > 0
  }

  get isPaused(): boolean {
    return this.#process?.isPaused === true
  }

  start(): void {
    if (this.state !== 'down' || this.isLost) return
    const { world, turnMs, network, trace, identity } = this.#options
    this.startCount++
    this.hasToldRemedy = false
    this.state = 'starting'
    this.listensAt = this.peerUrl
    const process = new SimProcess({ world, turnMs, clockRate: this.clockRate })
    const contacts = (): LostDiskDetector | undefined => this.#member?.lostDiskDetector
    const transport = new SimTransport({
      self: {
        ...identity,
        protocolVersion: PEER_PROTOCOL_VERSION,
        peerUrls: [this.listensAt],
        get directoryId() {
          return contacts()?.directoryId
        },
      },
      evidenceOf: (peer) => contacts()?.evidenceOf(peer),
      onContact: (peer) => contacts()?.admits(peer) ?? true,
      process,
      network,
      isOneOfOurs: ({ memberId, name, incarnation }) =>
        memberId === memberIdOf(identity.token, name, incarnation),
      isRemoved: (peer) => this.#member?.stateMachine.removed.has(peer) === true,
      onRemoved: () => this.#member?.onRemovalReported(),
    })
    this.#process = process
    this.#transport = transport
    this.disk.attach(process)
    trace.log(this.name, `starts, life ${this.startCount}`)
    const starter = this.#createStarter(process, transport)
    this.#starter = starter
    world.schedule({
      delayMs: 1,
      owner: process,
      run: () =>
        world.act(() => {
          starter.start().catch((error: unknown) => this.#fails(process, error))
        }),
    })
  }

  /** Changes a limit in the configuration file. Undefined restores the plan's value. */
  configure(limit: SimLimit, value: number | undefined): void {
    if (value === undefined) delete this.#limits[limit]
    else this.#limits[limit] = value
    this.limitsSinceMs = this.#options.world.nowMs
  }

  /** Makes the next process run a version that knows feature levels up to `level`. */
  exchange(level: number): void {
    // After a downgrade, the cluster may still have the higher level on record.
    this.isLevelRecorded &&= level >= this.knownLevel
    this.knownLevel = level
  }

  /** Replaces the disk with a blank one. The member must be down. */
  wipe(): void {
    // oxlint-disable-next-line typescript/no-meaningless-void-operator -- The getter has an effect.
    void this.hasTakenPart
    this.disk.exchange()
    this.diskNumber++
    this.exchangeCount++
    this.hasLog = false
    this.isDamaged = true
  }

  /** Replaces the disk with an earlier copy. The member must be down. */
  rollBack(earlier: MemoryFileSystem): void {
    this.disk.exchange(earlier)
    this.exchangeCount++
    this.isDamaged = true
  }

  /** Deletes one file of the data directory and returns its path. The member must be down. */
  loseFile(number: number): string | undefined {
    // oxlint-disable-next-line typescript/no-meaningless-void-operator -- The getter has an effect.
    void this.hasTakenPart
    const paths = this.disk.files().filter((path) => !path.endsWith('LOCK'))
    const path = paths[number % Math.max(1, paths.length)]
    if (path === undefined) return undefined
    this.disk.fs.lose(path)
    this.exchangeCount++
    this.isDamaged = true
    return path
  }

  /**
   * Simulates SIGKILL. With `survival`, the machine also loses power, and may lose unsynced data.
   */
  crash(survival: Survival | undefined): void {
    if (this.state === 'down') return
    const how = survival === undefined ? 'killed' : `loses power (${describeSurvival(survival)})`
    this.#options.trace.log(this.name, how)
    this.#end(survival === undefined)
    if (survival === undefined) this.disk.fs.kill()
    else this.disk.fs.losePower(survival)
  }

  /** Simulates SIGTERM: the member transfers leadership and stops. */
  stop(): void {
    const member = this.member
    const process = this.#process
    const starter = this.#starter
    if (member === undefined || process === undefined || starter === undefined) return
    this.state = 'stopping'
    this.#options.trace.log(this.name, 'is told to stop')
    const { world } = this.#options
    const run = async (): Promise<void> => {
      await member.transferBeforeStop(2000)
      await starter.stop()
      if (!process.isAlive) return
      this.#options.trace.log(this.name, 'stopped')
      this.#end(true)
      this.disk.fs.kill()
    }
    world.schedule({
      delayMs: 0,
      owner: process,
      run: () =>
        world.act(() => {
          run().catch((error: unknown) => this.#fails(process, error))
        }),
    })
  }

  /** Returns settings that are evaluated on every access, like those of a real member. */
  #liveSettings(settings: NodeSettings): NodeSettings {
    const limits = this.#limits
    const knownLevel = (): number => this.knownLevel
    return {
      ...settings,
      get quotaBytes() {
        return limits.quotaBytes ?? settings.quotaBytes
      },
      get snapshotLogBytes() {
        return limits.snapshotLogBytes ?? settings.snapshotLogBytes
      },
      get requestBytesMax() {
        return limits.requestBytesMax ?? settings.requestBytesMax
      },
      get knownLevel() {
        return knownLevel()
      },
    }
  }

  #createStarter(process: SimProcess, transport: SimTransport): Starter {
    const { identity, initialMembers, joins, queryPeers, findClusters } = this.#options
    const { fs, root } = this.disk
    return new Starter({
      host: this.#observer(process),
      configured: {
        ...BASE_START,
        name: identity.name,
        token: identity.token,
        advertisePeerUrls: [this.listensAt],
        initialCluster: initialMembers(),
        initialClusterState: joins ? 'existing' : 'new',
      },
      dataDir: root,
      fs,
      timers: process,
      log: simLogger((level, fields, message) => this.#log(process, level, fields, message)),
      membership: this.#membershipSource(process),
      queryPeers: (_identity, asked) => queryPeers(this, asked),
      findClusters: (asked) => findClusters(this, asked),
      openMember: (opening) => this.#open(process, transport, opening),
      onFailure: (error) => this.#fails(process, error),
      graceMs: 200,
    })
  }

  #membershipSource(process: SimProcess): MembershipSource | undefined {
    const { readMembership, identity, world } = this.#options
    if (readMembership === undefined) return undefined
    let before: string | undefined
    const read = (): Promise<string> => {
      const text = readMembership()
      if (text !== before) world.touch()
      before = text
      return Promise.resolve(text)
    }
    return new MembershipSource({
      name: identity.name,
      read,
      timers: process,
      log: simLogger((level, fields, message) => this.#log(process, level, fields, message)),
      onChange: () => undefined,
    })
  }

  #open(
    process: SimProcess,
    transport: SimTransport,
    { directory, plan, ...rest }: OpenMemberOptions,
  ): Promise<Member> {
    const { prng } = this.#options
    const seed = prng.next(2 ** 32)
    const origin = originOf(prng)
    this.origins.add(origin)
    return Member.open({
      isListFromDns: false,
      directory,
      initialMembers: plan.members,
      joinPeers: plan.peers,
      attributes: { peerUrls: [this.listensAt], clientUrls: [], apiUrls: [], version: 'sim' },
      settings: this.settings,
      logins: SIM_LOGINS,
      fs: this.disk.fs,
      transport,
      clock: process,
      timers: process,
      prng: new SeededPrng(seed),
      log: simLogger((level, fields, message) => this.#log(process, level, fields, message)),
      origin,
      ...rest,
    })
  }

  /** Receives the notifications that a real member's front ends would receive. */
  #observer(process: SimProcess): StartObserver {
    return {
      enter: () => undefined,
      found: () => undefined,
      attach: (member) => {
        this.#member = member
      },
      complete: () => this.#runs(process),
      park: (directory) => this.#parks(process, directory),
      stopped: () => undefined,
    }
  }

  #runs(process: SimProcess): void {
    const member = this.#member
    if (!process.isAlive || member === undefined) return
    this.state = 'running'
    const { applied, lastIndex, term } = member.status()
    const { trace, world } = this.#options
    trace.log(this.name, `runs: applied ${applied}, log to ${lastIndex}, term ${term}`)
    world.touch()
  }

  #parks(process: SimProcess, { state, code, detail = '' }: DataDirectoryStatus): void {
    if (!process.isAlive) return
    this.state = 'parked'
    if (state === 'Tombstoned') this.isRemoved = true
    const { world, onDeath } = this.#options
    world.touch()
    const error = new RaftbaseError(code as ErrorCode, detail)
    if (state === 'Corrupt') onDeath(this, error)
    if (state !== 'AwaitingReplacement') return
    this.awaitsReplacement = true
    if (isBug(this, error)) world.fail(error)
  }

  #log(process: SimProcess, ...line: Parameters<LogSink>): void {
    if (!process.isAlive) return
    const { trace, nameOf, onLog } = this.#options
    const [level, fields, message] = line
    if (level === 'warn' && 'cure' in fields) this.hasToldRemedy = true
    if (trace.isOn && (level !== 'debug' || trace.isFull)) {
      trace.log(this.name, `${message} ${describeFields(fields, nameOf)}`)
    }
    onLog(this, ...line)
  }

  /** Kills the process in the middle of a disk operation. */
  #diesInOperation(losesPower: boolean): void {
    const { world, trace, prng } = this.#options
    const process = this.#process
    process?.kill()
    trace.log(this.name, `dies in an operation of its disk${losesPower ? ', with its power' : ''}`)
    world.schedule({
      delayMs: 0,
      run: () =>
        world.act(() => {
          this.#ends(process, undefined)
          if (losesPower) this.disk.fs.losePower(prng)
        }),
    })
  }

  /** Ends the process with this error. Errors from a dead process are ignored. */
  #fails(process: SimProcess, cause: unknown): void {
    if (process.isAlive) this.#ends(process, cause)
  }

  /** Handles a process that has exited by itself. */
  #ends(process: SimProcess | undefined, cause: unknown): void {
    if (process === undefined || process !== this.#process || this.state === 'down') return
    this.#options.trace.log(this.name, `ends: ${describeFields({ cause }, this.#options.nameOf)}`)
    this.#end(true)
    this.disk.fs.kill()
    this.#options.world.touch()
    if (hasCode(cause, 'MEMBER_REMOVED')) this.isRemoved = true
    if (hasCode(cause, 'AWAITING_REPLACEMENT')) this.awaitsReplacement = true
    this.#options.onDeath(this, cause)
  }

  #end(isNoticed: boolean): void {
    this.#process?.kill()
    this.#transport?.vanish(isNoticed)
    this.#process = undefined
    this.#transport = undefined
    this.#member = undefined
    this.#starter = undefined
    this.state = 'down'
  }
}

/** Returns the member's name in the run. Later incarnations have their number appended. */
function runName({ name, incarnation }: Identity): string {
  return incarnation === 1 ? name : `${name}#${incarnation}`
}

export function urlOf({ name, incarnation }: Pick<Identity, 'name' | 'incarnation'>): string {
  return `http://${name}.${incarnation}.sim:2380`
}

function originOf(prng: Prng): string {
  const half = (): string =>
    prng
      .next(2 ** 32)
      .toString(16)
      .padStart(8, '0')
  return half() + half()
}

function describeSurvival(survival: Survival): string {
  return typeof survival === 'string' ? `${survival} of the unflushed kept` : 'some of it torn'
}
