// A migration that stops the writers itself: it copies keys and users, fences the source, and
// switches. The transaction that removes the target's bookkeeping keys decides which cluster has
// the data. A fence is lifted only once the run that raised it can no longer commit that.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { randomId } from '../../../../lib/prng.ts'
import { decodeOwner } from './bookkeeping.ts'
import type { Copy } from './copy.ts'
import {
  fencesOf,
  isFenceFor,
  liftFences,
  mustRefuseWrites,
  newFence,
  raiseFence,
} from './fence.ts'
import { listLeases, revokeLeases } from './leases.ts'
import { countKeys, currentRevision } from './pages.ts'
import type { Report } from './progress.ts'
import type { Side } from './side.ts'
import { type Switched, switchOver } from './switch.ts'
import { readBookkeeping, TakenOver, Target } from './target.ts'
import { UserCopy } from './users.ts'

/** The source is fenced once a round of catching up takes no longer than this. */
const LAG_MS_MAX = 1000

export interface Moved extends Switched {
  readonly users: number
  /** The source's users that were not copied, such as root. */
  readonly skippedUsers: readonly string[]
  /** The time from the fence until the target let the users in, if this run raised the fence. */
  readonly pausedMs?: number
}

export interface Preparation {
  /** True if the target has data because it once moved to the source. That data is replaced. */
  readonly isWayBack: boolean
  /** This is called after all other checks, and before the first write to the target. */
  readonly prepare: () => Promise<void>
}

interface Sides {
  readonly source: Side
  readonly target: Side
}

interface MoveOptions extends Sides {
  /** Connections that no signal aborts, so that an interrupted move can lift its fence. */
  readonly steady: Sides
  readonly canRaise: boolean
  readonly report: Report
  readonly claim: (preparation: Preparation) => Promise<Copy>
}

export class Move {
  readonly #options: MoveOptions
  readonly #users: UserCopy
  /** The source's fences that this run lifts if it fails. */
  #fences: readonly string[] = []
  /** True while a run that raised one of them may have switched, or may still switch. */
  #isInDoubt = false
  #hasOpenedTarget = false
  /** True if the source stays fenced for another cluster. */
  #isSuperseded = false
  #fencedMs: number | undefined

  constructor(options: MoveOptions) {
    this.#options = options
    this.#users = new UserCopy({ ...options, isRaftbase: options.canRaise })
  }

  async run(): Promise<Moved> {
    const { source, target } = this.#options
    // Only a run that claimed the target before this one can have raised these.
    const fences = await fencesOf(source)
    const { owner, revision } = await readBookkeeping(target)
    if (fences.length > 0) {
      const isOurs = fences.every((fence) => isFenceFor(fence, target))
      if (isOurs && owner === undefined && revision > source.revision) return this.#finishAnew()
      const isResumed = owner !== undefined && decodeOwner(owner.value).source === source.clusterId
      if (!isOurs || !isResumed) throw movedElsewhere()
    }
    this.#fences = fences
    // A way back that was killed has left the target unfenced. That run may also still be alive.
    this.#hasOpenedTarget =
      (await this.#users.isMarkedWayBack()) && (await fencesOf(target)).length === 0
    this.#isInDoubt = fences.length > 0 || (this.#hasOpenedTarget && owner !== undefined)
    try {
      return await this.#switch(await this.#claim())
    } catch (error) {
      if ((await this.#undo(error)) === 'switched') return this.#finishAnew()
      throw error
    }
  }

  async #claim(): Promise<Copy> {
    const { source, target, steady, claim } = this.#options
    const old = (await fencesOf(target)).filter((fence) => isFenceFor(fence, source))
    const isWayBack = old.length > 0 || (await this.#users.isUnfinished())
    const stageUsers = () => this.#users.stage({ replaces: isWayBack })
    // If an earlier run has left its fence, the writers must not wait for the users' copy.
    const isFenced = this.#fences.length > 0
    const copy = await claim({
      isWayBack,
      prepare: async () => {
        if (!isFenced) await stageUsers()
        if (old.length === 0) return
        await this.#users.markWayBack()
        this.#hasOpenedTarget = true
        await liftFences(steady.target, old)
      },
    })
    this.#isInDoubt = false
    await this.#lift()
    if (isFenced) await stageUsers()
    return copy
  }

  async #switch(copy: Copy): Promise<Moved> {
    const { source, target, steady, report } = this.#options
    await copy.catchUp()
    await this.#users.refresh()
    await catchUpClosely(copy)
    await this.#users.pinIfUnguarded()
    const fence = newFence(target)
    this.#fencedMs = source.clock.monotonicMs()
    this.#fences = [fence]
    await raiseFence(steady.source, fence)
    // A move to a third cluster may have fenced the source during the copy.
    if (!(await fencesOf(source)).every((one) => isFenceFor(one, target))) {
      this.#isSuperseded = true
      throw movedElsewhere()
    }
    report({ type: 'fenced' })
    let ended: readonly bigint[] = []
    const switched = await switchOver(copy, 0, async (grants) => {
      // The fence does not stop changes to users.
      await this.#users.refresh()
      ended = (await listLeases(target)).filter((id) => !grants.has(id))
      await mustRefuseWrites(source)
      this.#isInDoubt = true
    })
    // No other run can switch now, and no key that was copied has one of these leases.
    await revokeLeases(steady.target, ended)
    report({ type: 'admitting' })
    await this.#users.finish()
    return this.#moved(switched, this.#users)
  }

  /**
   * This run or an earlier one has switched, and may have ended before it let the users in. They
   * cannot write to either cluster until then, so no signal aborts this.
   */
  async #finishAnew(): Promise<Moved> {
    const { steady, canRaise, report } = this.#options
    const { source, target } = steady
    const users = new UserCopy({ source, target, isRaftbase: canRaise, report })
    try {
      if (await users.isUnfinished()) await users.finish()
      const [keys, leases] = [await countKeys(target), (await listLeases(target)).length]
      const sourceRevision = await currentRevision(source)
      return this.#moved({ keys, leases, sourceRevision, targetRevision: target.revision }, users)
    } catch (error) {
      report({ type: 'unfinished', reason: 'the target has taken over from the source' })
      throw error
    }
  }

  #moved(switched: Switched, users: UserCopy): Moved {
    const moved = { ...switched, users: users.count, skippedUsers: users.skipped }
    if (this.#fencedMs === undefined) return moved
    const pausedMs = Math.round(this.#options.source.clock.monotonicMs() - this.#fencedMs)
    return { ...moved, pausedMs }
  }

  /** Reports its own failure instead of throwing, because the caller throws `cause`. */
  async #undo(cause: unknown): Promise<'switched' | 'notSwitched'> {
    const { source, steady, report } = this.#options
    try {
      if (this.#isInDoubt && !(await this.#maybeTakeOver())) return 'switched'
      await this.#lift()
      if (this.#hasOpenedTarget && !(cause instanceof TakenOver))
        await raiseFence(steady.target, newFence(source))
    } catch (error) {
      if (!(error instanceof RaftbaseError)) throw error
      const what = this.#fences.length > 0 ? 'source may still refuse' : 'target may accept'
      report({ type: 'unfinished', reason: `the ${what} writes, because ${error.message}` })
    }
    return 'notSwitched'
  }

  /** Makes sure that no earlier run can switch. Returns false if one has. */
  async #maybeTakeOver(): Promise<boolean> {
    const { steady, canRaise, report } = this.#options
    const { owner: found } = await readBookkeeping(steady.target)
    if (found === undefined) return false
    const owner = { ...decodeOwner(found.value), run: randomId() }
    return new Target({ side: steady.target, owner, canRaise, report }).maybeTakeOver(found)
  }

  async #lift(): Promise<void> {
    if (this.#fences.length === 0) return
    await liftFences(this.#options.steady.source, this.#fences)
    this.#fences = []
    if (!this.#isSuperseded) this.#options.report({ type: 'unfenced' })
  }
}

async function catchUpClosely(copy: Copy): Promise<void> {
  const { clock, timeoutMs } = copy.source
  const beganMs = clock.monotonicMs()
  for (let roundMs = beganMs; roundMs - beganMs <= timeoutMs; roundMs = clock.monotonicMs()) {
    await copy.catchUp()
    if (clock.monotonicMs() - roundMs <= LAG_MS_MAX) return
  }
  const sentence =
    'not switched, because the source changes faster than the copy follows: run the command again under less load, or raise --timeout'
  throw new RaftbaseError('TIMEOUT', sentence)
}

function movedElsewhere(): RaftbaseError {
  return new RaftbaseError(
    'CONDITION_FAILED',
    'the source is fenced, because it has moved to another cluster: check the order of --from and --to. If that cluster is gone or never took a write, run "etcdctl alarm disarm" against the source first',
  )
}
