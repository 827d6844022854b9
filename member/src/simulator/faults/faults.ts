// Injects the faults of a plan, and ends them. For the liveness phase it makes a majority healthy
// and connected, and leaves all other faults in place.

import { quorumOf } from '../../../../lib/health.ts'
import { type Prng, SeededPrng } from '../../../../lib/prng.ts'
import type { Survival } from '../environment/memory-inode.ts'
import type { SimCluster } from '../cluster.ts'
import { DiskLosses } from './disk-losses.ts'
import { describeFault, type Fault, type FaultAction } from './fault-plan.ts'
import type { SimMember } from '../member.ts'
import { changeMembership } from './membership.ts'
import type { NetworkProfile } from '../environment/network.ts'
import { Moments } from './moments.ts'
import { Operations } from './operations.ts'

type ActionOf<Type extends FaultAction['type']> = Extract<FaultAction, { type: Type }>

/** One corruption in three hits the first bytes of a file, up to this many. */
const PAGE_BYTES = 4096
/** The interval at which a stopping member is polled, to restart it once it is down. */
const STOP_POLL_MS = 50

export class FaultInjector {
  readonly #cluster: SimCluster
  readonly #prng: Prng
  readonly #baseProfile: NetworkProfile
  readonly #operations: Operations
  readonly #diskLosses: DiskLosses
  readonly #moments: Moments
  /** The members that stay healthy from now on. It is undefined while faults come and go. */
  #healthy: ReadonlySet<SimMember> | undefined
  /** True once no new fault may begin. */
  #isOver = false
  /**
   * The number of faults injected so far, including those that had no effect because their member
   * was down, full or damaged.
   */
  injectedCount = 0

  constructor(cluster: SimCluster) {
    this.#cluster = cluster
    this.#prng = cluster.fork()
    this.#baseProfile = cluster.plan.network
    const after = (ms: number, member: SimMember, run: () => void): void =>
      this.#after(ms, [member], run)
    this.#operations = new Operations(cluster, after)
    this.#diskLosses = new DiskLosses(cluster, after, () => this.#isOver)
    this.#moments = new Moments(cluster, (action) => this.#inject({ atMs: cluster.nowMs, action }))
    cluster.restartDelayMs = (member) =>
      this.#staysFaulty(member) ? undefined : 50 + this.#prng.next(2000)
  }

  /** Schedules each fault for its time. */
  schedule(faults: readonly Fault[]): void {
    const { world } = this.#cluster
    for (const fault of faults) {
      const delayMs = fault.atMs - world.nowMs
      world.schedule({ delayMs, run: () => world.act(() => this.#inject(fault)) })
    }
  }

  /** Ends the faults of these members and of the links between them. All other faults remain. */
  keepHealthy(healthy: readonly SimMember[]): void {
    const { network, members } = this.#cluster
    this.#isOver = true
    this.#healthy = new Set(healthy)
    // The leader may need one of the other members, which may in turn need a snapshot.
    for (const { disk } of members) disk.hurrySnapshots()
    this.#cluster.log(`healthy from now on: ${healthy.map(({ name }) => name).join(' ')}`)
    for (const one of healthy) for (const other of healthy) network.heal(one.id, other.id)
    // A real connection delays messages but does not lose them forever, so a storm of losses ends.
    network.profile = this.#baseProfile
    network.bytesPerMs = Infinity
    network.dropDuplicates()
    this.#cluster.fileLagMs = 0
    network.clean = new Set(healthy.map(({ id }) => id))
    for (const member of healthy) this.#heal(member)
  }

  /** Ends all faults. */
  healAll(): void {
    const { network, members } = this.#cluster
    this.#isOver = true
    this.#cluster.log('everything heals')
    this.#healthy = new Set()
    network.healAll()
    network.profile = { ...this.#baseProfile, lost: 0, doubled: 0 }
    network.bytesPerMs = Infinity
    network.clean = undefined
    this.#healthy = undefined
    for (const member of members) this.#heal(member)
  }

  #heal(member: SimMember): void {
    const { disk } = member
    disk.release()
    disk.slowness = 1
    disk.hurrySnapshots()
    disk.disarm()
    disk.freeSpace()
    this.#operations.settle(member)
    member.process?.resume()
    this.#startOnceDown(member)
  }

  /** Restarts a stopping member as soon as it is down, without waiting for the end of its fault. */
  #startOnceDown(member: SimMember): void {
    if (member.state !== 'stopping') return member.start()
    this.#after(STOP_POLL_MS, [member], () => this.#startOnceDown(member))
  }

  #staysFaulty(member: SimMember): boolean {
    return this.#healthy !== undefined && !this.#healthy.has(member)
  }

  #inject(fault: Fault): void {
    if (this.#healthy !== undefined) return
    this.#cluster.log(`FAULT ${describeFault(fault)}`)
    this.injectedCount++
    const { action } = fault
    switch (action.type) {
      case 'kill':
        return this.#kill(this.#memberAt(action.member), action)
      case 'killLeader':
        return this.#kill(this.#cluster.leader, action)
      case 'killAll':
        for (const member of this.#cluster.members) this.#kill(member, action)
        return
      case 'stop':
        return this.#stop(action)
      case 'pause':
        return this.#pause(this.#memberAt(action.member), action.ms)
      case 'pauseLeader':
        return this.#pause(this.#cluster.leader, action.ms)
      case 'transfer':
        return this.#transfer(action)
      case 'membership':
        return changeMembership(this.#cluster, action)
      case 'configure':
      case 'exchange':
      case 'finalize':
      case 'move':
        return this.#operations.inject(action)
      case 'wipe':
      case 'loseDisk':
        return this.#diskLosses.inject(this.#memberAt(action.member), action)
      case 'await':
        return this.#moments.expect(action)
      case 'narrow':
        return this.#narrow(action)
      case 'startRemoved': {
        const gone = this.#cluster.members.filter(({ isRemoved }) => isRemoved)
        return gone[action.member % Math.max(1, gone.length)]?.start()
      }
      case 'partition':
      case 'isolate':
      case 'isolateLeader':
      case 'cutLink':
      case 'swizzle':
      case 'reset':
      case 'storm':
        return this.#disturbNetwork(action)
      default:
        return this.#disturbMember(action)
    }
  }

  #memberAt(number: number): SimMember {
    const { members } = this.#cluster
    return members[number % members.length]!
  }

  /** Runs `undo` after `ms`, unless by then one of the members is meant to stay faulty. */
  #after(ms: number, members: readonly SimMember[], undo: () => void): void {
    const { world } = this.#cluster
    const run = (): void => {
      if (members.some((member) => this.#staysFaulty(member))) return
      world.act(undo)
    }
    world.schedule({ delayMs: ms, run })
  }

  // Processes

  #kill(
    member: SimMember | undefined,
    { losesPower, downMs }: ActionOf<'kill'> | ActionOf<'killLeader'> | ActionOf<'killAll'>,
  ): void {
    if (member === undefined || !member.isUp) return
    const survival: Survival | undefined =
      losesPower === 'no' ? undefined : losesPower === 'torn' ? this.#prng : losesPower
    member.crash(survival)
    this.#after(downMs, [member], () => member.start())
  }

  #stop({ member: number, downMs }: ActionOf<'stop'>): void {
    const member = this.#memberAt(number)
    if (member.member === undefined || member.isPaused) return
    member.stop()
    // A supervisor would kill a process that hangs while stopping.
    this.#after(4000, [member], () => {
      if (member.state === 'stopping') member.crash(undefined)
    })
    this.#after(4000 + downMs, [member], () => member.start())
  }

  #pause(member: SimMember | undefined, ms: number): void {
    const process = member?.process
    if (member === undefined || process === undefined || process.isPaused) return
    process.pause()
    this.#cluster.trace.log(member.name, 'is paused')
    this.#after(ms, [member], () => {
      if (!process.isAlive) return
      this.#cluster.trace.log(member.name, 'goes on')
      process.resume()
    })
  }

  #transfer({ target }: ActionOf<'transfer'>): void {
    const { leader, world } = this.#cluster
    const member = leader?.member
    if (member === undefined || leader?.isPaused === true) return
    const to = this.#successorOf(leader!, target)
    member.transferLeader(to.id, { timeoutMs: 2000 }).catch((error: unknown) => {
      if (!(error instanceof Error && 'code' in error)) world.fail(error)
    })
  }

  /**
   * Picks any member, even one that the leader will refuse. If a fault waits for a leadership
   * transfer, picks another voter so that the transfer begins.
   */
  #successorOf(leader: SimMember, target: number): SimMember {
    if (!this.#moments.expects('handingOver')) return this.#memberAt(target)
    const { voters } = leader.member!.stateMachine.confState
    const others = this.#cluster.members.filter(({ id }) => id !== leader.id && voters.includes(id))
    return others[target % Math.max(1, others.length)] ?? leader
  }

  // The network

  #disturbNetwork(
    action:
      | ActionOf<'partition'>
      | ActionOf<'isolate'>
      | ActionOf<'isolateLeader'>
      | ActionOf<'cutLink'>
      | ActionOf<'swizzle'>
      | ActionOf<'reset'>
      | ActionOf<'storm'>,
  ): void {
    const { members, leader, network } = this.#cluster
    switch (action.type) {
      case 'partition': {
        const side = (member: SimMember): number => (action.sides >> members.indexOf(member)) & 1
        return this.#cut(action.ms, (from, to) => side(from) !== side(to))
      }
      case 'isolate':
      case 'isolateLeader': {
        const one = action.type === 'isolate' ? this.#memberAt(action.member) : leader
        const { direction } = action
        return this.#cut(
          action.ms,
          (from, to) => (from === one && direction !== 'in') || (to === one && direction !== 'out'),
        )
      }
      case 'cutLink': {
        const [a, b] = [this.#memberAt(action.from), this.#memberAt(action.to)]
        return this.#cut(action.ms, (from, to) => from === a && to === b)
      }
      case 'swizzle':
        return this.#swizzle(action)
      case 'reset':
        return network.reset(this.#memberAt(action.from).id, this.#memberAt(action.to).id)
      default:
        return this.#storm(action)
    }
  }

  #cut(ms: number, isCut: (from: SimMember, to: SimMember) => boolean): void {
    const { members, network } = this.#cluster
    for (const from of members) {
      for (const to of members) {
        if (from === to || !isCut(from, to)) continue
        network.cut(from.id, to.id)
        this.#after(ms, [from, to], () => network.heal(from.id, to.id))
      }
    }
  }

  #swizzle({ order, ms }: ActionOf<'swizzle'>): void {
    const { members, network, world } = this.#cluster
    const prng = new SeededPrng(order)
    const chosen = members.filter(() => prng.next(2) === 0)
    for (const member of chosen) {
      const others = members.filter((other) => other !== member)
      world.schedule({
        delayMs: prng.next(1 + ms / 2),
        run: () => {
          if (this.#healthy !== undefined) return
          for (const other of others) {
            network.cut(member.id, other.id)
            network.cut(other.id, member.id)
          }
        },
      })
      for (const other of others) {
        this.#after(ms / 2 + prng.next(1 + ms / 2), [member, other], () => {
          network.heal(member.id, other.id)
          network.heal(other.id, member.id)
        })
      }
    }
  }

  #storm({ lost, delayMs, ms }: ActionOf<'storm'>): void {
    const { network } = this.#cluster
    network.profile = {
      ...this.#baseProfile,
      lost,
      delayMaxMs: this.#baseProfile.delayMaxMs + delayMs,
    }
    this.#after(ms, [], () => {
      if (this.#healthy === undefined) network.profile = this.#baseProfile
    })
  }

  #narrow({ bytesPerMs, ms }: ActionOf<'narrow'>): void {
    const { network } = this.#cluster
    network.bytesPerMs = bytesPerMs
    this.#after(ms, [], () => {
      network.bytesPerMs = Infinity
    })
  }

  // One member

  #disturbMember(
    action:
      | ActionOf<'slowDisk'>
      | ActionOf<'hangDisk'>
      | ActionOf<'armDisk'>
      | ActionOf<'fillDisk'>
      | ActionOf<'rot'>
      | ActionOf<'jumpClock'>,
  ): void {
    const member = this.#memberAt(action.member)
    const { disk } = member
    switch (action.type) {
      case 'slowDisk':
        disk.slowness = action.times
        return this.#after(action.ms, [member], () => {
          disk.slowness = 1
        })
      case 'hangDisk':
        disk.hang()
        return this.#after(action.ms, [member], () => disk.release())
      case 'armDisk':
        return disk.arm({
          type: action.fault,
          countdown: action.countdown,
          keptOf256: action.keptOf256,
        })
      case 'fillDisk':
        disk.fill()
        return this.#after(action.ms, [member], () => disk.freeSpace())
      case 'rot':
        return this.#rot(member, action)
      default:
        member.process?.jumpWallClock(action.byMs)
    }
  }

  /** Corrupts one stored byte, provided that a majority of disks stays intact. */
  #rot(member: SimMember, { file, at }: ActionOf<'rot'>): void {
    const { members } = this.#cluster
    const damaged = members.filter(
      (other) => (other.isDamaged || other.isGone) && other !== member,
    ).length
    if (2 * (damaged + 1) >= members.length) return
    const paths = member.disk.files().filter((path) => !path.endsWith('LOCK'))
    const path = paths[file % Math.max(1, paths.length)]
    if (path === undefined) return
    const bytes = member.disk.fs.contents(path)
    const used = bytes.findLastIndex((byte) => byte !== 0) + 1
    if (used === 0) return
    const place = at % 3 === 0 ? at % Math.min(used, PAGE_BYTES) : at % used
    member.disk.fs.damage(path, place, 1 << (at % 8))
    member.isDamaged = true
    this.#cluster.trace.log(member.name, `byte ${place} of ${path} is damaged`)
  }
}

/** Picks a random majority from the members whose disks are intact. */
export function someMajority(
  members: readonly SimMember[],
  voterCount: number,
  prng: Prng,
): readonly SimMember[] {
  // A member that has never taken part may have to wait for one that is down.
  const whole = members.filter(
    (member) => !member.isDamaged && !member.isGone && member.hasTakenPart,
  )
  const needed = quorumOf(voterCount)
  const left = [...whole]
  const chosen: SimMember[] = []
  while (left.length > 0 && (chosen.length < needed || prng.next(4) === 0)) {
    chosen.push(...left.splice(prng.next(left.length), 1))
  }
  return members.filter((member) => chosen.includes(member))
}
