// The one bound on the memory that a member holds for its clients (`-client-memory-bytes`). Calls,
// requests and watchers that do not fit are refused. Responses wait before they are encoded, and
// connections that keep them waiting are closed. account.ts counts for one connection.
//
// All kinds share three quarters of the budget, of which watchers may take two. Requests and
// responses can each always use a quarter, so that neither kind can shut the other out. A confined
// user gets only a share of the capacity for calls, requests and watchers, over all its
// connections.
//
// An encoding that watchers share counts once for each. Long lists and large JSON events are
// encoded as the client reads them, and the rows of a long range count only while its client stalls
// after a compaction. A client that keeps up still receives up to 16 KiB while the budget is full.
// A gzip request counts with its compressed size while it is queued.

import type { Duplex } from 'node:stream'
import { systemTimers, type TimerHandle, type Timers } from '../../../../lib/clock.ts'
import { UserShares } from './user-shares.ts'
import { CLIENT_MEMORY_BYTES_DEFAULT } from '../../config/limits.ts'
import { Account, type Disconnection, type BudgetTotals } from './account.ts'

/** A request of this size is never refused for the memory that others hold. */
export const SMALL_REQUEST_BYTES = 4096
/** A connection whose calls hold no more than this can always open another. */
const FIRST_CALLS_BYTES = 24 * 1024
/** A connection's watchers may take this multiple of what they leave to other connections. */
const WATCHER_SHARE = 7
/** A confined user may always hold this part of the budget in calls, and as much in requests. */
const USER_PART_MIN = 1 / 64
/** One response may wait for every this many bytes of the budget. */
const WAITER_BYTES = 1024
/** This holds the JSON of any value within the default request limit. */
const SHARED_BYTES_MAX = 10 * 1024 * 1024

/** Time is counted in polls, so that a pause of the member does not count against its clients. */
export const POLL_MS = 10
const STALLED_POLLS = 200
const STARVED_POLLS = 2000

/** The part of a confined user's share that one call or REST request holds. */
export interface CallShare {
  readonly user: string
  requestBytes: number
}

interface BudgetOptions {
  readonly timers?: Timers
  readonly chargeConnection?: BudgetTotals['chargeConnection']
  readonly onDisconnect?: (disconnection: Disconnection) => void
}

export class ByteBudget implements BudgetTotals {
  readonly limitBytes: number
  readonly #options: BudgetOptions
  readonly #accounts = new WeakMap<Duplex, Account>()
  readonly #requestShares = new UserShares()
  readonly #watcherShares = new UserShares()
  readonly #callShares = new UserShares()
  readonly active = new Set<Account>()
  requestBytes = 0
  watcherBytes = 0
  callBytes = 0
  responseBytes = 0
  unreadBytes = 0
  largestBytes = 0
  waitingCount = 0
  pollCount = 0
  /** These three count since the start. */
  refusedCount = 0
  pausedCount = 0
  disconnectedCount = 0
  #unmeasuredBytes = 0
  #starvedPolls = 0
  #timer: TimerHandle | undefined

  constructor(limitBytes = CLIENT_MEMORY_BYTES_DEFAULT, options: BudgetOptions = {}) {
    this.limitBytes = limitBytes
    this.#options = options
  }

  /** Events up to this size share their JSON. Longer JSON is never held whole. */
  get sharedBytesMax(): number {
    return Math.min(this.limitBytes / 8, SHARED_BYTES_MAX)
  }

  /** Returns the account of a connection, which lasts until the socket closes. */
  accountOf(socket: Duplex): Account {
    let account = this.#accounts.get(socket)
    if (account === undefined) {
      account = new Account(this, socket)
      this.#accounts.set(socket, account)
    }
    return account
  }

  /**
   * Notes that a request which held `before` bytes holds `now`, and returns whether it may go on.
   * The bytes count either way, until the request holds 0.
   */
  hold(before: number, now: number, share?: CallShare): boolean {
    this.requestBytes += now - before
    if (share !== undefined) {
      // Bytes that arrived before the user was known are not in its share.
      const bytes = Math.max(now - before, -share.requestBytes)
      share.requestBytes += bytes
      this.#requestShares.add(share.user, bytes)
    }
    if (now <= before) return true
    const hasCapacity = now <= SMALL_REQUEST_BYTES || this.#hasCapacityFor(this.requestBytes - now)
    // A user's only request passes, however large it is.
    const isOnly =
      share === undefined || this.#requestShares.heldBy(share.user) <= share.requestBytes
    if (hasCapacity && (isOnly || !this.isOverShare(share.user))) return true
    this.refusedCount++
    return false
  }

  /** `hold` lets a lone request pass, so a call that buffers many messages stops at this size. */
  bufferedBytesMax(share: CallShare | undefined): number {
    return this.limitBytes / (share === undefined ? 4 : 8)
  }

  /** True if a confined user's requests hold more than they leave to those of others. */
  isOverShare(user: string): boolean {
    const { limitBytes } = this
    const freeBytes = Math.max(
      limitBytes / 4 - this.requestBytes,
      0.75 * limitBytes - this.#usedBytes,
    )
    return this.#requestShares.heldBy(user) > Math.max(freeBytes, USER_PART_MIN * limitBytes)
  }

  /** Returns false, and charges nothing, if the watcher does not fit. */
  maybeAddWatcher(bytes: number, account: Account | undefined, user?: string): boolean {
    const freeBytes = this.limitBytes / 2 - this.watcherBytes - bytes
    const isOverShare = !this.#watcherShares.allows(user, bytes, freeBytes + bytes)
    if (isOverShare || (account?.watcherBytes ?? 0) > WATCHER_SHARE * freeBytes) {
      this.refusedCount++
      return false
    }
    this.watcherBytes += bytes
    this.#watcherShares.add(user, bytes)
    if (account !== undefined) account.watcherBytes += bytes
    return true
  }

  removeWatcher(bytes: number, account: Account | undefined, user?: string): void {
    this.#watcherShares.add(user, -bytes)
    this.watcherBytes -= bytes
    if (account !== undefined) account.watcherBytes -= bytes
  }

  /**
   * Charges an open HTTP/2 stream, or returns false. Calls may take a quarter of the budget, and
   * a second quarter on connections that have few.
   */
  maybeAddCall(bytes: number, account: Account): boolean {
    const bytesMax = this.limitBytes / (account.callBytes < this.limitBytes / 64 ? 2 : 4)
    if (this.callBytes + bytes > bytesMax) {
      if (account.callBytes > FIRST_CALLS_BYTES) {
        this.refusedCount++
        return false
      }
      account.overdraftBytes += bytes
      account.chargeConnection(bytes)
    }
    this.callBytes += bytes
    account.callBytes += bytes
    return true
  }

  removeCall(bytes: number, account: Account): void {
    this.callBytes -= bytes
    account.callBytes -= bytes
    if (account.overdraftBytes === 0) return
    const repaidBytes = Math.min(bytes, account.overdraftBytes)
    account.overdraftBytes -= repaidBytes
    account.chargeConnection(-repaidBytes)
  }

  /**
   * Adds a stream that `maybeAddCall` has charged to the share of its user, or returns false.
   * A connection's first calls always pass, as they do there: they shut no other connection out.
   */
  maybeAssignCall(bytes: number, user: string, account: Account | undefined): boolean {
    const isFirst = account !== undefined && account.callBytes <= FIRST_CALLS_BYTES
    const freeBytes = Math.max(
      this.limitBytes / 4 - this.callBytes,
      USER_PART_MIN * this.limitBytes,
    )
    if (!isFirst && !this.#callShares.allows(user, bytes, freeBytes + bytes)) {
      this.refusedCount++
      return false
    }
    this.#callShares.add(user, bytes)
    return true
  }

  unassignCall(bytes: number, user: string): void {
    this.#callShares.add(user, -bytes)
  }

  /** Subtracts what clients have read since the last measurement. */
  measure(): void {
    this.#unmeasuredBytes = 0
    this.largestBytes = 0
    for (const account of this.active) account.measure()
  }

  // BudgetTotals

  get hasCapacity(): boolean {
    return this.#hasCapacityFor(this.responseBytes)
  }

  get isOverdrawn(): boolean {
    return this.#excessBytes > 0
  }

  wrote(bytes: number): void {
    this.#unmeasuredBytes += bytes
    if (this.#unmeasuredBytes < this.limitBytes / 16) return
    this.measure()
    // Only responses that cannot wait get this far, and there is no time to see who reads them.
    if (this.#excessBytes > this.limitBytes) {
      this.#disconnectWhile(() => this.isOverdrawn, this.#slowestFirst(), 'overdrawn')
    }
    this.#schedule()
  }

  paused(): void {
    this.pausedCount++
    if (this.waitingCount > this.limitBytes / WAITER_BYTES) {
      const [greediest] = [...this.active].toSorted((a, b) => b.waiters.size - a.waiters.size)
      greediest!.disconnect('overdrawn')
    }
    this.#schedule()
  }

  chargeConnection(socket: Duplex, bytes: number): void {
    this.#options.chargeConnection?.(socket, bytes)
  }

  disconnected(disconnection: Disconnection): void {
    this.disconnectedCount++
    this.#options.onDisconnect?.(disconnection)
  }

  /** The largest response does not count, because a single one may exceed the whole budget. */
  get #excessBytes(): number {
    return this.unreadBytes - this.largestBytes - this.limitBytes
  }

  get #isContended(): boolean {
    if (this.hasCapacity) return false
    return this.waitingCount > 0 || this.responseBytes - this.largestBytes >= this.limitBytes / 4
  }

  get #usedBytes(): number {
    return this.callBytes + this.requestBytes + this.watcherBytes + this.responseBytes
  }

  #hasCapacityFor(kindBytes: number): boolean {
    return kindBytes < this.limitBytes / 4 || this.#usedBytes < 0.75 * this.limitBytes
  }

  #schedule(): void {
    if (this.#timer !== undefined || (this.waitingCount === 0 && !this.#isContended)) return
    this.#timer = (this.#options.timers ?? systemTimers).after(POLL_MS, () => this.#poll())
  }

  #poll(): void {
    this.#timer = undefined
    this.pollCount++
    this.measure()
    for (const account of this.active) account.poll()
    const largest = this.#slowestFirst().toSorted((a, b) => b.responseBytes - a.responseBytes)
    this.#disconnectStalled(largest)
    const isStarved = () => this.waitingCount > 0 && !this.hasCapacity
    this.#starvedPolls = isStarved() ? this.#starvedPolls + 1 : 0
    if (this.#starvedPolls >= STARVED_POLLS) {
      // A connection can look busy while some of its calls are never read.
      this.#disconnectWhile(isStarved, largest, 'slow')
      this.#starvedPolls = 0
    }
    // This comes first, so that another poll reclaims the memory that resumed waiters leave unused.
    this.#schedule()
    this.#resume()
  }

  /** Stalled connections may keep an eighth of the budget: closing a slow download frees little. */
  #disconnectStalled(largestFirst: readonly Account[]): void {
    const stalled = largestFirst.filter(({ stalledPolls }) => stalledPolls >= STALLED_POLLS)
    let bytes = stalled.reduce((sum, { responseBytes }) => sum + responseBytes, 0)
    for (const account of stalled) {
      if (!this.#isContended || bytes <= this.limitBytes / 8) return
      bytes -= account.responseBytes
      account.disconnect('stalled')
    }
  }

  /** Connections take turns, one response each. */
  #resume(): void {
    let queue = [...this.active].filter(({ waiters }) => waiters.size > 0)
    queue.sort((a, b) => a.rank - b.rank)
    while (queue.length > 0) queue = queue.filter((account) => account.maybeResume())
  }

  #slowestFirst(): Account[] {
    return [...this.active]
      .filter(({ unreadBytes }) => unreadBytes > 0)
      .toSorted((a, b) => b.slowness - a.slowness)
  }

  #disconnectWhile(
    isNeeded: () => boolean,
    accounts: readonly Account[],
    reason: Disconnection['reason'],
  ): void {
    for (const account of accounts) if (isNeeded()) account.disconnect(reason)
  }
}
