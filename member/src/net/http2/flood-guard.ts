// Counts the frames that are free for a client to send but cause work for the server (X4). A client
// earns an allowance for them with useful traffic, so a busy one never reaches these limits. Each
// count throws a Failure once its limit is exceeded.

import { Failure } from './failure.ts'
import { ENHANCE_YOUR_CALM } from './frames.ts'

/**
 * The streams that may be reset or refused between two checks, plus one for each completed
 * response.
 */
const RESETS_MAX = 1000
/** The limit on consecutive frames without useful content. */
const EMPTY_FRAMES_MAX = 1000
/** The limit on SETTINGS frames between two checks. Each may change the window of every stream. */
const SETTINGS_MAX = 100
/**
 * The allowance for window updates, acknowledgements and last frames of closed streams: its minimum
 * between two checks, and its maximum.
 */
const REPLIES_MIN = 1000
const REPLIES_MAX = 1_000_000
/** Each new stream, and each DATA frame that the server sends, adds this to the allowance. */
const REPLIES_EARNED = 20

export class FloodGuard {
  #resets = 0
  #cancels = 0
  /** The most streams that were open at a cancellation since the last check. */
  #openPeak = 0
  #emptyFrames = 0
  #settings = 0
  #repliesLeft = REPLIES_MIN

  check(): void {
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
   * Counts the cancellation of a stream without a response, one of `openCount`. Between two checks
   * a client may cancel as many as it had open at once. A flood opens and cancels streams
   * repeatedly.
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
  receivedContent(): void {
    this.#emptyFrames = 0
  }

  /** A response has been sent completely. */
  completed(): void {
    if (this.#resets > 0) this.#resets--
  }

  /** Raises the allowance after an event that the client may reply to. */
  allowReplies(): void {
    if (this.#repliesLeft < REPLIES_MAX) this.#repliesLeft += REPLIES_EARNED
  }
}

function flood(reason: string): Failure {
  return new Failure(ENHANCE_YOUR_CALM, reason)
}
