// One gRPC call to a member, on a connection of its own. The messages of the Auth service are flat: requests hold texts alone,
// and of answers only texts and numbers are read. So this file needs no schema.

import { connect, type IncomingHttpHeaders } from 'node:http2'
import type { MemberTrust } from './trust.ts'

const ANSWER_BYTES_MAX = 256 * 1024
/** One byte for compression, four for the length. */
const FRAME_HEAD_BYTES = 5
const [VARINT, LENGTH_DELIMITED] = [0, 2]

/** By field number, every value that the message has of it. */
export type Fields = ReadonlyMap<number, readonly (number | Buffer)[]>

export type GrpcAnswer =
  | { readonly isOk: true; readonly fields: Fields }
  | { readonly isOk: false; readonly status: number; readonly message: string }

interface GrpcCall {
  /** The fields from number 1 on. */
  readonly texts: readonly string[]
  readonly token: string | undefined
  readonly trust: MemberTrust
  readonly signal: AbortSignal
}

/** Rejects with the system's error, or with one whose `code` says what is wrong with the answer. */
export async function callGrpc(url: URL, call: GrpcCall): Promise<GrpcAnswer> {
  const { texts, token, trust, signal } = call
  signal.throwIfAborted()
  const session = connect(url.origin, url.protocol === 'https:' ? trust.of(url) : {})
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const onAbort = () => reject(failure('ABORT_ERR'))
  signal.addEventListener('abort', onAbort, { once: true })
  session.on('error', reject)
  const chunks: Buffer[] = []
  let [size, head]: [number, IncomingHttpHeaders] = [0, {}]
  try {
    const stream = session.request({
      ':method': 'POST',
      ':path': url.pathname,
      'content-type': 'application/grpc',
      'user-agent': 'raftbase-operator',
      te: 'trailers',
      ...(token === undefined ? {} : { token }),
    })
    // A call that fails at once has its status in the headers.
    stream.on('response', (headers) => (head = headers))
    stream.on('trailers', (trailers: IncomingHttpHeaders) => (head = trailers))
    stream.on('data', (chunk: Buffer) => {
      size += chunk.length
      if (size > ANSWER_BYTES_MAX) reject(failure('ANSWER_TOO_LARGE'))
      else chunks.push(chunk)
    })
    stream.on('error', (error: Error) => reject(error.cause ?? error))
    stream.on('close', resolve)
    stream.end(frameOf(texts))
    await promise
    return answerOf(head, Buffer.concat(chunks))
  } finally {
    signal.removeEventListener('abort', onAbort)
    session.destroy()
  }
}

function answerOf(head: IncomingHttpHeaders, body: Buffer): GrpcAnswer {
  const status = head['grpc-status']
  if (typeof status !== 'string' || !/^\d{1,2}$/.test(status)) throw failure('NO_GRPC_STATUS')
  if (status !== '0') {
    return { isOk: false, status: Number(status), message: messageOf(head['grpc-message']) }
  }
  const isWhole =
    body.length >= FRAME_HEAD_BYTES &&
    body[0] === 0 &&
    body.readUInt32BE(1) === body.length - FRAME_HEAD_BYTES
  if (!isWhole) throw failure('MALFORMED_ANSWER')
  return { isOk: true, fields: fieldsOf(body.subarray(FRAME_HEAD_BYTES)) }
}

function messageOf(header: string | readonly string[] | undefined): string {
  const text = String(header ?? 'it gave no reason')
  try {
    return decodeURIComponent(text)
  } catch {
    return text // gRPC asks to show a message that is badly encoded as it came.
  }
}

function frameOf(texts: readonly string[]): Buffer {
  const message = Buffer.concat(
    texts.flatMap((text, index) => {
      const bytes = Buffer.from(text)
      return [Buffer.from([(index + 1) * 8 + LENGTH_DELIMITED, ...varintOf(bytes.length)]), bytes]
    }),
  )
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  head.writeUInt32BE(message.length, 1)
  return Buffer.concat([head, message])
}

function varintOf(value: number): readonly number[] {
  return value < 128 ? [value] : [128 + (value % 128), ...varintOf(Math.floor(value / 128))]
}

function fieldsOf(message: Buffer): Fields {
  const fields = new Map<number, (number | Buffer)[]>()
  let at = 0
  const varint = (): number => {
    let value = 0
    for (let shift = 0; shift < 70 && at < message.length; shift += 7) {
      const byte = message[at++]!
      value += (byte % 128) * 2 ** shift
      if (byte < 128) return value
    }
    throw failure('MALFORMED_ANSWER')
  }
  while (at < message.length) {
    const tag = varint()
    const [number, type] = [Math.floor(tag / 8), tag % 8]
    if (type !== VARINT && type !== LENGTH_DELIMITED) throw failure('MALFORMED_ANSWER')
    const value = varint()
    const end = type === VARINT ? at : at + value
    if (end > message.length) throw failure('MALFORMED_ANSWER')
    const values = fields.get(number) ?? []
    values.push(type === VARINT ? value : message.subarray(at, end))
    fields.set(number, values)
    at = end
  }
  return fields
}

function failure(code: string): Error {
  return Object.assign(new Error('the call failed'), { code })
}
