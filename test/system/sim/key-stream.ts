// A REST client that watches a prefix. It attaches below HTTP, at the source of the changes
// (node/requests/keys.ts).

import { RaftbaseError } from '../../../lib/errors.ts'
import type { KeyChange, KeyListener, KeyWatch } from '../../../member/src/store/node/key-node.ts'
import { Keys } from '../../../member/src/store/node/requests/keys.ts'
import { type ReceivedEvent, Watched } from './checkers/watched.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { SimProcess } from '../../../member/src/simulator/environment/process.ts'
import type { Stream, WatchContext, WatchSpec } from './stream.ts'

/** The pause before a client reads more changes. Most clients keep up. */
const READ_MS = [0, 0, 30, 500]

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class KeyStream implements Stream, KeyListener {
  readonly via: SimMember
  readonly over: Promise<void>
  readonly #context: WatchContext
  readonly #process: SimProcess
  readonly #spec: WatchSpec
  readonly #readMs: number
  #onOver: () => void = () => undefined
  #watch: KeyWatch | undefined
  #watched: Watched | undefined
  #isOver = false
  /** True if the next changes have been compacted. */
  #isLost = false
  eventCount = 0

  constructor(
    context: WatchContext,
    { via, spec, stayMs }: { via: SimMember; spec: WatchSpec; stayMs: number },
  ) {
    const { world, prng } = context
    this.#context = context
    this.via = via
    this.#spec = spec
    this.#readMs = READ_MS[prng.next(READ_MS.length)]!
    this.over = new Promise((resolve) => {
      this.#onOver = resolve
    })
    const process = via.process!
    this.#process = process
    process.onKill(() => world.schedule({ delayMs: 1, run: () => world.act(() => this.ended()) }))
    world.schedule({ delayMs: 0.1, owner: process, run: () => world.act(() => this.#begin()) })
    const leave = (): void => {
      if (this.#isOver) return
      this.#watch?.close()
      this.ended()
    }
    world.schedule({ delayMs: stayMs, owner: process, run: () => world.act(leave) })
  }

  get specs(): readonly WatchSpec[] {
    if (this.#isLost) return []
    const { nextRevision } = this.#watched ?? {}
    return [{ ...this.#spec, startRevision: nextRevision ?? this.#spec.startRevision }]
  }

  get isBehind(): boolean {
    return this.#watched?.isBehind !== false
  }

  changed(changes: readonly KeyChange[]): boolean {
    this.eventCount += changes.length
    this.#context.world.touch()
    try {
      this.#watched!.events(changes.map(receivedEvent), undefined)
    } catch (error) {
      // If the error were thrown into the member, it would look like the member's own failure.
      this.#context.world.fail(error)
    }
    if (this.#readMs === 0) return true
    const run = (): void => {
      if (!this.#isOver) this.#context.world.act(() => this.#watch!.resume())
    }
    this.#context.world.schedule({ delayMs: this.#readMs, owner: this.#process, run })
    return false
  }

  compacted(compactRevision: number): void {
    try {
      this.#watched!.compacted(compactRevision)
    } catch (error) {
      this.#context.world.fail(error)
    }
    this.#startOver()
  }

  ended(): void {
    this.#isOver = true
    this.#onOver()
  }

  #begin(): void {
    const { member } = this.via
    if (member === undefined) return this.ended()
    const { range, startRevision } = this.#spec
    const prefix = encoder.encode(range.from === '\0' ? '' : range.from)
    try {
      const since = startRevision === 0 ? {} : { since: startRevision - 1 }
      const { revision } = member.stateMachine.store
      this.#watched = this.#watcher(startRevision === 0 ? revision + 1 : startRevision)
      this.#watch = new Keys(() => member).watch({ prefix, ...since }, this)
    } catch (error) {
      if (!(error instanceof RaftbaseError)) throw error
      this.#startOver()
    }
  }

  /** Ends the stream. The client reads the current state and continues from there. */
  #startOver(): void {
    this.#isLost = true
    this.ended()
  }

  #watcher(nextRevision: number): Watched {
    const { chronicle, keepsHistory } = this.#context
    const who = `a reader of changes of ${this.via.name}`
    return new Watched({ chronicle, range: this.#spec.range, keepsHistory, nextRevision, who })
  }
}

function receivedEvent({ key, modRevision, kv }: KeyChange): ReceivedEvent {
  const after = kv && { ...kv, value: decoder.decode(kv.value), lease: undefined }
  return { key: decoder.decode(key), revision: modRevision, after, before: undefined }
}
