// Holds the keys of a mirror. Changes are staged until their revision is complete, so readers see
// only states that the store had, and the last one stays if the next would exceed the bound.

import { isUtf8 } from 'node:buffer'
import { asBuffer, compareBytes } from '../../../../lib/bytes.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'
import { Entry } from '../entry.ts'

/** This estimates the memory of an entry without its key and value. */
const ENTRY_BYTES = 512

/** All readers share this entry, so it hands out nothing that they could change. */
class SharedEntry extends Entry {
  #text: string | undefined

  /** A view of the bytes would keep their whole response alive. */
  constructor(kv: KeyValue) {
    super({ ...kv, key: new Uint8Array(kv.key), value: new Uint8Array(kv.value) })
    Object.freeze(this)
  }

  override decode(encoding: 'utf8' | 'base64'): string {
    return encoding === 'utf8' ? (this.#text ??= super.decode(encoding)) : super.decode(encoding)
  }

  override get bytes(): Uint8Array {
    return super.bytes.slice()
  }

  override get keyBytes(): Uint8Array {
    return super.keyBytes.slice()
  }
}

export class Copy {
  /** The entries by `idOf` their keys. */
  readonly entries = new Map<string, Entry>()
  /** The entries equal the store at this revision. */
  revision = 0
  readonly #staged = new Map<string, KeyValue | undefined>()
  #isReloading = false
  #bytes = 0
  #sorted: readonly Entry[] | undefined

  /** Later changes leave the returned list as it is. */
  get sorted(): readonly Entry[] {
    this.#sorted ??= [...this.entries.values()].toSorted((a, b) =>
      compareBytes(a.raw.key, b.raw.key),
    )
    return this.#sorted
  }

  /** The next commit replaces all entries. Its revision may be lower, as after a restore. */
  stageReload(): void {
    this.#isReloading = true
    for (const id of this.entries.keys()) this.#staged.set(id, undefined)
  }

  stage(type: 'put' | 'delete', kv: KeyValue): void {
    // A comparison with the store can move the revision past changes that cancel each other out.
    if (kv.modRevision <= this.revision && !this.#isReloading) return
    this.#staged.set(idOf(kv.key), type === 'put' ? kv : undefined)
  }

  /** Returns false, and drops the staged changes, if the result would exceed `maxBytes`. */
  maybeCommit(revision: number, maxBytes: number): boolean {
    let bytes = this.#bytes
    for (const [id, kv] of this.#staged) bytes += bytesOf(kv) - bytesOf(this.entries.get(id)?.raw)
    if (bytes <= maxBytes) {
      for (const [id, kv] of this.#staged) {
        if (kv === undefined) this.entries.delete(id)
        else this.entries.set(id, new SharedEntry(kv))
      }
      this.revision = this.#isReloading ? revision : Math.max(this.revision, revision)
      this.#bytes = bytes
      this.#sorted = undefined
    }
    this.#staged.clear()
    this.#isReloading = false
    return bytes <= maxBytes
  }
}

export function bytesOf(kv: KeyValue | undefined): number {
  return kv === undefined ? 0 : ENTRY_BYTES + kv.key.length + kv.value.length
}

/** Returns the key's text. Other bytes follow a lone surrogate, which no decoded text has. */
export function idOf(key: Uint8Array): string {
  return isUtf8(key) ? asBuffer(key).toString() : `\ud800${asBuffer(key).toString('latin1')}`
}
