// Follows the logs of all members across restarts, new pods and broken connections, without
// printing a line twice. Lines are buffered for a moment, so that those written close together come
// out in order.

import { setTimeout as delay } from 'node:timers/promises'
import type { MemberPod } from '../cluster.ts'
import { type Failure, isFailure, orFailure } from '../failure.ts'
import { byTime, type LogLine, type LogQuery } from './lines.ts'

const HOLD_MS = 400
const TICK_MS = 100
const PODS_EVERY_MS = 1000
const HELD_LINES_MAX = 10_000

interface FollowOptions {
  /** The pods that existed at the start. */
  readonly first: readonly MemberPod[]
  /** The user's query, which applies to the containers that were running at the start. */
  readonly query: LogQuery
  readonly pods: () => Promise<readonly MemberPod[]>
  readonly open: (member: string, query: LogQuery) => Promise<AsyncIterable<LogLine>>
  readonly print: (line: LogLine) => Promise<void>
  readonly warn: (message: string) => void
}

/**
 * How far one pod's log has been read. Its containers share a clock, so the time stays valid across
 * restarts.
 */
interface Position {
  readonly uid: string | undefined
  readonly query: LogQuery
  restarts: number
  time?: string
  /** The number of lines read with exactly this timestamp. */
  count: number
  isOpen: boolean
}

export class Follower {
  readonly #options: FollowOptions
  readonly #positions = new Map<string, Position>()
  readonly #warned = new Map<string, string>()
  readonly #ended = Promise.withResolvers<never>()
  #held: { readonly line: LogLine; readonly atMs: number }[] = []

  constructor(options: FollowOptions) {
    this.#options = options
    for (const { name, uid, restarts, isRunning } of options.first) {
      const query = isRunning ? options.query : {}
      this.#positions.set(name, { uid, query, restarts, count: 0, isOpen: false })
    }
  }

  /** Advances the position. Call this for each line that was printed before following began. */
  note({ member, time }: LogLine): void {
    const position = this.#positions.get(member)!
    position.count = position.time === time ? position.count + 1 : 1
    position.time = time
  }

  /** Runs forever, and rejects only if a permission is missing. */
  run(): Promise<never> {
    return Promise.race([this.#ended.promise, this.#watchPods(), this.#release()])
  }

  async #watchPods(): Promise<never> {
    for (;;) {
      const pods = await orFailure(this.#options.pods())
      if (isFailure(pods)) this.#warn('pods', pods)
      else for (const pod of pods) this.#attend(pod)
      await delay(PODS_EVERY_MS)
    }
  }

  #attend({ name, uid, isRunning, restarts }: MemberPod): void {
    const known = this.#positions.get(name)
    if (known?.isOpen === true) return
    const fresh = { uid, query: {}, restarts: 0, count: 0, isOpen: false }
    const position = known !== undefined && known.uid === uid ? known : fresh
    // A container that crashes at once is never seen running, and its last lines matter most.
    if (!isRunning && restarts === position.restarts) return
    position.restarts = restarts
    position.isOpen = true
    this.#positions.set(name, position)
    this.#follow(name, position).catch(this.#ended.reject)
  }

  async #follow(member: string, position: Position): Promise<void> {
    const failure = await orFailure(this.#read(member, position))
    position.isOpen = false
    if (failure !== undefined) this.#warn(member, failure)
  }

  async #read(member: string, position: Position): Promise<undefined> {
    const { time } = position
    // The API accepts only whole seconds, so part of the last second is delivered again.
    const query = time ? { sinceTime: `${time.slice(0, 19)}Z` } : position.query
    const lines = await this.#options.open(member, { ...query, follow: true })
    this.#warned.delete(member)
    let isBehind = time !== undefined
    let repeats = position.count
    for await (const line of lines) {
      isBehind &&= line.time < time! || (line.time === time && repeats-- > 0)
      if (isBehind) continue
      this.note(line)
      this.#held.push({ line, atMs: performance.now() })
      while (this.#held.length >= HELD_LINES_MAX) await delay(TICK_MS)
    }
  }

  async #release(): Promise<never> {
    for (;;) {
      await delay(TICK_MS)
      const dueMs = performance.now() - HOLD_MS
      const held = this.#held.toSorted((left, right) => byTime(left.line, right.line))
      const due = held.splice(0, held.findLastIndex(({ atMs }) => atMs <= dueMs) + 1)
      this.#held = held
      for (const { line } of due) await this.#options.print(line)
    }
  }

  /** Warns once for as long as the failure stays the same. */
  #warn(subject: string, failure: Failure): void {
    if (failure.kind === 'forbidden') throw failure
    if (this.#warned.get(subject) === failure.message) return
    this.#warned.set(subject, failure.message)
    this.#options.warn(`${subject}: ${failure.message}; trying again`)
  }
}
