// Identifiable messages of every kind and size that members send. Each carries the number of its
// sending process and a sequence number within that process.

import type { Prng } from '../../../lib/prng.ts'
import type { PeerMessage } from '../../../member/src/wire/raft-message.ts'
import type { Entry, MemberId } from '../../../member/src/wire/raft-types.ts'
import type { NodeMessage } from '../../../member/src/store/transport/transport.ts'
import { encodeNodeMessage } from '../../../member/src/store/transport/node-codec.ts'
import { encodePeerMessage } from '../../../member/src/wire/raft-codec.ts'

/** The identity of a message. */
export interface Stamp {
  /** The number of the sending process, which is unique across all members. */
  readonly processNumber: number
  /** This increases with each message of that process. */
  readonly number: number
}

export type AnyMessage = PeerMessage | NodeMessage

/** The most bytes that a frame has in addition to the data of its entry or request. */
const OVERHEAD_BYTES = 100

export function heartbeatOf(stamp: Stamp, ids: { from: MemberId; to: MemberId }): PeerMessage {
  const { processNumber, number } = stamp
  const context = `c${number}`
  return {
    type: 'MsgHeartbeat',
    ...ids,
    term: processNumber,
    commit: number,
    held: number,
    heldByAll: 0,
    context,
  }
}

/** Returns a MsgApp with the same entries for each of `to`, as a leader sends them. */
export function appendsOf(
  stamp: Stamp,
  { from, to, bytes }: { from: MemberId; to: readonly MemberId[]; bytes: number },
): PeerMessage[] {
  const { processNumber: term, number } = stamp
  const data = dataOf(stamp, bytes)
  const entry: Entry = { index: number + 1, term, type: 'normal', data, change: undefined }
  const entries = [entry]
  return to.map((id) => ({
    type: 'MsgApp',
    from,
    to: id,
    term,
    prevIndex: number,
    prevTerm: term,
    entries,
    commit: number,
  }))
}

export function forwardOf(stamp: Stamp, bytes: number): NodeMessage {
  const origin = stamp.processNumber.toString(16).padStart(16, '0')
  const requests = [{ sequence: stamp.number, data: dataOf(stamp, bytes) }]
  return { type: 'Forward', term: stamp.processNumber, origin, requests }
}

/** Returns the identity that a message claims, or undefined for a kind that is not sent here. */
export function stampOf(message: AnyMessage): Stamp | undefined {
  switch (message.type) {
    case 'MsgHeartbeat':
      return { processNumber: message.term, number: message.commit }
    case 'MsgApp':
      return { processNumber: message.term, number: message.prevIndex }
    case 'Forward':
      return { processNumber: message.term, number: message.requests[0]?.sequence ?? 0 }
    default:
      return undefined
  }
}

export function encodedOf(message: AnyMessage): Uint8Array {
  return isOfNode(message) ? encodeNodeMessage(message) : encodePeerMessage(message)
}

function isOfNode(message: AnyMessage): message is NodeMessage {
  return !message.type.startsWith('Msg')
}

/** Draws a message size. Most are small, and some fill a frame. */
export function drawBytes(prng: Prng, frameBytesMax: number): number {
  const largest = frameBytesMax - OVERHEAD_BYTES
  const kind = prng.next(20)
  if (kind === 0) return largest
  return kind < 5 ? prng.next(largest) : prng.next(Math.min(largest, 300))
}

/** Returns a slice of shared noise, at an offset that depends on the stamp. */
function dataOf({ processNumber, number }: Stamp, bytes: number): Uint8Array {
  const from = (processNumber * 31 + number * 7) % NOISE_STARTS
  return NOISE.subarray(from, from + bytes)
}

const NOISE_STARTS = 65_537
const NOISE = Uint8Array.from(
  { length: NOISE_STARTS + 2 ** 20 },
  (_, i) => (i * i * 31 + (i >>> 7)) & 0xff,
)
