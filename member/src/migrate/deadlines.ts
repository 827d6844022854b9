// Carries key deadlines to the target. Like leases, they are added at the switch, because a touch
// makes no watch event: a key that got its deadline earlier could expire in the target alone.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { deadlinePages } from '../bulk/deadlines.ts'
import { DEADLINES, EXPIRING_TXN } from '../client/methods.ts'
import { newDeadlinesRequest } from '../wire/keys.gen.ts'
import { newPutRequest, newTxnRequest } from '../wire/kv.gen.ts'
import type { Checkpoint } from './bookkeeping.ts'
import { ALL_KEYS, keyText, OWNER_KEY, quoteKey } from './keys.ts'
import { deadlineReader } from './pages.ts'
import type { Side } from './side.ts'
import type { Change } from './target.ts'

interface Expiring {
  readonly key: Uint8Array
  readonly deadlineMs: number
}

/** The keys of the source that had a deadline when they were last read. */
export class SourceDeadlines {
  readonly #byKey = new Map<string, Expiring>()

  get count(): number {
    return this.#byKey.size
  }

  get firstKey(): Uint8Array | undefined {
    return this.#byKey.values().next().value?.key
  }

  /** Reads all deadlines again. Returns a key whose deadline is new, if there is one. */
  async refresh(source: Side): Promise<Uint8Array | undefined> {
    let changed: Uint8Array | undefined
    for await (const page of allDeadlines(source)) {
      for (const { key, deadlineMs } of page) {
        const text = keyText(key)
        if (deadlineMs === (this.#byKey.get(text)?.deadlineMs ?? 0)) continue
        // A view would keep its whole page in memory.
        changed = Uint8Array.from(key)
        if (deadlineMs === 0) this.#byKey.delete(text)
        else this.#byKey.set(text, { key: changed, deadlineMs })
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
    return Array.from(this.#byKey.values(), (one) => ({ ...one, value: 'kept', checkpoint }))
  }
}

export async function findExpiringKey(source: Side): Promise<Uint8Array | undefined> {
  for await (const page of allDeadlines(source)) {
    const found = page.find(({ deadlineMs }) => deadlineMs !== 0)
    if (found !== undefined) return found.key
  }
  return undefined
}

/** Throws if the source has the expiring `key`, and the target cannot store a deadline. */
export async function mustKeepDeadlines(target: Side, key: Uint8Array | undefined): Promise<void> {
  if (key === undefined) return
  // The put is never executed, but the transaction needs the feature level all the same.
  const request = { type: 'requestPut', value: newPutRequest({ key: OWNER_KEY }) } as const
  const txn = newTxnRequest({ failure: [{ request }] })
  try {
    await target.call(EXPIRING_TXN, { txn, expiries: [{ ttlMs: 0, deadlineMs: 1 }] })
  } catch (cause) {
    if (!hasCode(cause, 'ROUTE_NOT_FOUND') && !hasCode(cause, 'LEVEL_UNSUPPORTED')) throw cause
    throw new RaftbaseError(
      'LEVEL_UNSUPPORTED',
      `the source has keys with a TTL, such as ${quoteKey(key)}, which would never expire in a target that is etcd or below feature level 3: upgrade a raftbase target and run "raftbase finalize" there; for etcd, let these keys expire, delete them, or put them again with a lease`,
      { cause },
    )
  }
}

export async function clusterTimeMs(side: Side): Promise<number> {
  return (await side.call(DEADLINES, newDeadlinesRequest({ key: OWNER_KEY }))).timeMs
}

function allDeadlines(source: Side): ReturnType<typeof deadlinePages> {
  return deadlinePages(deadlineReader(source), { ...ALL_KEYS, revision: 0 })
}
