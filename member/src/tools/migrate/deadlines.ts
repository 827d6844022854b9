// Carries key deadlines and disposable classes to the target. Like leases, they are added at the
// switch, because a watch shows neither: a key that got them earlier could go in the target alone.

import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { deadlinePages } from '../../client/bulk/deadlines.ts'
import { DEADLINES, EXPIRING_TXN } from '../../client/methods.ts'
import { newDeadlinesRequest } from '../../wire/keys.gen.ts'
import { newPutRequest, newTxnRequest } from '../../wire/kv.gen.ts'
import type { Checkpoint } from './bookkeeping.ts'
import { ALL_KEYS, keyText, OWNER_KEY, quoteKey } from './keys.ts'
import { deadlineReader } from './pages.ts'
import type { Side } from './side.ts'
import type { Change } from './target.ts'

export interface Expiring {
  readonly key: Uint8Array
  readonly lease: bigint
  readonly deadlineMs: number
  readonly disposable: number
}

/** The keys of the source that had a deadline or a disposable class when they were last read. */
export class SourceDeadlines {
  readonly #byKey = new Map<string, Expiring>()

  get count(): number {
    return this.#byKey.size
  }

  keys(): Iterable<Expiring> {
    return this.#byKey.values()
  }

  /** Yields the keys that have a deadline, for a target that cannot evict. */
  *timedKeys(): Iterable<Expiring> {
    for (const one of this.keys()) if (one.deadlineMs !== 0) yield one
  }

  /** Reads all deadlines again. Returns a key whose deadline is new, if there is one. */
  async refresh(source: Side): Promise<Uint8Array | undefined> {
    let changed: Uint8Array | undefined
    for await (const page of allDeadlines(source)) {
      for (const { key, lease, deadlineMs, disposable } of page) {
        const text = keyText(key)
        const known = this.#byKey.get(text) ?? { deadlineMs: 0, disposable: 0 }
        if (deadlineMs === known.deadlineMs && disposable === known.disposable) continue
        // A view would keep its whole page in memory.
        changed = Uint8Array.from(key)
        if (deadlineMs === 0 && disposable === 0) this.#byKey.delete(text)
        else this.#byKey.set(text, { key: changed, lease, deadlineMs, disposable })
      }
    }
    return changed
  }

  /** Forgets a key that was written or deleted. Returns true if it had a deadline. */
  maybeForget(key: Uint8Array): boolean {
    return this.#byKey.delete(keyText(key))
  }

  clear(): void {
    this.#byKey.clear()
  }

  writes(checkpoint: Checkpoint): Change[] {
    return Array.from(this.keys(), ({ key, deadlineMs, disposable }) => ({
      key,
      value: 'kept',
      deadlineMs,
      disposable,
      checkpoint,
    }))
  }
}

/** Throws if the target can keep a deadline of the source neither as it is nor as a lease. */
export async function mustHaveMovableDeadlines(source: Side, target: Side): Promise<void> {
  for await (const page of allDeadlines(source)) {
    if (!page.some(hasLeaseAndDeadline)) continue
    if (await storesDeadlines(target)) return
    mustBeLeasable(page)
  }
}

/** Throws for a key with a deadline and a lease, because a key can have only one lease. */
export function mustBeLeasable(keys: Iterable<Expiring>): void {
  for (const one of keys) {
    if (!hasLeaseAndDeadline(one)) continue
    throw new RaftbaseError(
      'LEVEL_UNSUPPORTED',
      `the key ${quoteKey(one.key)} has both a lease and a deadline, and a target that is etcd or below feature level 3 can keep only one: put such keys again with one of the two, or upgrade a raftbase target and run "raftbase finalize" there`,
    )
  }
}

function hasLeaseAndDeadline({ lease, deadlineMs }: Expiring): boolean {
  return lease !== 0n && deadlineMs !== 0
}

/** False for etcd, and for raftbase below feature level 3. */
export async function storesDeadlines(target: Side): Promise<boolean> {
  // The put is never executed, but the transaction needs the feature level all the same.
  const request = { type: 'requestPut', value: newPutRequest({ key: OWNER_KEY }) } as const
  const txn = newTxnRequest({ failure: [{ request }] })
  try {
    await target.call(EXPIRING_TXN, { txn, expiries: [{ ttlMs: 0, deadlineMs: 1, disposable: 0 }] })
    return true
  } catch (error) {
    if (hasCode(error, 'ROUTE_NOT_FOUND') || hasCode(error, 'LEVEL_UNSUPPORTED')) return false
    throw error
  }
}

export async function clusterTimeMs(side: Side): Promise<number> {
  return (await side.call(DEADLINES, newDeadlinesRequest({ key: OWNER_KEY }))).timeMs
}

function allDeadlines(source: Side): ReturnType<typeof deadlinePages> {
  return deadlinePages(deadlineReader(source), { ...ALL_KEYS, revision: 0 })
}
