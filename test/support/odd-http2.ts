// Generates malformed HTTP/2 from a seed: calls of etcd's services, mixed with frames that are
// unusual, invalid or out of order.

import { Buffer } from 'node:buffer'
import type { Prng } from '../../lib/prng.ts'
import { METHODS } from '../../member/src/server/etcd-api/methods.ts'

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'

const PATHS = [...METHODS.keys(), '/etcdserverpb.KV/', '/health', '/', '*', '//']

/**
 * Messages in hexadecimal: a key, a key with a value, watch create, cancel and progress requests, a
 * transaction, and invalid messages.
 */
const MESSAGES =
  `- 0a0161 0a0161120162 0a030a0161 12020863 1a00 12050a030a0161 0affffffff0f 0a0561 ff 08ffffffffffffffffff7f
  0a0161120100 0a030a01611a00 0a070a0161120100 0a050a01611801 1205120312010a`.split(/\s+/)

const FIELDS: readonly (readonly [string, string])[] = [
  ['te', 'trailers'],
  ['grpc-timeout', '1m'],
  ['grpc-timeout', '99999999999H'],
  ['grpc-encoding', 'gzip'],
  ['connection', 'close'],
  ['content-length', '-1'],
  ['Capital', 'x'],
  [':late', 'x'],
  ['', ''],
  ['x', '\0'],
  ['x', 'y'.repeat(20_000)],
]

const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, window: 8 } as const
const END_STREAM = 1
const END_HEADERS = 4

export function oddHttp2(prng: Prng): Buffer {
  const parts: Buffer[] = [Buffer.from(PREFACE)]
  if (prng.next(8) !== 0) parts.push(frame(FRAME.settings, 0, 0, Buffer.alloc(0)))
  const count = 1 + prng.next(8)
  for (let call = 0; call < count; call++) {
    const stream = prng.next(8) === 0 ? prng.next(6) : 2 * call + 1
    parts.push(...(prng.next(3) === 0 ? [oddFrame(prng, stream)] : callOn(prng, stream)))
  }
  return Buffer.concat(parts)
}

function callOn(prng: Prng, stream: number): readonly Buffer[] {
  const fields = [
    [':method', prng.next(8) === 0 ? 'GET' : 'POST'],
    [':scheme', 'http'],
    [':path', oneOf(prng, PATHS)],
    [':authority', 'x'],
    ['content-type', prng.next(8) === 0 ? 'text/plain' : 'application/grpc'],
    ...(prng.next(3) === 0 ? [oneOf(prng, FIELDS)] : []),
  ] as const
  const kept = fields.filter(() => prng.next(40) !== 0)
  const head = Buffer.concat(
    kept.flatMap(([name, value]) => [Buffer.of(0), text(name), text(value)]),
  )
  const messages = Array.from({ length: prng.next(4) }, (_, i) => {
    const flags = i === 0 && prng.next(2) === 0 ? END_STREAM : 0
    return frame(FRAME.data, flags, stream, messageOf(prng))
  })
  const end = prng.next(6) === 0 ? [frame(FRAME.reset, 0, stream, Buffer.from([0, 0, 0, 8]))] : []
  const flags = prng.next(20) === 0 ? 0 : END_HEADERS
  return [frame(FRAME.headers, flags, stream, head), ...messages, ...end]
}

/** Returns a message with its gRPC prefix. The length and the compression flag may be wrong. */
function messageOf(prng: Prng): Buffer {
  const message = Buffer.from(oneOf(prng, MESSAGES).replace('-', ''), 'hex')
  const head = Buffer.alloc(5)
  head[0] = prng.next(12) === 0 ? 1 + prng.next(255) : 0
  head.writeUInt32BE(prng.next(8) === 0 ? prng.next(2 ** 31) * 2 : message.length, 1)
  return Buffer.concat([head, message])
}

function oddFrame(prng: Prng, stream: number): Buffer {
  const type = prng.next(2) === 0 ? oneOf(prng, Object.values(FRAME)) : prng.next(12)
  const length = oneOf(prng, [0, 4, 6, 8, prng.next(64)])
  const bytes = Buffer.from(
    Array.from({ length }, () => oneOf(prng, [0, 0, 1, 0xff, prng.next(256)])),
  )
  return frame(type, prng.next(256), prng.next(2) === 0 ? 0 : stream, bytes)
}

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(9)
  head.writeUIntBE(payload.length, 0, 3)
  head[3] = type
  head[4] = flags
  head.writeUInt32BE(stream, 5)
  return Buffer.concat([head, payload])
}

/** Encodes an HPACK string literal without Huffman coding or indexing. */
function text(value: string): Buffer {
  const bytes = Buffer.from(value, 'latin1')
  if (bytes.length < 127) return Buffer.concat([Buffer.of(bytes.length), bytes])
  const length = [127]
  let rest = bytes.length - 127
  for (; rest > 127; rest = Math.floor(rest / 128)) length.push(128 + (rest % 128))
  return Buffer.concat([Buffer.from([...length, rest]), bytes])
}

function oneOf<T>(prng: Prng, list: readonly T[]): T {
  return list[prng.next(list.length)]!
}
