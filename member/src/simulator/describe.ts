// Formats messages and log lines for the timeline.

import type { MemberId } from '../wire/raft-types.ts'
import { describeMessage } from '../store/raft/describe.ts'
import { decodeNodeMessage } from '../store/transport/node-codec.ts'
import { decodePeerMessage } from '../wire/raft-codec.ts'

/** One encoded message on the network. */
export interface Packet {
  readonly kind: 'raft' | 'node'
  readonly from: MemberId
  readonly to: MemberId
  readonly bytes: Uint8Array
}

/** A keep-alive ping or its response. */
export interface Ping {
  readonly kind: 'ping' | 'pong'
  readonly from: MemberId
  readonly to: MemberId
  readonly number: number
}

export type NameOf = (id: MemberId) => string

export function describeWire({ kind, from, to, bytes }: Packet, nameOf: NameOf): string {
  if (kind === 'raft') return describeMessage(decodePeerMessage(bytes, { from, to }), nameOf)
  const message = decodeNodeMessage(bytes)
  if (message.type !== 'Forward' && message.type !== 'ForwardRefused')
    return JSON.stringify(message)
  const sequences =
    message.type === 'Forward'
      ? message.requests.map(({ sequence }) => sequence)
      : message.sequences
  return `${message.type} term=${message.term} origin=${message.origin} [${sequences.join(' ')}]`
}

/** Formats the fields of a log line, with names in place of member IDs. */
export function describeFields(fields: object, nameOf: NameOf): string {
  return Object.entries(fields)
    .map(([key, value]) => `${key}=${describeValue(value, nameOf)}`)
    .join(' ')
}

function describeValue(value: unknown, nameOf: NameOf): string {
  if (typeof value === 'string') return nameOf(value as MemberId)
  if (Array.isArray(value)) return `[${value.map((item) => describeValue(item, nameOf)).join(' ')}]`
  if (value instanceof Error) {
    const code = 'code' in value ? `${String(value.code)}: ` : ''
    return `(${code}${value.message})`
  }
  if (typeof value === 'number') return String(Math.round(value * 1000) / 1000)
  if (typeof value === 'object' && value !== null) return `{${describeFields(value, nameOf)}}`
  return String(value)
}
