// Lists, conditional writes and watches over a MemoryMemberNode.

import { compareBytes } from '../../lib/bytes.ts'
import {
  conditionFailed,
  type KeyCondition,
  type KeyListener,
  type KeyNode,
  type KeyWatch,
} from '../../member/src/store/node/key-node.ts'
import type { KeyValue } from '../../member/src/store/node/types.ts'
import type { ServingMember } from '../../member/src/store/node/facade.ts'

export class MemoryKeys implements KeyNode {
  readonly #node: Pick<ServingMember, 'get' | 'put' | 'delete'>
  /** Returns every key that was ever written, decoded as Latin-1. */
  readonly #names: () => Iterable<string>
  readonly #listeners = new Map<KeyListener, string>()

  constructor(node: Pick<ServingMember, 'get' | 'put' | 'delete'>, names: () => Iterable<string>) {
    this.#node = node
    this.#names = names
  }

  get watchCount(): number {
    return this.#listeners.size
  }

  async list(...[request, options]: Parameters<KeyNode['list']>): ReturnType<KeyNode['list']> {
    const { prefix, after, limit, ...read } = request
    const keys = Array.from(this.#names(), (name) => Buffer.from(name, 'latin1'))
      .filter((key) => begins(key, prefix) && (after === undefined || compareBytes(key, after) > 0))
      .toSorted(compareBytes)
    const kvs: KeyValue[] = []
    let { revision } = await this.#node.get({ ...read, key: Buffer.from('none') }, options)
    for (const key of keys) {
      const found = await this.#node.get({ ...read, key }, options)
      revision = found.revision
      if (found.kv !== undefined) kvs.push(found.kv)
    }
    return { revision, kvs: kvs.slice(0, limit), more: kvs.length > limit }
  }

  async putIf(...[request, options]: Parameters<KeyNode['putIf']>): ReturnType<KeyNode['putIf']> {
    await this.#check(request.key, request.condition)
    return this.#node.put(request, options)
  }

  touch(): ReturnType<KeyNode['touch']> {
    return Promise.reject(new Error('MemoryKeys has no deadlines: use a real member'))
  }

  increment(): ReturnType<KeyNode['increment']> {
    return Promise.reject(new Error('MemoryKeys has no counters: use a real member'))
  }

  async deleteIf(
    ...[request, options]: Parameters<KeyNode['deleteIf']>
  ): ReturnType<KeyNode['deleteIf']> {
    await this.#check(request.key, request.condition)
    return this.#node.delete(request, options)
  }

  watch({ prefix, since = 1 }: Parameters<KeyNode['watch']>[0], listener: KeyListener): KeyWatch {
    this.#listeners.set(listener, Buffer.from(prefix).toString('latin1'))
    return { since, resume() {}, close: () => void this.#listeners.delete(listener) }
  }

  notify(key: Uint8Array, modRevision: number, kv: KeyValue | undefined): void {
    for (const [listener, prefix] of this.#listeners) {
      if (begins(key, Buffer.from(prefix, 'latin1'))) listener.changed([{ key, modRevision, kv }])
    }
  }

  async #check(key: Uint8Array, condition: KeyCondition): Promise<void> {
    const read = { key, consistency: 'serializable' } as const
    const { kv, revision } = await this.#node.get(read, { timeoutMs: 1 })
    const holds =
      condition.type === 'unchanged'
        ? kv?.modRevision === condition.modRevision
        : (condition.type === 'present') === (kv !== undefined)
    if (!holds) throw conditionFailed(revision)
  }
}

function begins(key: Uint8Array, prefix: Uint8Array): boolean {
  return compareBytes(key.subarray(0, prefix.length), prefix) === 0
}
