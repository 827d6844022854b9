// GET /v1/watch streams changes of keys as server-sent events, each once and in order. A slow
// reader is sent nothing more until it has read, and then catches up from history. Only the last
// change of a revision carries an event ID. A reader that reconnects with that ID therefore misses
// nothing, but may receive part of an interrupted revision again.

import type { ServerResponse } from 'node:http'
import { equalBytes } from '../../../../lib/bytes.ts'
import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { UserShares } from '../../net/budget/user-shares.ts'
import type { ByteBudget } from '../../net/budget/byte-budget.ts'
import { slicesOfTexts } from '../../net/budget/sliced-writer.ts'
import type { Principal } from '../../store/node/auth-node.ts'
import type {
  KeyChange,
  KeyChanges,
  KeyListener,
  KeyNode,
  KeyWatch,
} from '../../store/node/key-node.ts'
import { EventStream, eventHead, formatEvent, HEARTBEAT_MS } from './event-stream.ts'
import { deletionJson, entryBytes, entryJson } from './key-json.ts'

/** This estimates the memory of a watcher and its open request. */
const STREAM_BYTES = 4096

/** Undefined means that the events are too long to share: each stream encodes them itself. */
type Shared = readonly Uint8Array[] | undefined
type Encode = (changes: readonly KeyChange[]) => Shared

interface KeyStreamsOptions {
  readonly keys: KeyNode
  readonly timers: Timers
  readonly budget: ByteBudget
  /** The limit on concurrent streams. */
  readonly streamsMax: number
}

interface KeyStreamRequest {
  readonly prefix: Uint8Array
  /** The stream has the changes after this revision. The default is the current revision. */
  readonly since?: number
  readonly caller?: Principal | undefined
}

export class KeyStreams {
  readonly #options: KeyStreamsOptions
  readonly #streams = new Set<KeyStream>()
  readonly #shares = new UserShares()
  #heartbeat: TimerHandle | undefined
  /** Streams that receive the same changes within one turn share the encoded bytes. */
  #last: { readonly changes: readonly KeyChange[]; readonly events: Shared } | undefined

  constructor(options: KeyStreamsOptions) {
    this.#options = options
  }

  /**
   * Returns a function that takes ownership of the response and starts the stream. Throws
   * OVERLOADED if there are too many streams, and the errors of `KeyNode.watch`.
   */
  open(request: KeyStreamRequest, confinedUser?: string): (response: ServerResponse) => void {
    const { keys, timers, streamsMax, budget } = this.#options
    if (this.#streams.size >= streamsMax) {
      throw new RaftbaseError('OVERLOADED', 'too many watches', {
        details: { reason: `${streamsMax} watches` },
      })
    }
    if (!this.#shares.allows(confinedUser, 1, streamsMax - this.#streams.size)) {
      throw new RaftbaseError('OVERLOADED', 'too many watches', {
        details: { reason: `the user has its share of ${streamsMax} watches` },
      })
    }
    const bytes = STREAM_BYTES + 4 * request.prefix.length
    const stream: KeyStream = new KeyStream(
      (changes) => this.#encode(changes),
      () => this.#leave(stream, bytes, confinedUser),
    )
    const watch = stream.watch(keys, request)
    if (!budget.maybeAddWatcher(bytes, undefined, confinedUser)) {
      watch.close()
      throw new RaftbaseError('OVERLOADED', 'too many watches', {
        details: { reason: 'watchers have used up their half of -client-memory-bytes' },
      })
    }
    this.#streams.add(stream)
    this.#shares.add(confinedUser, 1)
    this.#heartbeat ??= timers.every(HEARTBEAT_MS, () => {
      for (const each of this.#streams) each.beat()
    })
    return (response) => stream.begin(response, budget)
  }

  close(): void {
    for (const stream of this.#streams) stream.ended()
  }

  #encode(changes: readonly KeyChange[]): Shared {
    if (this.#last === undefined) this.#options.timers.endOfTurn(() => (this.#last = undefined))
    else if (areSame(this.#last.changes, changes)) return this.#last.events
    const events = sharedEvents(changes, this.#options.budget.sharedBytesMax)
    this.#last = { changes, events }
    return events
  }

  #leave(stream: KeyStream, bytes: number, confinedUser: string | undefined): void {
    if (this.#streams.delete(stream)) {
      this.#shares.add(confinedUser, -1)
      this.#options.budget.removeWatcher(bytes, undefined, confinedUser)
    }
    if (this.#streams.size > 0) return
    this.#heartbeat?.cancel()
    this.#heartbeat = undefined
  }
}

class KeyStream implements KeyListener {
  readonly #encode: Encode
  readonly #onClose: () => void
  #watch: KeyWatch | undefined
  #events: EventStream | undefined
  /** The events that arrived before the response began. */
  #early = ''

  constructor(encode: Encode, onClose: () => void) {
    this.#encode = encode
    this.#onClose = onClose
  }

  watch(keys: KeyNode, request: KeyStreamRequest): KeyWatch {
    this.#watch = keys.watch(request, this)
    return this.#watch
  }

  begin(response: ServerResponse, budget: ByteBudget | undefined): void {
    this.#events = new EventStream(response, {
      budget,
      onDrain: () => this.#watch?.resume(),
      onClose: () => {
        this.#watch?.close()
        this.#onClose()
      },
    })
    // This ID lets a reader resume even if it is disconnected before the first change.
    this.#events.write(`id: ${this.#watch!.since}\n\n${this.#early}`)
    this.#early = ''
    this.#watch!.resume()
  }

  admit(bytes: number): boolean {
    return this.#events?.admit(bytes) ?? true
  }

  changed(changes: readonly KeyChange[]): boolean {
    if (this.#events === undefined) return this.#keepEarly(changes)
    const shared = this.#encode(changes)
    const heldBytes =
      shared?.reduce((sum, { length }) => sum + length, 0) ??
      changes.reduce((sum, change) => sum + entryBytes(change.kv ?? change), 0)
    this.#events.writeSlices(shared?.values() ?? slicesOfTexts(eventTexts(changes)), heldBytes)
    return !this.#events.isBlocked
  }

  /** The events are encoded as the client reads them. */
  changedMany(changes: KeyChanges, bytes: number): boolean {
    if (this.#events === undefined) return this.#keepEarly(changes)
    this.#events.writeSlices(slicesOfTexts(eventTexts(changes)), bytes)
    return !this.#events.isBlocked
  }

  #keepEarly(changes: KeyChanges): false {
    this.#early += [...eventTexts(changes)].join('')
    return false
  }

  compacted(compactRevision: number): void {
    this.#events?.write(formatEvent('compacted', JSON.stringify({ compactRevision })))
    this.ended()
  }

  /**
   * This also runs if the user has lost the permission, which the reader learns when it reconnects.
   */
  ended(): void {
    this.#events?.end()
  }

  beat(): void {
    this.#events?.beat()
  }
}

function areSame(a: readonly KeyChange[], b: readonly KeyChange[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ key, modRevision, kv }, i) => {
      const other = b[i]!
      return (
        modRevision === other.modRevision &&
        kv?.version === other.kv?.version &&
        equalBytes(key, other.key)
      )
    })
  )
}

function sharedEvents(changes: readonly KeyChange[], bytesMax: number): Shared {
  const slices: Uint8Array[] = []
  let bytes = 0
  for (const slice of slicesOfTexts(eventTexts(changes))) {
    bytes += slice.length
    if (bytes > bytesMax) return undefined
    slices.push(slice)
  }
  return slices
}

function* eventTexts(changes: KeyChanges): Generator<string, void> {
  for (let i = 0; i < changes.length; i++) {
    const { key, modRevision, kv } = changes.at(i)!
    const id = changes.at(i + 1)?.modRevision === modRevision ? undefined : modRevision
    yield eventHead(kv === undefined ? 'delete' : 'put', id)
    yield* kv === undefined ? deletionJson(key, modRevision) : entryJson(kv)
    yield '\n\n'
  }
}
