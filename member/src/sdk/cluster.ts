// The API that a program uses on a cluster, whether it embeds a member or connects to one.

import type { Caller } from '../client/caller.ts'
import { type Change, changesOf, checkWatchOptions, type WatchOptions } from './changes.ts'
import type { CallOptions } from '../client/channel.ts'
import type { Access } from '../client/dial.ts'
import { Keys, lockLost } from './keys.ts'
import { Machine } from './machine/machine.ts'
import type { MachineDefinition } from './machine/definition.ts'
import {
  type ClusterMember,
  Deadline,
  idToRemove,
  listMembers,
  moveLeader,
  removeById,
} from './membership.ts'
import { CALL_KINDS, checkArgument, checkOptions, FUNCTION, type Kind, NAME } from './options.ts'
import { Schedule, type ScheduleOptions, type Tick } from './schedule.ts'
import {
  isCausedByLockLoss,
  LOCK_KINDS,
  type LockOptions,
  HOLD_KINDS,
  type TenureOptions,
  LockManager,
  type Work,
} from './locks.ts'

export class Cluster {
  readonly kv: Keys
  /** @internal */
  protected readonly locks: LockManager
  readonly #caller: Caller
  readonly #access: () => Access

  /** @internal `holder` names this program in its locks. `access` is used to dial the leader. */
  constructor(caller: Caller, holder: string, access: () => Access = () => ({})) {
    this.#caller = caller
    this.#access = access
    this.locks = new LockManager(caller, holder)
    this.kv = new Keys(caller)
  }

  /**
   * Yields each change after this call, once and in order. Throws REVISION_COMPACTED if the
   * required history is gone, or the signal's reason if it aborts.
   */
  watch(options: WatchOptions = {}): AsyncGenerator<Change, void, void> {
    checkWatchOptions(options)
    return changesOf(this.#caller, this.kv, options)
  }

  /**
   * Runs `work` once this program wins the election `name`, and resolves with its result. If the
   * leadership is lost, the work's signal aborts, and the program campaigns again after it returns.
   */
  async lead<T>(name: string, work: Work<T>, options: TenureOptions = {}): Promise<T> {
    checkLockArguments('lead', name, work, options)
    for (;;) {
      const { wasLost, result } = await this.locks.hold(`lead/${name}`, work, options)
      if ('value' in result && (!wasLost || options.signal?.aborted === true)) return result.value
      if ('error' in result && !isCausedByLockLoss(result.error, wasLost)) throw result.error
      options.signal?.throwIfAborted()
    }
  }

  /**
   * Acquires the lock and runs `work` once. Rejects with LOCK_LOST if the lock may have been lost
   * meanwhile. To guard against that, write through the work's `kv` or use its fencing token.
   */
  async lock<T>(name: string, work: Work<T>, options: LockOptions = {}): Promise<T> {
    checkLockArguments('lock', name, work, options)
    const { wasLost, result } = await this.locks.hold(`lock/${name}`, work, options)
    if ('error' in result && !isCausedByLockLoss(result.error, wasLost)) throw result.error
    if ('error' in result || wasLost) throw lockLost()
    return result.value
  }

  /**
   * Runs `work` on a cron schedule, in one of the programs that use this name. Resolves after the
   * signal aborts or `close` is called, once running work has finished.
   */
  async schedule(
    name: string,
    cron: string,
    work: (tick: Tick) => unknown,
    options: ScheduleOptions = {},
  ): Promise<void> {
    await new Schedule(this.#caller, { name, cron, work, options }).run(this.locks)
  }

  /** Opens a replicated state machine that the application defines. */
  machine<State, Command, Result>(
    definition: MachineDefinition<State, Command, Result>,
  ): Promise<Machine<State, Command, Result>> {
    return Machine.open(this.#caller, this.kv, definition)
  }

  /** Lists the members, including every change that was acknowledged before the call. */
  async members(options: CallOptions = {}): Promise<ClusterMember[]> {
    checkOptions('members', options, CALL_KINDS)
    return listMembers(this.#caller, options)
  }

  /** Removes a member by name or id. Rejects with MEMBERSHIP_UNSAFE if no majority would remain. */
  async removeMember(member: string, options: CallOptions = {}): Promise<void> {
    checkArgument('removeMember', 'member', member, MEMBER)
    checkOptions('removeMember', options, CALL_KINDS)
    const deadline = new Deadline(this.#caller, options)
    await this.remove(idToRemove(await this.members(deadline.call), member), deadline)
  }

  /** Makes this voter the Raft leader, or by default any other voter. Returns the new leader. */
  async transferLeadership(member?: string, options: CallOptions = {}): Promise<ClusterMember> {
    if (member !== undefined) checkArgument('transferLeadership', 'member', member, MEMBER)
    checkOptions('transferLeadership', options, CALL_KINDS)
    const deadline = new Deadline(this.#caller, options)
    return moveLeader(this.#caller, { to: member, access: this.#access }, deadline)
  }

  /** @internal */
  protected remove(id: string, deadline: Deadline): Promise<void> {
    return removeById(this.#caller, id, deadline)
  }
}

const MEMBER: Kind = { ...NAME, accepted: 'the name or id of a member' }

function checkLockArguments(
  call: 'lead' | 'lock',
  name: unknown,
  work: unknown,
  options: unknown,
): void {
  checkArgument(call, 'name', name, NAME)
  checkArgument(call, 'work', work, FUNCTION)
  checkOptions(call, options, call === 'lock' ? LOCK_KINDS : HOLD_KINDS)
}
