// Keeps a copy of the keys with a prefix up to date. Unlike `watch`, it reports whole revisions, so
// the copy always equals a state that the store had.

import { prefixEnd } from '../../../../lib/bytes.ts'
import { hasCode } from '../../../../lib/errors.ts'
import type { Caller } from '../../client/caller.ts'
import { isTransient } from '../../client/failures.ts'
import { EventType, type KeyValue } from '../../wire/mvcc.gen.ts'
import { Entry, keyBytes } from '../entry.ts'
import { Keys } from '../keys.ts'
import { unlessAborted } from '../signals.ts'
import { WatchStream } from '../watch-stream.ts'

const RELOAD_PAUSE_MS = 100

export interface PrefixCopy {
  clear(): void
  put(entry: Entry): void
  delete(key: string): void
  /** The copy now equals the store at this revision. */
  reached(revision: number): void
}

/** Outlasts outages and compactions. Rejects with any other error, or with the signal's reason. */
export async function followPrefix(
  caller: Caller,
  { prefix, signal }: { readonly prefix: string; readonly signal: AbortSignal },
  copy: PrefixCopy,
): Promise<never> {
  const key = keyBytes(prefix)
  for (;;) {
    let stream: WatchStream | undefined
    try {
      const { kvs, revision } = await readAll(caller, prefix, signal)
      signal.throwIfAborted()
      copy.clear()
      for (const kv of kvs) copy.put(new Entry(kv))
      copy.reached(revision)
      const { promise, reject } = Promise.withResolvers<never>()
      const range = { key, rangeEnd: prefixEnd(key), since: revision, isSinceRead: true }
      stream = new WatchStream(caller, range, {
        started: () => undefined,
        interrupted: () => undefined,
        failed: reject,
        received: (events) => {
          for (const { type, kv } of events) {
            if (type === EventType.PUT) copy.put(new Entry(kv!))
            else copy.delete(new Entry(kv!).key)
          }
          copy.reached(events.at(-1)!.kv!.modRevision)
        },
      })
      await unlessAborted(promise, signal)
    } catch (error) {
      signal.throwIfAborted()
      const mayRetry = hasCode(error, 'REVISION_COMPACTED') || isTransient(error)
      if (!mayRetry || caller.isClosed) throw error
    } finally {
      stream?.close()
    }
    await caller.pause(RELOAD_PAUSE_MS, signal)
  }
}

async function readAll(caller: Caller, prefix: string, signal: AbortSignal) {
  const kvs: KeyValue[] = []
  let revision: number | undefined
  for await (const page of new Keys(caller).pages({ prefix, signal })) {
    revision ??= page.header?.revision
    kvs.push(...page.kvs)
  }
  return { kvs, revision: revision ?? 0 }
}
