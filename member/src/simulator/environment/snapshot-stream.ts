// One snapshot transfer. Pieces travel one by one, each with a delay, and then the receiver's
// response returns. The stream breaks when its connection closes, a process ends, the link stays
// cut for too long, or the sender aborts.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { Endpoint, SimNetwork, Stream } from './network.ts'

/** Both sides abort a stream that makes no progress for this long. */
const IDLE_MS = 5000
/**
 * The number of pieces that each take a full network delay. Small limits produce thousands of
 * pieces, so the rest share one delay per window, as on a real network.
 */
const SLOW_PIECES = 32
const WINDOW_BYTES = 64 * 1024

type Response = 'done' | { readonly error: unknown }

export class SnapshotStream implements Stream {
  readonly #network: SimNetwork
  readonly #from: Endpoint
  readonly #to: Endpoint
  /** These pieces are in the receiver's socket, but its process has not seen them yet. */
  readonly #unseen: Uint8Array[] = []
  /** These pieces have arrived, but the receiver has not consumed them yet. */
  readonly #arrived: Uint8Array[] = []
  #isComplete = false
  #isBroken = false
  #wakeReceiver: () => void = () => undefined
  #wakeSender: () => void = () => undefined
  #response: Response | undefined
  #lastProgressMs: number

  constructor(options: { network: SimNetwork; from: Endpoint; to: Endpoint }) {
    this.#network = options.network
    this.#from = options.from
    this.#to = options.to
    this.#lastProgressMs = options.network.world.nowMs
  }

  involves(peer: MemberId): boolean {
    return this.#from.id === peer || this.#to.id === peer
  }

  /** Ends the stream and notifies both sides. */
  break(): void {
    if (this.#isBroken) return
    this.#isBroken = true
    const { world } = this.#network
    for (const [transport, wake] of [
      [this.#from, () => this.#wakeSender()],
      [this.#to, () => this.#wakeReceiver()],
    ] as const) {
      world.schedule({ delayMs: 0, owner: transport.process, run: () => world.act(wake) })
    }
  }

  /** Runs in the sender's process. Resolves when the receiver has the snapshot. */
  async send(chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    this.#from.openStream(this)
    this.#to.openStream(this)
    this.#watch()
    const onAbort = (): void => this.break()
    signal.addEventListener('abort', onAbort)
    try {
      this.#post(() => this.#receive())
      let count = 0
      for await (const chunk of chunks) {
        const piece = chunk.slice()
        const share = ++count <= SLOW_PIECES ? 1 : Math.min(1, piece.length / WINDOW_BYTES)
        await this.#from.process.sleep(share * this.#network.delayMs())
        this.#mustBeOpen()
        this.#deliver(piece)
      }
      await this.#from.process.sleep(this.#network.delayMs())
      this.#mustBeOpen()
      this.#post(() => {
        this.#isComplete = true
        this.#wakeReceiver()
      })
      await this.#awaitResponse()
    } finally {
      signal.removeEventListener('abort', onAbort)
      this.break()
      this.#from.closeStream(this)
      this.#to.closeStream(this)
    }
  }

  async #awaitResponse(): Promise<void> {
    while (this.#response === undefined) {
      this.#mustBeOpen()
      await new Promise<void>((resolve) => {
        this.#wakeSender = resolve
      })
    }
    if (this.#response !== 'done') throw this.#response.error
  }

  /** Runs in the receiver's process. */
  #receive(): void {
    const respond = (value: Response): void => {
      const { world } = this.#network
      world.schedule({
        delayMs: this.#network.delayMs(),
        owner: this.#from.process,
        run: () =>
          world.act(() => {
            if (this.#isBroken || !this.#network.isOpen(this.#from.id, this.#to.id)) return
            this.#response = value
            this.#wakeSender()
          }),
      })
    }
    this.#to.receiveSnapshot(this.#from.id, this.#chunks()).then(
      () => respond('done'),
      (error: unknown) => respond({ error }),
    )
  }

  async *#chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    for (;;) {
      const chunk = this.#arrived.shift()
      if (chunk !== undefined) {
        yield chunk
        continue
      }
      if (this.#isComplete) return
      if (this.#isBroken) throw new RaftbaseError('PEER_UNREACHABLE', 'snapshot ended early')
      await new Promise<void>((resolve) => {
        this.#wakeReceiver = resolve
      })
    }
  }

  /**
   * Pieces for a paused receiver share one event. Thousands of events at once would look like a
   * busy loop.
   */
  #deliver(piece: Uint8Array): void {
    this.#lastProgressMs = this.#network.world.nowMs
    if (this.#unseen.push(piece) > 1) return
    this.#post(() => {
      for (const unseen of this.#unseen.splice(0)) this.#arrived.push(unseen)
      this.#wakeReceiver()
    })
  }

  /** Runs a callback in the receiver's process now or, if it is paused, when it resumes. */
  #post(run: () => void): void {
    const { world } = this.#network
    this.#lastProgressMs = world.nowMs
    world.schedule({ delayMs: 0, owner: this.#to.process, run: () => world.act(run) })
  }

  #mustBeOpen(): void {
    const isOpen = this.#network.isOpen(this.#from.id, this.#to.id)
    if (!this.#isBroken && isOpen) return
    throw new RaftbaseError('PEER_UNREACHABLE', 'snapshot was not answered')
  }

  #watch(): void {
    const { world } = this.#network
    world.schedule({
      delayMs: IDLE_MS,
      run: () => {
        if (this.#isBroken) return
        const isOpen = this.#network.isOpen(this.#from.id, this.#to.id)
        const isIdle = world.nowMs - this.#lastProgressMs >= IDLE_MS
        if (isIdle || !isOpen) world.act(() => this.break())
        else this.#watch()
      },
    })
  }
}
