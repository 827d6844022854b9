// Keeps a copy of the keys with a prefix up to date. Unlike `watch`, it reports whole revisions, so
// the copy always equals a state that the store had.

import { hasCode } from '../../../../lib/errors.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import { isTransient } from '../../client/failures.ts'
import { EventType, type KeyValue } from '../../wire/mvcc.gen.ts'
import { rangeOf } from '../changes.ts'
import { Entry } from '../entry.ts'
import { Keys, type ListOptions } from '../keys.ts'
import { unlessAborted } from '../signals.ts'
import { WatchStream } from '../watch-stream.ts'

const RELOAD_PAUSE_MS = 100

export interface PrefixCopy {
  clear(): void
  put(entry: Entry): void
  delete(key: string, tombstone: KeyValue): void
  /** The copy now equals the store at this revision. */
  reached(revision: number): void
  /** Receives all keys so far after each page of a load, so that it can abort a load too large. */
  loading?(kvs: readonly KeyValue[]): void
  /** The watch has been established or interrupted. */
  watching?(isWatching: boolean): void
}

/** Outlasts outages and compactions. Rejects with any other error, or with the signal's reason. */
export async function followPrefix(
  rpc: RpcClient,
  { prefix, signal }: { readonly prefix: string; readonly signal: AbortSignal },
  copy: PrefixCopy,
): Promise<never> {
  for (;;) {
    let stream: WatchStream | undefined
    try {
      const { kvs, revision } = await readAll(rpc, { prefix, signal }, copy)
      signal.throwIfAborted()
      copy.clear()
      for (const kv of kvs) copy.put(new Entry(kv))
      copy.reached(revision)
      const { promise, reject } = Promise.withResolvers<never>()
      const range = { ...rangeOf({ prefix }), since: revision, isSinceRead: true }
      stream = new WatchStream(rpc, range, {
        started: () => copy.watching?.(true),
        interrupted: () => copy.watching?.(false),
        failed: reject,
        received: (events) => {
          if (signal.aborted) return
          for (const { type, kv } of events) {
            if (type === EventType.PUT) copy.put(new Entry(kv!))
            else copy.delete(new Entry(kv!).key, kv!)
          }
          copy.reached(events.at(-1)!.kv!.modRevision)
        },
      })
      await unlessAborted(promise, signal)
    } catch (error) {
      signal.throwIfAborted()
      const mayRetry = hasCode(error, 'REVISION_COMPACTED') || isTransient(error)
      if (!mayRetry || rpc.isClosed) throw error
    } finally {
      stream?.close()
    }
    copy.watching?.(false)
    await rpc.pause(RELOAD_PAUSE_MS, signal)
  }
}

async function readAll(rpc: RpcClient, options: ListOptions, copy: PrefixCopy) {
  const kvs: KeyValue[] = []
  let revision: number | undefined
  for await (const page of new Keys(rpc).pages(options)) {
    revision ??= page.header?.revision
    kvs.push(...page.kvs)
    copy.loading?.(kvs)
  }
  return { kvs, revision: revision ?? 0 }
}
