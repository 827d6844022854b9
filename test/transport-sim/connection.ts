// One simulated TCP connection: a pipe in each direction, two ends that close each by itself, and the ways in which a
// connection breaks.

import type { Prng } from '../../lib/prng.ts'
import type { World } from '../../member/src/simulator/environment/world.ts'
import { Pipe, type WireProfile } from './pipe.ts'
import type { SimSocket } from './socket.ts'

export type Side = 'dialler' | 'acceptor'

export interface ConnectionOptions {
  readonly world: World
  readonly prng: Prng
  readonly wire: WireProfile
  /** Hosts. */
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
  /** Something went wrong with it, or with a process at one of its ends: it may be slow, or end. */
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

  /** From the dialler to the acceptor. */
  get there(): Pipe {
    return this.#there!
  }

  get back(): Pipe {
    return this.#back!
  }

  get dialler(): SimSocket {
    return this.#dialler!
  }

  /** It was accepted to carry messages. */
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

  /** The process of this side has closed it, or is gone. */
  close(side: Side): void {
    if (this.#closed.has(side)) return
    this.#closed.add(side)
    if (this.#there === undefined) return
    this.#onClosed(side)
    this.#pipeOf(side).end()
    this.#pipeOf(side === 'dialler' ? 'acceptor' : 'dialler').abandon()
  }

  /** Nothing passes in these directions until it is called again. */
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

  /** Both sides are told that it is gone. */
  reset(): void {
    this.isDisturbed = true
    this.there.reset()
    this.back.reset()
  }

  /** Nothing passes any more, and nobody is told: as when a firewall forgets it. */
  forget(): void {
    this.isDisturbed = true
    this.#isForgotten = true
    this.there.cut()
    this.back.cut()
  }

  /** The side that reads what `by` writes hears that nothing follows; `by` does not know. */
  endHalf(by: Side): void {
    this.isDisturbed = true
    this.#pipeOf(by).end()
  }

  /** One bit of what the dialler sends next changes on the way. */
  damage(): void {
    this.isDisturbed = true
    this.there.damage(DAMAGED_WITHIN_BYTES)
  }

  /** Where this side writes. */
  #pipeOf(side: Side): Pipe {
    return side === 'dialler' ? this.there : this.back
  }
}

const DAMAGED_WITHIN_BYTES = 2000
