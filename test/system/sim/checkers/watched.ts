// Checks the messages of one watcher against the chronicle (guarantee 3):
// - It receives every requested change once, in revision order, with the previous value.
// - No revision is split.
// - A progress notification comes only after all changes up to its revision.
// - The watch ends as compacted only if some of the history that it needs is compacted.

import type { Change, Chronicle, KeyState } from './chronicle.ts'
import { CheckFailure } from '../../../../member/src/simulator/checkers/checker.ts'

export interface WatchedRange {
  /** The half-open key range `[from, to)`. */
  readonly from: string
  readonly to: string
  readonly isWithoutPuts: boolean
  readonly isWithoutDeletes: boolean
  readonly wantsBefore: boolean
}

export interface ReceivedEvent {
  readonly key: string
  readonly revision: number
  /** This is undefined for a deletion. */
  readonly after: KeyState | undefined
  /** This is also undefined if the previous value was not requested. */
  readonly before: KeyState | undefined
}

export class Watched {
  readonly #chronicle: Chronicle
  readonly #range: WatchedRange
  /** True if the previous value of a change is always still available. */
  readonly #keepsHistory: boolean
  /** The watcher's name in failure messages. */
  readonly #who: string
  /** The events of a fragmented message that is still incomplete. */
  #parts: ReceivedEvent[] = []
  /** All changes before this revision have been received. */
  nextRevision: number

  constructor(options: {
    readonly chronicle: Chronicle
    readonly range: WatchedRange
    readonly keepsHistory: boolean
    readonly nextRevision: number
    readonly who: string
  }) {
    this.#chronicle = options.chronicle
    this.#range = options.range
    this.#keepsHistory = options.keepsHistory
    this.nextRevision = options.nextRevision
    this.#who = options.who
  }

  /** Checks the events of one message. `revision` is the message's revision, if it has one. */
  events(events: readonly ReceivedEvent[], revision: number | undefined, isPart = false): void {
    const all = [...this.#parts, ...events]
    this.#parts = isPart ? all : []
    if (isPart) return
    const last = all.at(-1)?.revision ?? 0
    if (revision !== undefined && revision < last) {
      this.#fail(`is told of revision ${last} in a message of revision ${revision}`)
    }
    this.#mustBeAll(all, last)
  }

  /** Checks a progress notification, which says that all changes up to `revision` were sent. */
  progress(revision: number): void {
    if (this.#parts.length > 0) this.#fail('is told of progress within a message')
    this.#mustBeAll([], revision)
  }

  compacted(compactRevision: number): void {
    if (this.nextRevision < compactRevision) return
    const what = `at revision ${compactRevision}, and has ${this.nextRevision} still to come`
    this.#fail(`ends for a compaction ${what}`)
  }

  /** True if the watcher has not yet received some change that has happened. */
  get isBehind(): boolean {
    for (let at = this.nextRevision; at <= this.#chronicle.revision; at++) {
      if ((this.#expected(at) ?? []).length > 0) return true
    }
    return false
  }

  /** Checks that `received` is exactly the changes from `nextRevision` to `revision`. */
  #mustBeAll(received: readonly ReceivedEvent[], revision: number): void {
    let next = 0
    for (let at = this.nextRevision; at <= revision; at++) {
      const from = next
      while (received[next]?.revision === at) next++
      const here = received.slice(from, next).toSorted((a, b) => (a.key < b.key ? -1 : 1))
      const expected = this.#expected(at)
      if (expected === undefined) continue
      const isSame =
        here.length === expected.length &&
        here.every((event, i) => this.#isSame(event, expected[i]!, at))
      if (isSame) continue
      const what = `${JSON.stringify(here)} where there was ${JSON.stringify(expected)}`
      this.#fail(`is told of revision ${at}: ${what}`)
    }
    const { nextRevision } = this
    if (next < received.length) {
      const what = `${received[next]!.revision} out of order or again`
      this.#fail(`is told of revision ${what}, from ${nextRevision} to ${revision}`)
    }
    this.nextRevision = Math.max(nextRevision, revision + 1)
  }

  #expected(revision: number): readonly Change[] | undefined {
    const { from, to, isWithoutPuts, isWithoutDeletes } = this.#range
    return this.#chronicle
      .at(revision)
      ?.filter(
        ({ key, after }) =>
          key >= from && key < to && !(after === undefined ? isWithoutDeletes : isWithoutPuts),
      )
  }

  #isSame(event: ReceivedEvent, { key, after, before }: Change, revision: number): boolean {
    if (event.key !== key || event.revision !== revision) return false
    if (!isSameState(event.after, after)) return false
    const isCreation = after !== undefined && after.createRevision === revision
    if (!this.#range.wantsBefore || isCreation) return event.before === undefined
    return isSameState(event.before, before) || (event.before === undefined && !this.#keepsHistory)
  }

  #fail(what: string): never {
    throw new CheckFailure('watched', `${this.#who} ${what}`)
  }
}

function isSameState(one: KeyState | undefined, other: KeyState | undefined): boolean {
  return (
    one?.value === other?.value &&
    one?.createRevision === other?.createRevision &&
    one?.modRevision === other?.modRevision &&
    (one?.lease ?? other?.lease) === other?.lease
  )
}
