// Decides whether an instance's calls go to its own member or to the other voters. It leaves the
// member when that refuses a call, falls silent, or is not ready while the others serve. To the
// layers above, each move is an ordinary failover, so their order and apply-once hold across it.

import type { Worker } from 'node:worker_threads'
import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type { TimerHandle } from '../../../../lib/clock.ts'
import type { Channel } from '../../client/channel.ts'
import { MEMBER_LIST } from '../../client/methods.ts'
import { SilenceFailover } from '../../client/silence-failover.ts'
import { CODES } from '../../net/grpc/status.ts'
import { PortLink, PROBE_PATH, type Times } from './port-link.ts'

/** Calls stay away for at least this long. An election is shorter, so it moves none. */
const REVIEW_MS = 500
const RELAX_MS = 2000
const ASK_MS = 2000

export class OwnMember {
  readonly link: PortLink
  readonly #others: Pick<Channel, 'call'>
  readonly #times: Times
  readonly #relaxing: TimerHandle
  readonly #failover = new SilenceFailover<PortLink>({
    isCurrent: () => this.isInUse,
    dial: (link, _distance, onOpen) => {
      void this.#ask(PROBE_PATH, EMPTY_BYTES).then((hasAnswer) => hasAnswer && onOpen(link))
      return undefined
    },
    adopt: () => this.#leave(),
    isServedWithout: () => this.#doOthersServe(),
  })
  #isPreferred = false
  #isReady = false
  #isAlone = false
  #isClosed = false
  /** This stays set until the review has ended. */
  #review: TimerHandle | undefined

  constructor(thread: Pick<Worker, 'postMessage'>, others: Pick<Channel, 'call'>, times: Times) {
    this.#others = others
    this.#times = times
    this.#relaxing = times.timers.every(RELAX_MS, () => this.#failover.relax())
    this.link = new PortLink(thread, times, {
      onTick: () => this.#failover.check(this.link),
      onUnavailable: () => this.#leave(),
    })
  }

  get isInUse(): boolean {
    return this.#isPreferred || this.#isAlone
  }

  /** `isAlone` means that no other voter is known, so the member gets the calls in any state. */
  follow({ isReady, isAlone }: { readonly isReady: boolean; readonly isAlone: boolean }): void {
    this.#isReady = isReady
    this.#isAlone = isAlone
    if (isReady && this.#review === undefined) this.#isPreferred = true
    this.#planReview()
  }

  close(): void {
    this.#isClosed = true
    this.#relaxing.cancel()
    this.#review?.cancel()
    this.link.close()
  }

  #leave(): void {
    this.#isPreferred = false
    this.#planReview()
  }

  #planReview(): void {
    const isSettled = this.#isReady ? this.#isPreferred : !this.#isPreferred && !this.link.isBusy
    if (isSettled || this.#isClosed) return
    this.#review ??= this.#times.timers.after(REVIEW_MS, () => void this.#runReview())
  }

  async #runReview(): Promise<void> {
    if (this.#isReady) this.#isPreferred ||= this.link.watchdog.isHeard
    else if ((await this.#doOthersServe()) && !this.#isReady) {
      this.#isPreferred = false
      this.link.evacuate()
    }
    this.#review = undefined
    this.#planReview()
  }

  #doOthersServe(): Promise<boolean> {
    return this.#ask(MEMBER_LIST.path, MEMBER_LIST.encode({ linearizable: true }))
  }

  async #ask(path: string, request: Uint8Array): Promise<boolean> {
    const options = { timeoutMs: ASK_MS, token: this.link.token, isRepeatable: true }
    const { code } = (await this.#others.call(path, request, options)).status
    // A token expires at the members that have not seen it for a while.
    return code === CODES.ok || code === CODES.unauthenticated
  }
}
