// Yields the messages of a topic. A subscription is a watch of the publishers' keys, so it has the
// start, order, bounded buffer and reconnects of a watch.

import { Buffer } from 'node:buffer'
import { inspect } from 'node:util'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import { readerOf, Watch } from '../changes.ts'
import type { Keys } from '../keys.ts'
import { ownCloseOf } from '../own-close.ts'
import { named } from '../tracing/call-errors.ts'
import { defineValue } from '../value-fields.ts'
import { isClusterReplaced } from '../watch-stream.ts'
import { messagesOf, prefixOf, PUBLISHER_ID_LENGTH } from './layout.ts'

export interface TopicOptions {
  /** Ends the subscription, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

export interface Subscription extends AsyncGenerator<Message, void, void> {
  /**
   * Resolves once a member has registered the subscription, or it has been ended. From then on, it
   * also gets every message of other clients. It rejects if the subscription fails before that.
   */
  readonly started: Promise<void>
}

/** A message that was published to a topic. */
export class Message {
  readonly topic: string
  /** The revision of the write. Messages that were written together have the same one. */
  readonly revision: number
  /** The message, decoded as UTF-8. */
  declare readonly value: string
  /** The bytes in Base64. Only a value that is not valid UTF-8 has this field. */
  declare readonly base64?: string
  readonly #bytes: Buffer

  /** @internal */
  constructor(topic: string, revision: number, bytes: Buffer) {
    this.topic = topic
    this.revision = revision
    this.#bytes = bytes
    defineValue(this, bytes)
  }

  get bytes(): Uint8Array {
    return this.#bytes
  }

  /**
   * Parses the message as JSON. Throws SyntaxError if it is not valid JSON. The result is not
   * validated against `T`.
   * @example
   * for await (const message of cluster.subscribe('chat/lobby')) console.log(message.json())
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- only the caller knows the type
  json<T = unknown>(): T {
    return JSON.parse(this.value) as T
  }

  /** @internal */
  decode(encoding: 'utf8' | 'base64'): string {
    return this.#bytes.toString(encoding)
  }

  /** @internal Without it, the library would refuse to store an object with private fields. */
  toJSON(): object {
    return Object.fromEntries(Object.entries(this))
  }

  /** @internal `console.log` would not call a getter. */
  [inspect.custom](): object {
    return this.toJSON()
  }
}

/** Starts a subscription at once. */
export function subscribe(
  rpc: RpcClient,
  keys: Keys,
  { topic, signal }: TopicOptions & { readonly topic: string },
): Subscription {
  const watch = new Watch(rpc, keys, { prefix: prefixOf(topic), signal })
  return Object.assign(readerOf(watch, drain(watch, { topic, signal }, ownCloseOf(rpc))), {
    started: watch.started,
  })
}

async function* drain(
  watch: Watch,
  { topic, signal }: TopicOptions & { readonly topic: string },
  isOwnClose: (error: unknown) => boolean,
): AsyncGenerator<Message, void, void> {
  const keyLength = Buffer.byteLength(prefixOf(topic)) + PUBLISHER_ID_LENGTH
  try {
    for (let taken = await watch.take(); taken.length > 0; taken = await watch.take()) {
      for (const change of taken) {
        if (change.type !== 'put' || change.entry.keyBytes.length !== keyLength) continue
        for (const bytes of messagesOf(change.entry)) {
          yield new Message(topic, change.revision, bytes)
        }
      }
    }
  } catch (error) {
    if (isOwnClose(error)) return
    const isBehind = hasCode(error, 'REVISION_COMPACTED') && !isClusterReplaced(error)
    const call = { name: 'subscribe', target: topic, options: { signal } }
    throw named(isBehind ? fellBehind(topic, error) : error, call)
  } finally {
    watch.close()
  }
}

function fellBehind(topic: string, cause: unknown): RaftbaseError {
  const message = `the subscriber of ${JSON.stringify(topic)} may have missed messages, because it was slow or disconnected until they were compacted: subscribe again and reload what depends on them; to prevent this, read faster or raise the quota`
  const details = { reason: 'fellBehind', topic }
  return new RaftbaseError('REVISION_COMPACTED', message, { details, cause })
}
