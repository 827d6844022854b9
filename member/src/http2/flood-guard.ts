// Counts the frames that cost a client nothing and us some work (X4). A client earns room for them with useful traffic, so a
// busy one never meets these bounds. Each count throws a Failure once its bound is passed.

import { Failure } from './failure.ts'
import { ENHANCE_YOUR_CALM } from './frames.ts'

/** Streams that may be reset or refused between two looks, beside one for each stream that was answered. */
const RESETS_MAX = 1000
/** Frames that say nothing, between two that say something. */
const EMPTY_FRAMES_MAX = 1000
/** Between two looks. Each may change the window of every stream. */
const SETTINGS_MAX = 100
/** Window updates, acknowledgements and last frames of closed streams: at least between two looks, and at most. */
const REPLIES_MIN = 1000
const REPLIES_MAX = 1_000_000
/** That each new stream, and each frame of data that we send, allows. */
const REPLIES_EARNED = 20

export class FloodGuard {
  #resets = 0
  #cancels = 0
  /** The most streams that were open at a cancellation since the last look. */
  #openPeak = 0
  #emptyFrames = 0
  #settings = 0
  #repliesLeft = REPLIES_MIN

  look(): void {
    this.#resets = 0
    this.#cancels = 0
    this.#openPeak = 0
    this.#settings = 0
    this.#repliesLeft = Math.max(this.#repliesLeft, REPLIES_MIN)
  }

  countReset(): void {
    if (++this.#resets > RESETS_MAX) throw flood('too many streams are reset')
  }

  /**
   * The client cancels an unanswered stream, one of `openCount`. Between two looks it may cancel as
   * many as it had open at once. A flood opens and cancels streams again and again.
   */
  countCancel(openCount: number): void {
    this.#openPeak = Math.max(this.#openPeak, openCount)
    if (++this.#cancels >= this.#openPeak) this.countReset()
  }

  countEmpty(): void {
    if (++this.#emptyFrames > EMPTY_FRAMES_MAX)
      throw flood('too many frames without useful content')
  }

  countSettings(): void {
    if (++this.#settings > SETTINGS_MAX) throw flood('too many settings')
  }

  countReply(): void {
    if (--this.#repliesLeft < 0) throw flood('too many frames that require a reply')
  }

  /** The client has sent headers or data. */
  heard(): void {
    this.#emptyFrames = 0
  }

  /** A stream has been answered to its end. */
  answered(): void {
    if (this.#resets > 0) this.#resets--
  }

  /** Something has happened that the client may reply to. */
  allowReplies(): void {
    if (this.#repliesLeft < REPLIES_MAX) this.#repliesLeft += REPLIES_EARNED
  }
}

function flood(reason: string): Failure {
  return new Failure(ENHANCE_YOUR_CALM, reason)
}
