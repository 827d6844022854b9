// Snapshots that can be told apart, and what the transport promises of them: a member gets one whole or is told that it is not,
// and who hears that it was taken can rely on it. Sources fail and are given up; receivers refuse and are slow.

import type { Prng } from '../../lib/prng.ts'
import { CheckFailure } from '../../member/src/simulator/checkers/checker.ts'
import type { Owner } from '../../member/src/simulator/environment/world.ts'

export interface StreamPlan {
  readonly id: number
  readonly bytes: number
  readonly pieceBytesMax: number
  /** Pause between two pieces at the source, and at the receiver. */
  readonly sourceMs: number
  readonly receiverMs: number
  /** What goes wrong with it, after `atByte`. */
  readonly trouble: 'none' | 'sourceFails' | 'givenUp' | 'refused'
  readonly atByte: number
}

type Sleep = (ms: number) => Promise<void>

/** In so many a stream comes out of its source, more or less; after so many its receiver is slow no more. */
const PIECES = 50
/** A stream begins with its number. */
const ID_BYTES = 4

export class Streams {
  readonly #plans = new Map<number, StreamPlan>()
  readonly #taken = new Set<number>()
  /** Who sends each that has not ended. */
  readonly #running = new Map<number, Owner>()
  startedCount = 0
  takenCount = 0

  /** Those of which the sender lives, and does not know yet how they ended. */
  runningCount(sender?: Owner): number {
    const senders = [...this.#running.values()].filter(({ isAlive }) => isAlive)
    return senders.filter((one) => sender === undefined || one === sender).length
  }

  draw(prng: Prng, isCalm: boolean): StreamPlan {
    const bytes = ID_BYTES + prng.next(prng.next(4) === 0 ? 200_000 : 5000)
    const troubles = ['none', 'none', 'sourceFails', 'givenUp', 'refused'] as const
    return {
      id: ++this.startedCount,
      bytes,
      pieceBytesMax: 1 + Math.floor(bytes / PIECES) + prng.next(20_000),
      sourceMs: prng.next(3) === 0 ? prng.next(20) : 0,
      receiverMs: prng.next(3) === 0 ? prng.next(20) : 0,
      trouble: isCalm ? 'none' : troubles[prng.next(troubles.length)]!,
      atByte: prng.next(bytes),
    }
  }

  /** Sends one; returns whether it was taken. */
  async send(options: {
    readonly plan: StreamPlan
    readonly sender: Owner
    readonly prng: Prng
    readonly sleep: Sleep
    readonly upload: (chunks: AsyncIterable<Uint8Array>, signal: AbortSignal) => Promise<void>
  }): Promise<boolean> {
    const { plan, sender, upload } = options
    this.#plans.set(plan.id, plan)
    this.#running.set(plan.id, sender)
    const giveUp = new AbortController()
    try {
      await upload(source({ ...options, giveUp }), giveUp.signal)
    } catch {
      // Whoever sends it may always be told that it failed: it is sent again.
      return false
    } finally {
      this.#running.delete(plan.id)
    }
    const name = `snapshot ${plan.id}`
    if (plan.trouble === 'sourceFails') fail(`${name} counts as taken, and its source failed`)
    if (!this.#taken.has(plan.id)) fail(`${name} counts as taken, and nobody has it`)
    this.takenCount++
    return true
  }

  /** Reads one as a member does; rejects when it does not want it, or does not get it whole. */
  async take(chunks: AsyncIterable<Uint8Array>, sleep: Sleep): Promise<void> {
    let plan: StreamPlan | undefined
    let head = Buffer.alloc(0)
    let bytes = 0
    let count = 0
    for await (const chunk of chunks) {
      if (head.length < ID_BYTES) {
        head = Buffer.concat([head, chunk.subarray(0, ID_BYTES - head.length)])
        if (head.length === ID_BYTES) plan = this.#plans.get(head.readUInt32BE(0))
      }
      checkBytes(chunk, bytes, head)
      bytes += chunk.length
      if (plan === undefined) continue
      if (plan.trouble === 'refused' && bytes > plan.atByte) throw new Error('not wanted')
      if (plan.receiverMs > 0 && count++ < PIECES) await sleep(plan.receiverMs)
    }
    if (plan === undefined) return fail(`a snapshot ended whole after ${bytes} bytes`)
    if (bytes !== plan.bytes) {
      fail(`snapshot ${plan.id} ended whole after ${bytes} of ${plan.bytes} bytes`)
    }
    if (this.#taken.has(plan.id)) fail(`snapshot ${plan.id} arrived twice`)
    this.#taken.add(plan.id)
  }
}

async function* source(options: {
  readonly plan: StreamPlan
  readonly prng: Prng
  readonly sleep: Sleep
  readonly giveUp: AbortController
}): AsyncGenerator<Uint8Array> {
  const { plan, prng, sleep, giveUp } = options
  const { id, bytes, pieceBytesMax, sourceMs, trouble, atByte } = plan
  for (let at = 0; at < bytes; ) {
    if (at >= atByte && trouble === 'sourceFails') break
    if (at >= atByte && trouble === 'givenUp') giveUp.abort(new Error('not needed any more'))
    const length = Math.min(bytes - at, 1 + prng.next(pieceBytesMax))
    yield pieceOf(id, at, length)
    at += length
    if (sourceMs > 0) await sleep(sourceMs)
  }
  // Perhaps after the last byte: the receiver must not take that for the end.
  if (trouble === 'sourceFails') throw new Error('the disk fails')
}

function pieceOf(id: number, from: number, length: number): Uint8Array {
  const piece = new Uint8Array(length)
  for (let i = 0; i < length; i++) piece[i] = byteAt(id, from + i)
  return piece
}

function byteAt(id: number, at: number): number {
  if (at < ID_BYTES) return (id >>> (8 * (ID_BYTES - 1 - at))) & 0xff
  return (id * 17 + at * 5 + (at >>> 8)) & 0xff
}

function checkBytes(chunk: Uint8Array, from: number, head: Buffer): void {
  if (head.length < ID_BYTES) return
  const id = head.readUInt32BE(0)
  for (let i = 0; i < chunk.length; i++) {
    if (chunk[i] !== byteAt(id, from + i)) fail(`snapshot ${id} differs at byte ${from + i}`)
  }
}

function fail(what: string): never {
  throw new CheckFailure('snapshot', what)
}
