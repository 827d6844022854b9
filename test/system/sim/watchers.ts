// Clients that watch keys through any member, with etcd's service or as the REST API does. Some
// read slowly, and some start in the past or the future. When their member goes away, they resume
// on another one. checkers/watched.ts checks what they receive.

import { KeyStream } from './key-stream.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { Stream, WatchContext, WatchSpec } from './stream.ts'
import { WatchStream } from './watch-stream.ts'

/** The number of clients of etcd's service, and the most watchers on one of their streams. */
const STREAMS = 3
const WATCHERS_MAX = 3
/** Clients of the REST API, with one watcher each. */
const KEY_STREAMS = 1
const REST_MS = 500
/** The longest time that a client stays with one member. */
const STAY_MS = 20_000
/** The most revisions by which a watcher starts in the past, and in the future. */
const BACK_MAX = 40
const AHEAD_MAX = 5

/** The prefixes of all clients' keys. */
const KEY_BEGINNINGS = ['a', 'k', 'l', 'p']

interface WatchersOptions extends WatchContext {
  readonly members: () => readonly SimMember[]
}

export class Watchers {
  readonly #options: WatchersOptions
  readonly #streams = new Set<Stream>()
  #isStopped = false
  #eventCount = 0

  constructor(options: WatchersOptions) {
    this.#options = options
  }

  /** The number of changes that all watchers have received. */
  get eventCount(): number {
    let count = this.#eventCount
    for (const stream of this.#streams) count += stream.eventCount
    return count
  }

  start(): void {
    for (let i = 0; i < STREAMS + KEY_STREAMS; i++) {
      this.#live(i < STREAMS).catch((error: unknown) => this.#options.world.fail(error))
    }
  }

  /** Opens no new streams. The open ones continue. */
  stop(): void {
    this.#isStopped = true
  }

  /** Returns a stream through one of these members that has not yet received every change. */
  behind(among: readonly SimMember[]): Stream | undefined {
    for (const stream of this.#streams) {
      if (among.includes(stream.via) && stream.isBehind) return stream
    }
    return undefined
  }

  async #live(isOfEtcd: boolean): Promise<void> {
    const { world, prng, members } = this.#options
    let specs: readonly WatchSpec[] = []
    for (;;) {
      await world.sleep(1 + prng.next(REST_MS))
      if (this.#isStopped) return
      const all = members()
      const via = all[prng.next(all.length)]!
      if (via.member === undefined) continue
      if (specs.length === 0 || prng.next(4) === 0) specs = this.#draw(isOfEtcd)
      const stream: Stream = isOfEtcd
        ? new WatchStream(this.#options, { via, specs, stayMs: this.#stayMs() })
        : new KeyStream(this.#options, { via, spec: specs[0]!, stayMs: this.#stayMs() })
      this.#streams.add(stream)
      await stream.over
      this.#streams.delete(stream)
      this.#eventCount += stream.eventCount
      ;({ specs } = stream)
    }
  }

  #stayMs(): number {
    return 1 + this.#options.prng.next(STAY_MS)
  }

  #draw(isOfEtcd: boolean): readonly WatchSpec[] {
    const { prng, chronicle } = this.#options
    const count = isOfEtcd ? 1 + prng.next(WATCHERS_MAX) : 1
    return Array.from({ length: count }, () => {
      const beginning = KEY_BEGINNINGS[prng.next(KEY_BEGINNINGS.length)]!
      const isAll = prng.next(2) === 0
      const filter = isOfEtcd ? prng.next(8) : -1
      const around = chronicle.revision + AHEAD_MAX - prng.next(BACK_MAX)
      return {
        range: {
          from: isAll ? '\0' : beginning,
          to: isAll ? '\x7f' : `${beginning}\x7f`,
          isWithoutPuts: filter === 0,
          isWithoutDeletes: filter === 1,
          wantsBefore: isOfEtcd && prng.next(2) === 0,
        },
        startRevision: prng.next(2) === 0 ? 0 : Math.max(1, around),
      }
    })
  }
}
