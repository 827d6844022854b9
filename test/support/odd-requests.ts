// Generates malformed requests from a seed: targets, methods, headers and bodies that are unusual,
// invalid, truncated or pipelined. The bytes of a connection and the way it ends are plain data, so
// that a seed replays it.

import { Buffer } from 'node:buffer'
import { connect } from 'node:net'
import { connect as connectSecurely, type ConnectionOptions } from 'node:tls'
import { type Prng, SeededPrng } from '../../lib/prng.ts'
import { oddHttp2 } from './odd-http2.ts'

interface OddConnection {
  readonly pieces: readonly Buffer[]
  /**
   * `finish` reads until the server closes. `vanish` resets the connection as soon as everything is
   * sent.
   */
  readonly end: 'finish' | 'vanish'
}

const METHODS =
  'GET GET GET HEAD PUT POST DELETE PATCH OPTIONS TRACE CONNECT QUERY PROPFIND M-SEARCH PRI get X'

const TARGETS = `/ // /// /\\ //health //healthz /% /?% /%FF?%FF=% * ? # :: example.com:443
  http:// http:///x http://[::1 https://a@b:99999/health /health /health?serializable=true
  /health?serializable=% /healthz /metrics /v1/kv/ /v1/kv/a /v1/kv/%zz /v1/kv/a?timeout=
  /v1/kv/a?revision=-1 /v1/snapshot /v1/status /v1/compaction /cluster/leader /cluster/members
  /cluster/members/%2e /cluster/finalize /raftbase/peer /raftbase/snapshot /raftbase/cluster
  /raftbase/member?id=zz /a/../b /__proto__ /constructor /version /livez /readyz?verbose&exclude=%
  /debug/vars /metrics?x /v3/kv/range /v3/kv/txn /v3/lease/leases /v3beta/kv/deleterange
  /etcdserverpb.KV/Range`

/** Each line is one header, or several. */
const HEADERS = `host: x
host: x
host:
host: [::1
host: //
host: a & host: b
connection: close
connection: keep-alive, upgrade
connection: ,;
connection: upgrade & upgrade: raftbase-peer/1
connection: upgrade & upgrade: h2c & http2-settings: AAMAAABk
connection: upgrade & upgrade: websocket & sec-websocket-key: =
upgrade:
expect: 100-continue
expect: more
content-type: ;;
content-type: a/b & trailer: x
origin: null
origin: http://[
sec-fetch-site: cross-site
sec-fetch-site: \xff
if-none-match: ",,*
if-match: *
range: bytes=-
 folded
x: \0
: x
x
raftbase-protocol-version: 1
raftbase-cluster-id: 0123456789abcdef
raftbase-member-id: 0123456789abcdef
raftbase-member-name: % & raftbase-incarnation: 1
raftbase-peer-urls: http://a,http%3A%2F%2F[
raftbase-initial-cluster: %E0%A4%A`

/** Pairs of the headers that give a body's length, and the body. */
const BODIES: readonly (readonly [lines: string, body: string])[] = [
  ['', ''],
  ['', ''],
  ['', 'nobody said that this comes'],
  ['content-length: 2\r\n', '{}'],
  ['content-length: 5\r\n', '{"a":'],
  ['content-length: 9\r\n', 'short'],
  ['content-length: 99999999999\r\n', 'x'],
  ['content-length: -1\r\n', ''],
  ['content-length: 1\r\ncontent-length: 2\r\n', 'xy'],
  ['transfer-encoding: chunked\r\n', '3\r\nabc\r\n0\r\n\r\n'],
  ['transfer-encoding: chunked\r\n', '3\r\nabc\r\nzz\r\n'],
  ['transfer-encoding: chunked\r\n', 'ffffffffffffffffff\r\n'],
  ['transfer-encoding: chunked\r\n', '0\r\nhost: late\r\n\r\n'],
  ['transfer-encoding: gzip, chunked\r\ncontent-length: 3\r\n', '0\r\n\r\n'],
]

const OPENINGS = [
  'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0',
  '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03',
  '\r\n\r\n\r\n',
  'GET /\r\n',
  'GET / HTTP/9.9\r\n\r\n',
  '\0',
]

function oddConnection(prng: Prng): OddConnection {
  const bytes = prng.next(4) === 0 ? oddHttp2(prng) : Buffer.from(textOf(prng), 'latin1')
  // One connection in four is truncated at a random point.
  const sent = prng.next(4) === 0 ? bytes.subarray(0, prng.next(bytes.length + 1)) : bytes
  const cut = prng.next(sent.length + 1)
  const pieces = prng.next(2) === 0 ? [sent] : [sent.subarray(0, cut), sent.subarray(cut)]
  return { pieces, end: prng.next(4) === 0 ? 'vanish' : 'finish' }
}

function textOf(prng: Prng): string {
  if (prng.next(16) === 0) return oneOf(prng, OPENINGS)
  // Usually one request, but sometimes more than a client may have in flight.
  const count = prng.next(40) === 0 ? 400 : 1 + Math.max(0, prng.next(6) - 3)
  return Array.from({ length: count }, () => requestText(prng)).join('')
}

function requestText(prng: Prng): string {
  const target = prng.next(4) === 0 ? randomTarget(prng) : oneOf(prng, TARGETS.split(/\s+/))
  const version = prng.next(12) === 0 ? '1.0' : '1.1'
  const lists = HEADERS.split('\n')
  const headers = Array.from({ length: prng.next(5) }, () => `${oneOf(prng, lists)}\r\n`)
  const [lines, body] = oneOf(prng, BODIES)
  const host = prng.next(8) === 0 ? '' : 'host: x\r\n'
  const method = oneOf(prng, METHODS.split(' '))
  return `${method} ${target} HTTP/${version}\r\n${host}${headers.join('').replaceAll(' & ', '\r\n')}${lines}\r\n${body}`
}

/** Returns random bytes that are valid in a request line, sometimes more than the limit allows. */
function randomTarget(prng: Prng): string {
  const length = prng.next(30) === 0 ? 40_000 : prng.next(20)
  const codes = Array.from({ length }, () => 0x21 + prng.next(0xff - 0x21))
  return `/${String.fromCharCode(...codes)}`
}

function oneOf<T>(prng: Prng, list: readonly T[]): T {
  return list[prng.next(list.length)]!
}

export interface Target {
  readonly port: number
  /** If absent, the connection is plaintext. */
  readonly tls?: ConnectionOptions
  /**
   * A TLS server waits for the rest of a handshake however the client ends, so the client resets
   * every connection.
   */
  readonly expectsTls?: boolean
}

const AT_A_TIME = 16
/** How long a server may take to close a connection that its client has ended. */
const CLOSED_MS_MAX = 15_000

/**
 * Resolves once `count` connections have closed. If one stays open, rejects with the bytes sent on
 * it.
 */
export async function sendOddConnections(
  target: Target,
  { seed, count }: { readonly seed: number; readonly count: number },
): Promise<void> {
  const prng = new SeededPrng(seed)
  let left = count
  const sendOthers = async (): Promise<void> => {
    while (left-- > 0) await sendOdd(target, oddConnection(prng))
  }
  await Promise.all(Array.from({ length: AT_A_TIME }, sendOthers))
}

function sendOdd({ port, tls, expectsTls }: Target, { pieces, end }: OddConnection): Promise<void> {
  const socket =
    tls === undefined
      ? connect(port, '127.0.0.1')
      : connectSecurely({ ...tls, port, host: '127.0.0.1' })
  return new Promise((resolve, reject) => {
    const deadline = setTimeout(() => {
      socket.destroy()
      const sent = JSON.stringify(Buffer.concat(pieces).toString('latin1').slice(0, 2000))
      reject(new Error(`port ${port} keeps a connection open that its client has ended: ${sent}`))
    }, CLOSED_MS_MAX)
    // A reset is one of the ways in which a server ends a connection.
    socket.on('error', () => undefined)
    socket.on('close', () => {
      clearTimeout(deadline)
      resolve()
    })
    socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
      for (const piece of pieces) socket.write(piece)
      if (end === 'finish' && expectsTls !== true) socket.end()
      else socket.write('', () => (tls === undefined ? socket.resetAndDestroy() : socket.destroy()))
    })
    socket.resume()
  })
}
