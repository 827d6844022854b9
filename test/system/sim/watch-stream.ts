// A client of etcd's Watch service with several watchers on one stream. It periodically requests
// progress.

import { toLease } from '../../../member/src/store/apply/request.ts'
import { watch } from '../../../member/src/server/etcd-api/services/watch.ts'
import type { Event, KeyValue } from '../../../member/src/wire/mvcc.gen.ts'
import {
  decodeWatchResponse,
  encodeWatchRequest,
  newWatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from '../../../member/src/wire/watch.gen.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { KeyState } from './checkers/chronicle.ts'
import { type ReceivedEvent, Watched } from './checkers/watched.ts'
import type { SimCall } from '../../../member/src/simulator/front-end.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { Stream, WatchContext, WatchSpec } from './stream.ts'

/** The interval between two progress requests. */
const ASK_MS = 900
/** The time that a client takes to read a message. Most clients keep up. */
const READ_MS = [0, 0, 0, 20, 300]
const NO_PUTS = 0
const NO_DELETES = 1
const NO_WATCH = -1n

const encoder = new TextEncoder()
const decoder = new TextDecoder()

interface Watcher {
  readonly spec: WatchSpec
  /** This is undefined until the member has confirmed the watcher's creation. */
  watched: Watched | undefined
}

export class WatchStream implements Stream {
  readonly via: SimMember
  readonly over: Promise<void>
  readonly #context: WatchContext
  readonly #watchers = new Map<bigint, Watcher>()
  #onOver: () => void = () => undefined
  #isOver = false
  #progress = 0
  eventCount = 0

  constructor(
    context: WatchContext,
    { via, specs, stayMs }: { via: SimMember; specs: readonly WatchSpec[]; stayMs: number },
  ) {
    const { world, prng, frontEnd } = context
    this.#context = context
    this.via = via
    this.over = new Promise((resolve) => {
      this.#onOver = resolve
    })
    const readMs = READ_MS[prng.next(READ_MS.length)]!
    const call = frontEnd.open(
      { via, method: watch, readMs },
      {
        message: (bytes) => this.#onResponse(decodeWatchResponse(bytes)),
        ended: () => this.#end(),
      },
    )
    if (call === undefined) {
      this.#end()
      return
    }
    for (const spec of specs) this.#create(call, spec, BigInt(this.#watchers.size + 1))
    world.schedule({ delayMs: stayMs, run: () => this.#isOver || world.act(() => call.cancel()) })
    this.#askForProgress(call)
  }

  get specs(): readonly WatchSpec[] {
    return Array.from(this.#watchers.values(), ({ spec, watched }) => ({
      ...spec,
      startRevision: watched?.nextRevision ?? spec.startRevision,
    }))
  }

  get isBehind(): boolean {
    return Array.from(this.#watchers.values()).some(({ watched }) => watched?.isBehind !== false)
  }

  #create(call: SimCall, spec: WatchSpec, watchId: bigint): void {
    const { range, startRevision } = spec
    this.#watchers.set(watchId, { spec, watched: undefined })
    const value = newWatchCreateRequest({
      key: encoder.encode(range.from),
      rangeEnd: encoder.encode(range.to),
      startRevision: BigInt(startRevision),
      filters: [
        ...(range.isWithoutPuts ? [NO_PUTS] : []),
        ...(range.isWithoutDeletes ? [NO_DELETES] : []),
      ],
      prevKv: range.wantsBefore,
      progressNotify: true,
      fragment: watchId === 1n,
      watchId,
    })
    this.#request(call, { type: 'createRequest', value })
  }

  #request(call: SimCall, requestUnion: WatchRequest['requestUnion']): void {
    call.request(encodeWatchRequest({ requestUnion }))
  }

  #askForProgress(call: SimCall): void {
    const run = (): void => {
      if (this.#isOver) return
      this.#request(call, { type: 'progressRequest', value: {} })
      this.#askForProgress(call)
    }
    this.#context.world.schedule({ delayMs: ASK_MS, run })
  }

  #onResponse(response: WatchResponse): void {
    const { header, watchId, created, canceled, compactRevision, events, fragment } = response
    const revision = header?.revision ?? 0
    if (watchId === NO_WATCH && !created) {
      if (revision < this.#progress) this.#fail('progress goes backwards')
      this.#progress = revision
      for (const { watched } of this.#watchers.values()) watched?.progress(revision)
      return
    }
    const watcher = this.#watchers.get(watchId)
    if (watcher === undefined) return this.#fail(`a message for watcher ${watchId}`)
    if (created && !canceled) {
      watcher.watched = this.#watched(watcher.spec, revision)
      return
    }
    const { watched } = watcher
    if (watched === undefined) return this.#fail('news of a watcher that does not exist yet')
    if (canceled) {
      if (compactRevision === 0) this.#fail('a watcher ends that nobody ended')
      watched.compacted(compactRevision)
      // The client reads the current state again, and continues from there.
      this.#watchers.delete(watchId)
    } else if (events.length === 0) {
      watched.progress(revision)
    } else {
      this.eventCount += events.length
      watched.events(events.map(receivedEvent), revision, fragment)
    }
  }

  #watched({ range, startRevision }: WatchSpec, revision: number): Watched {
    const { chronicle, keepsHistory } = this.#context
    const nextRevision = startRevision === 0 ? revision + 1 : startRevision
    const who = `a watcher of ${this.via.name}`
    return new Watched({ chronicle, range, keepsHistory, nextRevision, who })
  }

  #end(): void {
    this.#isOver = true
    this.#onOver()
  }

  #fail(what: string): never {
    throw new CheckFailure('watched', `${what}, on a stream of ${this.via.name}`)
  }
}

function receivedEvent({ type, kv, prevKv }: Event): ReceivedEvent {
  return {
    key: decoder.decode(kv!.key),
    revision: kv!.modRevision,
    after: type === 1 ? undefined : stateOf(kv!),
    before: prevKv && stateOf(prevKv),
  }
}

function stateOf({ value, createRevision, modRevision, lease }: KeyValue): KeyState {
  return { value: decoder.decode(value), createRevision, modRevision, lease: toLease(lease) }
}
