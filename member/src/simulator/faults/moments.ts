// Faults that wait for a state instead of a time. As soon as a member reaches the state, the fault
// hits it. Most of these states last a few milliseconds, so randomly timed faults miss them.

import type { SimCluster } from '../cluster.ts'
import type { FaultAction, Moment } from './fault-plan.ts'
import type { SimMember } from '../member.ts'
import type { Owner } from '../environment/world.ts'

type Awaited = Extract<FaultAction, { type: 'await' }>

/**
 * Tests whether a running member is at each moment. A moment that is added here and to `Moment` is
 * drawn like the others.
 */
const IS_AT: Readonly<Record<Moment, (member: SimMember) => boolean>> = {
  joint: ({ member }) => member!.stateMachine.confState.votersOutgoing.length > 0,
  handingOver: ({ member }) => member!.driver.raft.status().transferTarget !== undefined,
  savingSnapshot: ({ member }) => member!.isSavingSnapshot,
  installingSnapshot: ({ member, disk }) => !member!.isSavingSnapshot && disk.changes('/snap/'),
  applying: ({ member }) => {
    const { committed, applied } = member!.driver.raft.status()
    return committed > applied
  },
  rollingSegment: ({ disk }) => disk.changes('/wal/', ['create', 'rename', 'unlink']),
}

export class Moments {
  readonly #cluster: SimCluster
  readonly #inject: (action: FaultAction) => void
  #awaited: readonly Awaited[] = []

  constructor(cluster: SimCluster, inject: (action: FaultAction) => void) {
    this.#cluster = cluster
    this.#inject = inject
    cluster.world.observe((owner) => this.#check(owner))
  }

  expect(action: Awaited): void {
    this.#awaited = [...this.#awaited, action]
  }

  /** True if a fault is waiting for this moment. */
  expects(moment: Moment): boolean {
    return this.#awaited.some((action) => action.moment === moment)
  }

  #check(owner: Owner | undefined): void {
    if (owner === undefined || this.#awaited.length === 0) return
    const { members, world, trace } = this.#cluster
    const member = members.find(({ process }) => process === owner)
    if (member?.member === undefined) return
    const now = this.#awaited.filter(({ moment }) => IS_AT[moment](member))
    if (now.length === 0) return
    this.#awaited = this.#awaited.filter((action) => !now.includes(action))
    for (const action of now) {
      trace.log(member.name, `is at the moment ${action.moment}`)
      const subject = this.#subject(action, member)
      const run = (): void => this.#inject(this.#consequence(action, subject))
      world.schedule({ delayMs: action.lateMs, run: () => world.act(run) })
    }
  }

  /**
   * Picks the member at the moment or, for a leadership transfer, possibly its target, whose
   * failure also fails the transfer.
   */
  #subject({ moment, which }: Awaited, member: SimMember): SimMember {
    if (moment !== 'handingOver' || which < 32) return member
    const target = member.member!.driver.raft.status().transferTarget
    return this.#cluster.members.find(({ id }) => id === target) ?? member
  }

  #consequence({ what, which, ms }: Awaited, subject: SimMember): FaultAction {
    const member = this.#cluster.members.indexOf(subject)
    switch (what) {
      case 'kill':
        return { type: 'kill', member, losesPower: 'no', downMs: ms }
      case 'losePower':
        return { type: 'kill', member, losesPower: 'torn', downMs: ms }
      case 'pause':
        return { type: 'pause', member, ms }
      case 'isolate': {
        const direction = (['both', 'in', 'out'] as const)[which % 3]!
        return { type: 'isolate', member, direction, ms }
      }
      default:
        return { type: 'partition', sides: this.#sides(subject, which), ms }
    }
  }

  /**
   * Returns a partition, with one bit per member. In a joint configuration, the subject's side has
   * the members that belong only to one of the two halves.
   */
  #sides(subject: SimMember, which: number): number {
    const confState = subject.member?.stateMachine.confState
    if (confState === undefined || confState.votersOutgoing.length === 0) return which
    const { voters, votersOutgoing } = confState
    const [one, other] = which % 2 === 0 ? [voters, votersOutgoing] : [votersOutgoing, voters]
    const isWithIt = (member: SimMember): boolean =>
      member === subject || (one.includes(member.id) && !other.includes(member.id))
    return this.#cluster.members.reduce((bits, each, i) => bits | (isWithIt(each) ? 1 << i : 0), 0)
  }
}
