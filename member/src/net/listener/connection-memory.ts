// Bounds the memory of client connections themselves: sockets, TLS, handshakes, unfinished headers
// and open HTTP/1.1 requests. They borrow the memory that the store does not need yet, so the
// capacity changes while the member runs. net/budget/ bounds what is sent over the connections.

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'

/**
 * An idle connection costs the sum of what applies, which includes the kernel's share. The process
 * takes 8 KiB for gRPC, 63 KiB with TLS, and 24 KiB with `-client-http2=node`
 * (test/system/faults/connections.nightly.test.ts).
 */
export const SOCKET_BYTES = 12 * 1024
export const TLS_BYTES = 56 * 1024
/** An unfinished HTTP/2 preface or TLS handshake can buffer this much. */
export const PREFACE_BYTES = 16 * 1024
export const HANDSHAKE_BYTES = 128 * 1024
/** These estimate the objects of an HTTP/1.1 request and of each header name or value. */
const REQUEST_BYTES = 4096
const STRING_BYTES = 32
/** No port takes longer headers. */
const HEADER_BYTES_MAX = 32 * 1024
/** Node.js buffers this much of a body that is not being read yet. */
const UNREAD_BODY_BYTES_MAX = 128 * 1024

/** Idle connections may fill this share of the capacity, so that their requests still fit. */
export const IDLE_SHARE = 7 / 8
/** Connections are closed down to this share, so that they are not sorted for every byte. */
const RELIEVED_SHARE = 15 / 16
/** A connection that holds this much more than an idle one is closed before the others. */
const HEAVY_BYTES = 16 * 1024
/**
 * A closed connection frees its memory only after the turn of the event loop, and one turn can read
 * from every connection. Once closed ones have read this share of the capacity, most others are
 * closed before they are read.
 */
const BURST_SHARE = 1 / 4
const SURVIVING_SHARE = 1 / 16
/** Each closed connection counts with at most one read, so that a few cannot trigger that. */
const READ_BYTES = 64 * 1024

interface Held {
  readonly socket: Socket
  readonly idleBytes: number
  extraBytes: number
}

export class ConnectionMemory {
  readonly #held = new Map<Duplex, Held>()
  readonly #onClose: (socket: Socket) => void
  #idleBytes = 0
  #usedBytes = 0
  #closingBytes = 0
  #capacityBytes = Infinity

  /** `onClose` is called before a connection is closed for lack of memory. */
  constructor(onClose: (socket: Socket) => void) {
    this.#onClose = onClose
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get capacityBytes(): number {
    return this.#capacityBytes
  }

  get isFull(): boolean {
    return this.#idleBytes >= IDLE_SHARE * this.#capacityBytes
  }

  resize(capacityBytes: number): void {
    this.#capacityBytes = capacityBytes
    this.#relieve()
  }

  /** Counts a socket until `remove`. */
  add(socket: Socket, idleBytes: number): void {
    this.#held.set(socket, { socket, idleBytes, extraBytes: 0 })
    this.#idleBytes += idleBytes
    this.#usedBytes += idleBytes
    this.#relieve()
  }

  remove(socket: Duplex): void {
    const held = this.#held.get(socket)
    if (held === undefined) return
    this.#held.delete(socket)
    this.#idleBytes -= held.idleBytes
    this.#usedBytes -= held.idleBytes + held.extraBytes
  }

  /** Adds to what a connection holds, or subtracts. This can close any connection. */
  charge(socket: Duplex, bytes: number): void {
    const held = this.#held.get(socket)
    if (held === undefined) return
    held.extraBytes += bytes
    this.#usedBytes += bytes
    this.#relieve()
  }

  /** Charges the open requests and unfinished headers of an HTTP/1.1 server. */
  follow(http: Server): void {
    // node:http does not expose what its parser holds, so all bytes outside of bodies count,
    // starting with the chunk that ended the last headers.
    const inputs = new WeakMap<Socket, { chunkBytes: number; unparsedBytes: number }>()
    http.on('connection', (socket: Socket) => {
      const input = { chunkBytes: 0, unparsedBytes: 0 }
      let chargedBytes = 0
      inputs.set(socket, input)
      socket.prependListener('data', ({ length }: Buffer) => {
        input.chunkBytes = length
        input.unparsedBytes += length
      })
      socket.on('data', () => {
        const bytes = Math.max(0, Math.min(input.unparsedBytes, HEADER_BYTES_MAX))
        this.charge(socket, bytes - chargedBytes)
        chargedBytes = bytes
      })
    })
    const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
      const { socket, headers } = request
      const input = inputs.get(socket)!
      const bodyBytes = Number(headers['content-length'] ?? 0)
      input.unparsedBytes = Math.min(input.unparsedBytes, input.chunkBytes) - bodyBytes
      let bytes = requestBytes(request)
      // A response has no socket while its request is pipelined behind another.
      if (response.socket === null) {
        const isChunked = headers['transfer-encoding'] !== undefined
        bytes += Math.min(isChunked ? Infinity : bodyBytes, UNREAD_BODY_BYTES_MAX)
      }
      response.on('close', () => this.charge(socket, -bytes))
      this.charge(socket, bytes)
    }
    for (const event of ['request', 'checkContinue', 'checkExpectation']) {
      // The first listener of an event would turn off Node.js' own handling of it.
      if (http.listenerCount(event) > 0) http.prependListener(event, onRequest)
    }
    if (http.listenerCount('upgrade') === 0) return
    http.prependListener('upgrade', (request: IncomingMessage) => {
      // No more headers follow, and the request lasts as long as its connection.
      inputs.get(request.socket)!.unparsedBytes = -Infinity
      this.charge(request.socket, requestBytes(request))
    })
  }

  /** If the capacity is exceeded, closes the connections that hold most, and then the newest. */
  #relieve(): void {
    if (this.#usedBytes <= this.#capacityBytes) return
    const all = [...this.#held.values()]
    const heavy = all.filter(({ extraBytes }) => extraBytes >= HEAVY_BYTES)
    const light = all.filter(({ extraBytes }) => extraBytes < HEAVY_BYTES)
    heavy.sort((a, b) => b.extraBytes - a.extraBytes)
    const isBurst = this.#closingBytes > BURST_SHARE * this.#capacityBytes
    const targetBytes = (isBurst ? SURVIVING_SHARE : RELIEVED_SHARE) * this.#capacityBytes
    for (const { socket, extraBytes } of [...heavy, ...light.toReversed()]) {
      if (this.#usedBytes <= targetBytes) return
      const readBytes = Math.min(extraBytes, READ_BYTES)
      this.#closingBytes += readBytes
      socket.once('close', () => (this.#closingBytes -= readBytes))
      this.remove(socket)
      this.#onClose(socket)
      socket.destroy()
    }
  }
}

function requestBytes({ rawHeaders, url = '' }: IncomingMessage): number {
  let bytes = REQUEST_BYTES + url.length
  for (const text of rawHeaders) bytes += STRING_BYTES + text.length
  return bytes
}
