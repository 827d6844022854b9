// Encodes and decodes the messages between drivers (NodeMessage in member/proto/raft.proto), such
// as forwarded requests and their refusals, lease requests and membership changes. Malformed bytes
// throw WIRE_MALFORMED. The data of a request is a view into the input. Other modules import this
// one through raft-codec.ts.

import { unreachable } from '../../../../lib/assert.ts'
import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type {
  Forward,
  ForwardRefused,
  ForwardedRequest,
  MemberChangeRequest,
  MemberChangeResponse,
  NodeMessage,
} from './transport.ts'
import { readClockReading, writeClockReading } from '../../wire/clock.gen.ts'
import * as comparison from '../../wire/comparison.gen.ts'
import {
  readLeaseAsk,
  readLeaseTold,
  writeLeaseAsk,
  writeLeaseTold,
} from '../../wire/leasing.gen.ts'
import { readNested, writeUint } from '../../wire/log-codec.ts'
import { Reader, malformed } from '../../wire/reader.ts'
import * as reconfiguration from '../../wire/reconfiguration.gen.ts'
import { Writer } from '../../wire/writer.ts'

const REFUSED_REASONS = [
  'notLeader',
  'overloaded',
  'transferring',
  'noSpace',
] as const satisfies readonly ForwardRefused['reason'][]

const ACTIONS: readonly MemberChangeRequest['action'][] = ['add', 'promote', 'update', 'remove']
const VERDICTS: readonly MemberChangeResponse['verdict'][] = [
  'done',
  'unknown',
  'again',
  'learnerBehind',
  'unhealthy',
  'managed',
]

/** Upper bound of a message without its requests or sequences. */
const MESSAGE_BYTES = 64

export function encodeNodeMessage(message: NodeMessage): Uint8Array {
  switch (message.type) {
    case 'Forward':
      return encodeForward(message)
    case 'ForwardRefused':
      return encodeForwardRefused(message)
    case 'LeaseAsk':
      return encodeBody(0x1a, (w) => writeLeaseAsk(w, message))
    case 'LeaseTold':
      return encodeBody(0x22, (w) => writeLeaseTold(w, message))
    case 'MemberAsk':
      return encodeBody(0x2a, (w) => reconfiguration.writeMemberAsk(w, message))
    case 'MemberTold':
      return encodeBody(0x32, (w) => reconfiguration.writeMemberTold(w, message))
    case 'HashReport':
      return encodeBody(0x3a, (w) => comparison.writeHashReport(w, message))
    case 'HashWanted':
      return encodeBody(0x42, (w) => comparison.writeHashWanted(w, message))
    case 'ClockReading':
      return encodeBody(0x4a, (w) => writeClockReading(w, message))
    default:
      return unreachable(message)
  }
}

export function decodeNodeMessage(bytes: Uint8Array): NodeMessage {
  const r = new Reader(bytes)
  let message: NodeMessage | undefined
  for (let tag = r.tag(); tag !== 0; tag = r.tag()) {
    const read = BODIES.get(tag)
    if (read === undefined) {
      r.skip(tag)
      continue
    }
    if (message !== undefined) malformed('message has two bodies')
    message = readNested(r, read)
  }
  if (message === undefined) malformed('message has no body this version knows')
  return message
}

/** The decoder of each body, by the tag of its field. */
const BODIES: ReadonlyMap<number, (r: Reader) => NodeMessage> = new Map<
  number,
  (r: Reader) => NodeMessage
>([
  [0x0a, readForward],
  [0x12, readForwardRefused],
  [0x1a, (r) => ({ type: 'LeaseAsk', ...readLeaseAsk(r) })],
  [0x22, (r) => ({ type: 'LeaseTold', ...readLeaseTold(r) })],
  [0x2a, readMemberAsk],
  [0x32, readMemberTold],
  [0x3a, (r) => ({ type: 'HashReport', ...comparison.readHashReport(r) })],
  [0x42, (r) => ({ type: 'HashWanted', ...comparison.readHashWanted(r) })],
  [0x4a, (r) => ({ type: 'ClockReading', ...readClockReading(r) })],
])

function readMemberAsk(r: Reader): MemberChangeRequest {
  const request = reconfiguration.readMemberAsk(r)
  const action = ACTIONS.find((known) => known === request.action)
  if (action === undefined) malformed('action is unknown')
  return { type: 'MemberAsk', ...request, action, id: request.id as MemberChangeRequest['id'] }
}

function readMemberTold(r: Reader): MemberChangeResponse {
  const response = reconfiguration.readMemberTold(r)
  const verdict = VERDICTS.find((known) => known === response.verdict)
  if (verdict === undefined) malformed('verdict is unknown')
  return { type: 'MemberTold', ...response, verdict }
}

function encodeBody(tag: number, write: (w: Writer) => void): Uint8Array {
  const w = new Writer()
  w.byte(tag)
  const mark = w.begin()
  write(w)
  w.end(mark)
  return w.finish()
}

function encodeForward(message: Forward): Uint8Array {
  let capacity = MESSAGE_BYTES
  for (const { data } of message.requests) capacity += data.length + 24
  const w = new Writer(capacity)
  w.byte(0x0a)
  const mark = w.begin()
  writeUint(w, 0x08, message.term)
  w.byte(0x11)
  w.hexId(message.origin)
  for (const { sequence, data } of message.requests) {
    w.byte(0x1a)
    const requestMark = w.begin()
    writeUint(w, 0x08, sequence)
    w.byte(0x12)
    w.bytes(data)
    w.end(requestMark)
  }
  w.end(mark)
  return w.finish()
}

function readForward(r: Reader): Forward {
  let term = 0
  let origin: string | undefined
  const requests: ForwardedRequest[] = []
  for (let tag = r.tag(); tag !== 0; tag = r.tag()) {
    if (tag === 0x08) term = r.safeUint()
    else if (tag === 0x11) origin = r.hexId()
    else if (tag === 0x1a) requests.push(readNested(r, readForwardedRequest))
    else r.skip(tag)
  }
  if (origin === undefined) malformed('forward without an origin')
  return { type: 'Forward', term, origin, requests }
}

function readForwardedRequest(r: Reader): ForwardedRequest {
  let sequence = 0
  let data = EMPTY_BYTES
  for (let tag = r.tag(); tag !== 0; tag = r.tag()) {
    if (tag === 0x08) sequence = r.safeUint()
    else if (tag === 0x12) data = r.bytes()
    else r.skip(tag)
  }
  return { sequence, data }
}

function encodeForwardRefused(message: ForwardRefused): Uint8Array {
  const w = new Writer(MESSAGE_BYTES + message.sequences.length * 8)
  w.byte(0x12)
  const mark = w.begin()
  writeUint(w, 0x08, message.term)
  w.byte(0x11)
  w.hexId(message.origin)
  if (message.sequences.length > 0) {
    w.byte(0x1a)
    const packedMark = w.begin()
    for (const sequence of message.sequences) w.safeUint(sequence)
    w.end(packedMark)
  }
  writeUint(w, 0x20, REFUSED_REASONS.indexOf(message.reason))
  w.end(mark)
  return w.finish()
}

function readForwardRefused(r: Reader): ForwardRefused {
  let term = 0
  let origin: string | undefined
  const sequences: number[] = []
  let reason = 0
  for (let tag = r.tag(); tag !== 0; tag = r.tag()) {
    if (tag === 0x08) term = r.safeUint()
    else if (tag === 0x11) origin = r.hexId()
    else if (tag === 0x18) sequences.push(r.safeUint())
    else if (tag === 0x1a) {
      const outerEnd = r.enter()
      while (r.remaining > 0) sequences.push(r.safeUint())
      r.leave(outerEnd)
    } else if (tag === 0x20) reason = r.int32()
    else r.skip(tag)
  }
  if (origin === undefined) malformed('refusal without an origin')
  const name = REFUSED_REASONS[reason]
  if (name === undefined) malformed('reason is unknown', { reason })
  return { type: 'ForwardRefused', term, origin, sequences, reason: name }
}
