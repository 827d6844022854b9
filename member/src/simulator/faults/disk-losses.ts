// Disks that members lose and start again without: whole, in part, or exchanged for an earlier copy of themselves, also while all the
// others lose their power. What the manual promises bounds it (docs/operations.md): a blank founder must find enough others with a
// log to tell it from a new cluster, and nobody finds out about an old copy but those who recall more. So what is forgotten in part
// is on every other disk.

import type { SimCluster } from '../cluster.ts'
import type { FaultAction } from './fault-plan.ts'
import type { SimMember } from '../member.ts'

export type DiskLoss = Extract<FaultAction, { type: 'wipe' | 'loseDisk' }>

/** Between two looks at whether the others have all that a disk may forget, and how many there are. */
const POLL_MS = 40
const POLLS_MAX = 100

export class DiskLosses {
  readonly #cluster: SimCluster
  /** Runs something later in the life of a member that faults may still touch then. */
  readonly #after: (ms: number, member: SimMember, run: () => void) => void
  /** Whether the time of faults is over: nothing is lost any more. */
  readonly #isOver: () => boolean

  constructor(
    cluster: SimCluster,
    after: (ms: number, member: SimMember, run: () => void) => void,
    isOver: () => boolean,
  ) {
    this.#cluster = cluster
    this.#after = after
    this.#isOver = isOver
  }

  inject(member: SimMember, action: DiskLoss): void {
    if (action.type === 'wipe') return this.#wipe(member, [action.downMs])
    const { how, downMs, file, ageMs } = action
    switch (how) {
      case 'whole':
        return this.#wipe(member, downMs)
      case 'part':
        return this.#onceReplicated(member, POLLS_MAX, () => {
          member.crash(undefined)
          const lost = member.loseFile(file)
          this.#restart(member, `has lost ${lost ?? 'nothing'}`, downMs)
        })
      default: {
        if (member.member === undefined) return
        const copy = member.disk.fs.clone()
        const { diskNumber } = member
        this.#after(ageMs, member, () => {
          if (member.diskNumber !== diskNumber) return
          this.#onceReplicated(member, POLLS_MAX, () => {
            member.crash(undefined)
            member.rollBack(copy)
            this.#restart(member, 'has an old copy of its disk', downMs)
          })
        })
      }
    }
  }

  /** If a majority of disks is left, and somebody can tell it that the cluster exists. */
  #wipe(member: SimMember, downMs: readonly number[]): void {
    const cluster = this.#cluster
    if (!this.#canDetectWipe(member)) return
    if (member.isRemoved || !member.hasTakenPart) return
    if (!cluster.hasQuorum((other) => other !== member && isIntact(other))) return
    member.crash(undefined)
    member.wipe()
    this.#restart(member, 'comes back with a blank disk', downMs)
  }

  /** One time for the member alone; of several, the others lose their power too, and each has its own. */
  #restart(member: SimMember, what: string, downMs: readonly number[]): void {
    const { members, trace } = this.#cluster
    trace.log(member.name, what)
    const first = members.indexOf(member)
    for (const [i, ms] of downMs.entries()) {
      const other = members[(first + i) % members.length]!
      if (i >= members.length) return
      other.crash('none')
      this.#after(ms, other, () => other.start())
    }
  }

  /** Its membership file; else founders with a log: where those that it needs may all be blank, nothing tells it from a new one. */
  #canDetectWipe(member: SimMember): boolean {
    const { plan, operator, fileLagMs, members } = this.#cluster
    if (plan.hasMembershipFile && operator.fileVersion(fileLagMs).phase === 'Running') return true
    if (!this.#cluster.isInitialMember(member)) return true
    const initialMembers = members.filter((other) => this.#cluster.isInitialMember(other))
    const blank = initialMembers.filter((other) => other !== member && !other.hasLog)
    return blank.length < Math.floor(initialMembers.length / 2)
  }

  /** As soon as each other member is in its term, with all that it has: then no majority needs what its disk forgets. */
  #onceReplicated(member: SimMember, pollsLeft: number, run: () => void): void {
    if (pollsLeft === 0 || this.#isOver() || member.isGone || member.isDamaged) return
    if (this.#isReplicated(member)) return run()
    this.#after(POLL_MS, member, () => this.#onceReplicated(member, pollsLeft - 1, run))
  }

  #isReplicated(member: SimMember): boolean {
    const own = member.member?.driver.raft.status()
    if (own === undefined) return false
    return this.#cluster.current.every((other) => {
      const raft = other.member?.driver.raft
      if (other === member) return true
      if (raft === undefined || !isIntact(other) || other.isDamaged) return false
      const { term, committed, persistedIndex } = raft.status()
      const isSettled = raft.role === 'leader' || raft.role === 'follower'
      return isSettled && term === own.term && Math.min(committed, persistedIndex) >= own.lastIndex
    })
  }
}

function isIntact({ isGone, mayHaveLostData }: SimMember): boolean {
  return !isGone && !mayHaveLostData
}
