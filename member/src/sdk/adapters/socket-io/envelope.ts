// The messages that Socket.IO servers exchange. Each is a line of JSON with the header, a line with
// the body, and then the body's binary values. A server parses only the bodies that are meant for it.

import { Buffer } from 'node:buffer'
import { types } from 'node:util'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { randomId } from '../../../../../lib/prng.ts'

const NEWLINE = 0x0a
/** The type of Socket.IO's packets that carry an event. */
export const EVENT_PACKET = 2

export interface Header {
  /**
   * `hello` is a first heartbeat, which every server answers with `alive`. `session` and `claim`
   * belong to recovery.ts. A server ignores a kind that it does not know.
   */
  readonly kind: 'hello' | 'alive' | 'bye' | 'message' | 'answer' | 'session' | 'claim'
  readonly from: string
  /** Without it, the envelope is meant for all other servers. */
  readonly to?: string | undefined
  readonly namespace?: string
  /** A server numbers the envelopes that recovery needs, from 1. */
  readonly number?: number | undefined
}

export interface Envelope extends Header {
  /** Throws INVALID_ARGUMENT if the body cannot be parsed. */
  readBody(): unknown
}

/** The random text that stands for a binary value in the body, and the length of that value. */
type Attachment = readonly [placeholder: string, length: number]
type Binary = ArrayBufferView | ArrayBufferLike

/** Throws INVALID_ARGUMENT for a body that JSON cannot hold, such as a circular one. */
export function encodeEnvelope(header: Header, body: unknown = null): Uint8Array {
  const binaries = new Map<string, Uint8Array>()
  const detach = (value: unknown): unknown => {
    if (!isBinary(value)) return value
    const placeholder = randomId()
    binaries.set(placeholder, bytesOf(value))
    return placeholder
  }
  let text: string
  try {
    text = JSON.stringify(body, (_key, value: unknown) => detachChildren(detach(value), detach))
  } catch (cause) {
    const message = `an event, an acknowledgement or socket.data cannot be sent to other servers: use only JSON and binary values (${String(cause)})`
    throw new RaftbaseError('INVALID_ARGUMENT', message, { cause })
  }
  const attachments = Array.from(binaries, ([name, { length }]): Attachment => [name, length])
  const lines = Buffer.from(`${JSON.stringify({ ...header, attachments })}\n${text}\n`)
  return Buffer.concat([lines, ...binaries.values()])
}

/** Throws INVALID_ARGUMENT for a message that is no envelope. */
export function decodeEnvelope(message: Uint8Array): Envelope {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
  const headerEnd = bytes.indexOf(NEWLINE)
  return parsing(() => {
    const { attachments, ...header } = JSON.parse(
      bytes.toString('utf8', 0, headerEnd),
    ) as Header & { readonly attachments: readonly Attachment[] }
    if (typeof header.from !== 'string') throw new TypeError('the header names no sender')
    const rest = bytes.subarray(headerEnd + 1)
    return { ...header, readBody: () => parsing(() => decodeBody(rest, attachments)) }
  })
}

function decodeBody(bytes: Buffer, attachments: readonly Attachment[]): unknown {
  const textEnd = bytes.indexOf(NEWLINE)
  const text = bytes.toString('utf8', 0, textEnd)
  if (attachments.length === 0) return JSON.parse(text)
  const binaries = new Map<unknown, Buffer>()
  let at = textEnd + 1
  for (const [placeholder, length] of attachments) {
    // A copy does not keep the whole batch in memory.
    binaries.set(placeholder, Buffer.from(bytes.subarray(at, at + length)))
    at += length
  }
  return JSON.parse(text, (_key, value: unknown) => binaries.get(value) ?? value)
}

function parsing<T>(parse: () => T): T {
  try {
    return parse()
  } catch (cause) {
    const message =
      "a message in the adapter's topic was skipped, because no adapter wrote it: publish your own messages to another topic"
    throw new RaftbaseError('INVALID_ARGUMENT', message, { cause })
  }
}

/** JSON.stringify would turn a Buffer into a list of numbers before a replacer sees it. */
function detachChildren(value: unknown, detach: (child: unknown) => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (!Object.values(value).some(isBinary)) return value
  if (Array.isArray(value)) return value.map(detach)
  return Object.fromEntries(Object.entries(value).map(([key, child]) => [key, detach(child)]))
}

function isBinary(value: unknown): value is Binary {
  return typeof value === 'object' && (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value))
}

function bytesOf(value: Binary): Uint8Array {
  if (!ArrayBuffer.isView(value)) return new Uint8Array(value)
  return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
}
