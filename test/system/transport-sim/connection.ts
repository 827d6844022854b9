// One simulated TCP connection. It has a pipe in each direction and two ends that close
// independently, and can break in several ways.

import type { Prng } from '../../../lib/prng.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'
import { Pipe, type WireProfile } from './pipe.ts'
import type { SimSocket } from './socket.ts'

export type Side = 'dialler' | 'acceptor'

export interface ConnectionOptions {
  readonly world: World
  readonly prng: Prng
  readonly wire: WireProfile
  /** The hosts of the dialler and the acceptor. */
  readonly from: string
  readonly to: string
}

export class Connection {
  readonly #options: ConnectionOptions
  readonly #closed = new Set<Side>()
  #there: Pipe | undefined
  #back: Pipe | undefined
  #onClosed: (by: Side) => void = () => {}
  #dialler: SimSocket | undefined
  #acceptor: SimSocket | undefined
  #isForgotten = false
  /**
   * True if a fault has hit the connection or one of its processes, so that it may be slow or end.
   */
  isDisturbed = false

  constructor(options: ConnectionOptions) {
    this.#options = options
  }

  get from(): string {
    return this.#options.from
  }

  get to(): string {
    return this.#options.to
  }

  /** The pipe from the dialler to the acceptor. */
  get there(): Pipe {
    return this.#there!
  }

  get back(): Pipe {
    return this.#back!
  }

  get dialler(): SimSocket {
    return this.#dialler!
  }

  /** True if the connection was accepted to carry messages. */
  get isLink(): boolean {
    return this.#acceptor!.greeting.startsWith('HTTP/1.1 101')
  }

  isOpen(side: Side): boolean {
    return !this.#closed.has(side)
  }

  /** `onClosed` is called for each side. */
  open(ends: {
    readonly dialler: SimSocket
    readonly acceptor: SimSocket
    readonly onClosed: (by: Side) => void
  }): void {
    const { dialler, acceptor, onClosed } = ends
    this.#onClosed = onClosed
    this.#dialler = dialler
    this.#acceptor = acceptor
    const onUnread = (side: Side) => (): void => this.#pipeOf(side).reset()
    this.#there = new Pipe({
      ...this.#options,
      reader: acceptor.reader,
      onUnread: onUnread('acceptor'),
    })
    this.#back = new Pipe({
      ...this.#options,
      reader: dialler.reader,
      onUnread: onUnread('dialler'),
    })
  }

  /** Closes one side, because its process has closed it or has ended. */
  close(side: Side): void {
    if (this.#closed.has(side)) return
    this.#closed.add(side)
    if (this.#there === undefined) return
    this.#onClosed(side)
    this.#pipeOf(side).end()
    this.#pipeOf(side === 'dialler' ? 'acceptor' : 'dialler').abandon()
  }

  /** Blocks the given directions until the next call. */
  hold({ there, back }: { there: boolean; back: boolean }): void {
    for (const [pipe, isCut] of [
      [this.there, there],
      [this.back, back],
    ] as const) {
      if (isCut || this.#isForgotten) pipe.cut()
      else pipe.heal()
      this.isDisturbed ||= isCut
    }
  }

  /** Resets the connection, which both sides notice. */
  reset(): void {
    this.isDisturbed = true
    this.there.reset()
    this.back.reset()
  }

  /** Drops all traffic without notifying either side, as when a firewall forgets the connection. */
  forget(): void {
    this.isDisturbed = true
    this.#isForgotten = true
    this.there.cut()
    this.back.cut()
  }

  /** Delivers an end of stream to the peer of `by`, without `by` knowing. */
  endHalf(by: Side): void {
    this.isDisturbed = true
    this.#pipeOf(by).end()
  }

  /** Flips one bit in the next bytes that the dialler sends. */
  damage(): void {
    this.isDisturbed = true
    this.there.damage(DAMAGED_WITHIN_BYTES)
  }

  /** Returns the pipe to which this side writes. */
  #pipeOf(side: Side): Pipe {
    return side === 'dialler' ? this.there : this.back
  }
}

const DAMAGED_WITHIN_BYTES = 2000
