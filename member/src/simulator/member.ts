// One member of a simulated cluster across its lives: its disk stays, its process comes and goes. Starts the production
// Member with the simulation's clock, timers, disk, network and randomness, and notices how each life ends.

import type { InitialMember } from '../../../lib/contracts/identity.ts'
import { type ErrorCode, hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { type Identity, memberIdOf } from '../node/identity.ts'
import type { FoundCluster } from '../node/start/join-plan.ts'
import { Member } from '../node/member.ts'
import type { DataDirectoryStatus } from '../node/types.ts'
import { MembershipSource } from '../node/start/membership-source.ts'
import type { Contacts } from '../node/start/contacts.ts'
import type { PeerKnowledge } from '../node/start/founding.ts'
import { type OpenMemberOptions, type StartObserver, Starter } from '../node/start/starter.ts'
import type { NodeSettings } from '../node/settings.ts'
import type { MemberId } from '../raft/types.ts'
import type { HandshakeResult } from '../transport/handshake.ts'
import { PEER_PROTOCOL_VERSION } from '../transport/options.ts'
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

/** Parked: its process is up, and takes no part. */
export type ProcessState = 'down' | 'starting' | 'running' | 'parked' | 'stopping'

/** What may change while it runs, as its configuration file has it. */
export type SimLimit = 'quotaBytes' | 'snapshotLogBytes' | 'requestBytesMax'

export interface SimMemberOptions {
  readonly world: World
  readonly network: SimNetwork
  readonly trace: Trace
  readonly prng: Prng
  readonly identity: Identity
  /** Whom the cluster is made of; of one that joins by its settings, whom it is made of today. */
  readonly initialMembers: () => readonly InitialMember[]
  /** It joins a cluster that exists. */
  readonly joins: boolean
  /** The text of its membership file; without one its settings are all it has. */
  readonly readMembership: (() => string) | undefined
  /** Asks the other members, as one with a blank disk does. */
  readonly askPeers: (
    asking: SimMember,
    asked: readonly InitialMember[],
  ) => Promise<readonly PeerKnowledge[]>
  /** Asks them who belongs to the cluster, as one does that joins by its settings. */
  readonly askForCluster: (
    asking: SimMember,
    asked: readonly InitialMember[],
  ) => Promise<readonly FoundCluster[]>
  readonly settings: NodeSettings
  readonly diskSpeed: DiskSpeed
  readonly turnMs: number
  readonly nameOf: (id: MemberId) => string
  /** Sees what each life says in its log. */
  readonly onLog: (member: SimMember, ...line: Parameters<LogSink>) => void
  /** A life has ended that nobody had asked to end. */
  readonly onDeath: (member: SimMember, cause: unknown) => void
}

export class SimMember {
  readonly #options: SimMemberOptions
  readonly disk: SimDisk
  readonly identity: Identity
  readonly id: MemberId
  readonly name: string
  state: ProcessState = 'down'
  /** How fast the clock of its next life runs. */
  clockRate = 1
  /** Its disk holds damage that was put there: it may refuse to start, for good. */
  isDamaged = false
  /** A test has changed its state behind the back of the log. */
  hasChangedMemory = false
  /** It refused to start because of damage. */
  isLost = false
  /** It learned that it was removed, and has said so on its disk. */
  isRemoved = false
  /** Grows when its disk is exchanged for a blank one. */
  diskNumber = 1
  /** Grows whenever its disk is exchanged, or loses a part. */
  exchangeCount = 0
  /** It has said that its disk is not the one that others know. */
  awaitsReplacement = false
  /** Some life of it, on this disk, has stored entries. */
  hasLog = false
  #hasTakenPart = false
  #starter: Starter | undefined
  #process: SimProcess | undefined
  #transport: SimTransport | undefined
  #member: Member | undefined
  startCount = 0
  /** What its lives call themselves in the requests that they propose. */
  readonly origins = new Set<string>()
  /** Where its next life is reached, and its configuration of today says. */
  peerUrl: string
  /** Where this life is reached. */
  listensAt: string
  /** As its configuration file has them now, and its program. */
  readonly settings: NodeSettings
  readonly #limits: Partial<Record<SimLimit, number>> = {}
  /** Since when its limits are what they are. */
  limitsSinceMs = 0
  /** The highest feature level that its program knows. */
  knownLevel: number
  /** Whoever led has recorded that it knows no more than it does, before the cluster was raised above that. */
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

  /** The running Member; undefined while there is none that answers. */
  get member(): Member | undefined {
    return this.state === 'running' ? this.#member : undefined
  }

  /** What it answers somebody of that end who calls it under its own id; undefined while it does not listen. */
  validateHelloOf(caller: SimMember): HandshakeResult | undefined {
    const hello = caller.#transport?.hello(this.id)
    return hello === undefined ? undefined : this.#transport?.validateHello(hello)
  }

  get isUp(): boolean {
    return this.state !== 'down'
  }

  /** Some life of it did take part, on whichever disk: it puts its identity on one first. */
  get hasTakenPart(): boolean {
    this.#hasTakenPart ||= this.disk.fs.names(this.disk.root).includes('member.json')
    return this.#hasTakenPart
  }

  /** What it took part with is lost: it takes no part. */
  get isGone(): boolean {
    return this.isLost || this.awaitsReplacement || this.diskNumber > 1
  }

  /** Its disk may hold less than it once did, though it is not blank. */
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
    this.state = 'starting'
    this.listensAt = this.peerUrl
    const process = new SimProcess({ world, turnMs, clockRate: this.clockRate })
    const contacts = (): Contacts | undefined => this.#member?.contacts
    const transport = new SimTransport({
      self: {
        ...identity,
        protocolVersion: PEER_PROTOCOL_VERSION,
        peerUrls: [this.listensAt],
        get life() {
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
      onRemoved: () => this.#member?.removedBy(),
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

  /** Its configuration file says so from now on; undefined: what the plan says. */
  configure(limit: SimLimit, value: number | undefined): void {
    if (value === undefined) delete this.#limits[limit]
    else this.#limits[limit] = value
    this.limitsSinceMs = this.#options.world.nowMs
  }

  /** Its next life is of a program that knows this level and no higher one. */
  exchange(level: number): void {
    // Somebody may still believe that it knows more.
    this.isLevelRecorded &&= level >= this.knownLevel
    this.knownLevel = level
  }

  /** Its disk is exchanged for a blank one; it must be down. */
  wipe(): void {
    void this.hasTakenPart
    this.disk.exchange()
    this.diskNumber++
    this.exchangeCount++
    this.hasLog = false
    this.isDamaged = true
  }

  /** Its disk is exchanged for an earlier copy of itself; it must be down. */
  rollBack(earlier: MemoryFileSystem): void {
    this.disk.exchange(earlier)
    this.exchangeCount++
    this.isDamaged = true
  }

  /** Some file of its directory is gone; it must be down. Returns which. */
  loseFile(number: number): string | undefined {
    void this.hasTakenPart
    const paths = this.disk.files().filter((path) => !path.endsWith('LOCK'))
    const path = paths[number % Math.max(1, paths.length)]
    if (path === undefined) return undefined
    this.disk.fs.lose(path)
    this.exchangeCount++
    this.isDamaged = true
    return path
  }

  /** KILL; with `survival`, the machine loses power as well and what was not flushed is at its mercy. */
  crash(survival: Survival | undefined): void {
    if (this.state === 'down') return
    const how = survival === undefined ? 'killed' : `loses power (${describeSurvival(survival)})`
    this.#options.trace.log(this.name, how)
    this.#end(survival === undefined)
    if (survival === undefined) this.disk.fs.kill()
    else this.disk.fs.losePower(survival)
  }

  /** TERM: hands leadership over and stops. */
  stop(): void {
    const member = this.member
    const process = this.#process
    const starter = this.#starter
    if (member === undefined || process === undefined || starter === undefined) return
    this.state = 'stopping'
    this.#options.trace.log(this.name, 'is told to stop')
    const { world } = this.#options
    const run = async (): Promise<void> => {
      await member.handOver(2000)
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

  /** Asked anew each time, as those of a real member are. */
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
    const { identity, initialMembers, joins, askPeers, askForCluster } = this.#options
    const { fs, root } = this.disk
    return new Starter({
      host: this.#observer(process),
      configured: {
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
      askPeers: (_identity, asked) => askPeers(this, asked),
      askForCluster: (asked) => askForCluster(this, asked),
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

  /** What the front ends of a real member would be told. */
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
    if (trace.isOn && (level !== 'debug' || trace.isFull)) {
      trace.log(this.name, `${message} ${describeFields(fields, nameOf)}`)
    }
    onLog(this, ...line)
  }

  /** A disk operation in the middle of which the process was to die. */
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

  /** What a dead process still says is nobody's business. */
  #fails(process: SimProcess, cause: unknown): void {
    if (process.isAlive) this.#ends(process, cause)
  }

  /** This life has ended by itself. */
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

/** What a run calls it: of several that had one name, the later ones by their incarnation. */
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
