// Keys below one name, as people in a queue: the oldest stands at the front, and holds a lock or leads. Each hangs on the lease of
// whoever stands there. etcd's client libraries make the same keys by themselves, so that all of them queue together.

import { Buffer } from 'node:buffer'
import { invariant } from '../../../lib/assert.ts'
import { fromLease, type RequestBody } from '../apply/request.ts'
import type { ApplyOutcome, ApplyRefusal } from '../apply/state-machine.ts'
import type {
  Interval,
  KeyValue,
  RangeQuery,
  Records,
  Told,
  TxnRequest,
  TxnResult,
} from '../mvcc/store.ts'
import { refusalStatus } from './error-map.ts'
import { freshId } from './services/lease.ts'
import { CANCELED, Ended, type LongRequest } from './long-call.ts'
import { status } from '../grpc/status.ts'

const SLASH = 0x2f
/** Of the lease of a client that brings none: nobody renews it. */
const TTL_SECONDS = 60
/**
 * A name with more keys below it is read in slices. Real queues are shorter, so handing over a lock
 * does not wait behind costly reads.
 */
const KEYS_AT_ONCE_MAX = 20_000
const EXPIRED = status('unknown', 'mutex: session is expired')

/** Where somebody stands. */
export interface QueueEntry {
  readonly key: Uint8Array
  /** Of its creation: who is older stands in front. */
  readonly revision: number
  readonly lease: string
}

/** A change seen, and whether it took the key away. */
export interface Change {
  readonly isDelete: boolean
  readonly record: KeyValue
}

type QueueCall = Pick<
  LongRequest<unknown>,
  'member' | 'signal' | 'timeoutMs' | 'caller' | 'mustHave'
>

export class LockQueue {
  readonly #long: QueueCall
  readonly #interval: Required<Interval>

  constructor(long: QueueCall, name: Uint8Array) {
    this.#long = long
    const key = Buffer.concat([name, Buffer.of(SLASH)])
    this.#interval = { key, rangeEnd: Buffer.concat([name, Buffer.of(SLASH + 1)]) }
  }

  /** Stands at the end of the queue, or where this lease stands already. */
  async enter(givenLease: string, value: Uint8Array): Promise<QueueEntry> {
    const { member, timeoutMs } = this.#long
    if (member.access.isEnabled) {
      await member.requests.confirm('linearizable', { timeoutMs })
      this.#mustRead()
    }
    const lease = givenLease === '' ? await this.#grant() : givenLease
    const name = fromLease(lease).toString(16)
    const key = Buffer.concat([this.#interval.key, Buffer.from(name)])
    const txn = await this.txn({
      compares: [{ key, target: 'create', result: 'equal', number: 0 }],
      success: [{ type: 'put', put: { key, value, lease } }],
      failure: [{ type: 'range', range: { key } }],
    })
    if (txn.succeeded) return { key, revision: txn.revision, lease }
    const [found] = txn.responses
    invariant(found?.type === 'range', 'a range was answered as something else')
    const { createRevision: revision, value: stored } = found.range.kvs.at(0)
    if (!Buffer.from(stored).equals(value)) await this.change({ key, revision, lease }, value)
    return { key, revision, lease }
  }

  /** Resolves once nobody stands in front. Gives up the place when that fails: a client that is told so does not hold on to it. */
  async reachFront(entry: QueueEntry): Promise<void> {
    try {
      for (;;) {
        const older = await this.read({
          sortTarget: 'create',
          sortOrder: 'descend',
          limit: 1,
          maxCreateRevision: entry.revision - 1,
        })
        if (older.kvs.length === 0) break
        const { key } = older.kvs.at(0)
        await this.next({ key }, older.revision + 1, ({ isDelete }) => isDelete)
      }
    } catch (error) {
      // Where this fails too, the place goes with its lease, and what failed first is told.
      await this.leave(entry).catch(() => undefined)
      throw error
    }
    const { member } = this.#long
    if (member.stateMachine.store.get(entry.key)?.createRevision !== entry.revision) {
      throw new Ended(EXPIRED)
    }
  }

  /** Puts another value at a place; whether it was still held. */
  async change({ key, revision, lease }: QueueEntry, value: Uint8Array): Promise<TxnResult> {
    return this.txn({
      compares: [{ key, target: 'create', result: 'equal', number: revision }],
      success: [{ type: 'put', put: { key, value, lease } }],
      failure: [],
    })
  }

  async leave({ key, revision }: Pick<QueueEntry, 'key' | 'revision'>): Promise<TxnResult> {
    return this.txn({
      compares: [{ key, target: 'create', result: 'equal', number: revision }],
      success: [{ type: 'delete', delete: { key } }],
      failure: [],
    })
  }

  /** Of the queue as everybody sees it. */
  async read(
    query: Omit<RangeQuery, 'key' | 'rangeEnd'>,
  ): Promise<{ readonly revision: number; readonly kvs: Records }> {
    const { member, timeoutMs, signal } = this.#long
    await member.requests.confirm('linearizable', { timeoutMs })
    if (signal.aborted) throw new Ended(CANCELED)
    this.#mustRead()
    const { store } = member.stateMachine
    const whole = { ...this.#interval, ...query }
    const all = { ...this.#interval, countOnly: true }
    const counted = store.isCostlyRange(all) ? undefined : store.range(all)
    const isLong = counted === undefined || (counted.ok && counted.count > KEYS_AT_ONCE_MAX)
    const result = isLong
      ? await member.requests.inSlices(store.rangeInSlices(whole), { timeoutMs, signal })
      : store.range(whole)
    if (isLong) this.#mustRead()
    if (!result.ok) throw refused(result.reason)
    return result
  }

  /** The next change, from `revision` on, that `isIt` says yes to; of the whole queue without an interval. */
  next(
    interval: Interval | undefined,
    revision: number,
    matches: (change: Change) => boolean,
  ): Promise<Change | undefined> {
    const { member, signal } = this.#long
    return new Promise((resolve, reject) => {
      this.#mustRead()
      const leave = (): void => {
        signal.removeEventListener('abort', onAbort)
        unsubscribe()
        member.watching.cancel(watcher)
      }
      const done = (change: Change | undefined): void => {
        leave()
        resolve(change)
      }
      const onAbort = (): void => {
        leave()
        reject(new Ended(CANCELED))
      }
      const unsubscribe = member.access.onChange(() => {
        try {
          this.#mustRead()
        } catch (error) {
          leave()
          reject(error)
        }
      })
      const watcher = member.watching.watch(
        { ...(interval ?? this.#interval), startRevision: revision },
        {
          isReady: true,
          deliver: ({ records, rows }: Told) => {
            for (const row of rows) {
              const change = { isDelete: records.isTombstone(row), record: records.at(row) }
              if (matches(change)) return done(change)
            }
          },
          // What was missed is read anew.
          compacted: () => done(undefined),
        },
      )
      signal.addEventListener('abort', onAbort, { once: true })
      if (signal.aborted) onAbort()
    })
  }

  async txn(request: TxnRequest): Promise<TxnResult> {
    const outcome = await this.#propose({ type: 'txn', ...request })
    invariant(outcome.type === 'txn', 'a transaction was answered as something else')
    return outcome.txn
  }

  #mustRead(): void {
    this.#long.mustHave({ type: 'read', ...this.#interval })
  }

  async #grant(): Promise<string> {
    const id = freshId()
    await this.#propose({ type: 'leaseGrant', id, ttlSeconds: TTL_SECONDS })
    return id
  }

  async #propose(request: RequestBody): Promise<ApplyOutcome> {
    const { member, timeoutMs, caller } = this.#long
    return member.requests.propose(request, { timeoutMs, caller }, ({ outcome }) => {
      if (outcome.type === 'refused') throw refused(outcome.reason)
      return outcome
    })
  }
}

/** Only the sentence says why: etcd's services for locks and elections give every refusal this code. */
function refused(reason: ApplyRefusal): Ended {
  return new Ended(status('unknown', refusalStatus(reason).message))
}
