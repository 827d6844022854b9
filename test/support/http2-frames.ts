// An HTTP/2 client that sends exactly the given frames and reads those that come back. It works in
// memory, so that the server has read everything after one turn of the event loop.

import { Buffer } from 'node:buffer'
import { type Duplex, duplexPair } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { encodeLiterals } from '../../member/src/net/http2/hpack.ts'

export const DATA = 0
export const HEADERS = 1
export const PRIORITY = 2
export const RESET = 3
export const SETTINGS = 4
export const PING = 6
export const GOAWAY = 7
export const WINDOW_UPDATE = 8
export const CONTINUATION = 9

export const END_STREAM = 0x1
export const ACK = 0x1
export const END_HEADERS = 0x4
export const PADDED = 0x8
export const WITH_PRIORITY = 0x20

export function frame(
  type: number,
  flags: number,
  stream: number,
  payload: Uint8Array = Buffer.alloc(0),
): Buffer {
  const head = Buffer.alloc(9)
  head.writeUIntBE(payload.length, 0, 3)
  head[3] = type
  head[4] = flags
  head.writeUInt32BE(stream, 5)
  return Buffer.concat([head, payload])
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

/** Returns a SETTINGS frame with one setting. */
export function setting(name: number, value: number): Buffer {
  return frame(SETTINGS, 0, 0, Buffer.concat([Buffer.of(0, name), uint32(value)]))
}

export const PREFACE = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  frame(SETTINGS, 0, 0),
])

/** The HPACK-encoded headers of a request. */
export const REQUEST = encodeLiterals([
  [':method', 'POST'],
  [':scheme', 'http'],
  [':path', '/'],
])

export interface Frame {
  readonly type: number
  readonly flags: number
  readonly stream: number
  readonly payload: Buffer
}

export class FrameClient {
  /** The server's end of the connection. */
  readonly server: Duplex
  readonly socket: Duplex
  #received: Buffer = Buffer.alloc(0)

  constructor() {
    ;[this.socket, this.server] = duplexPair()
    this.socket.on('error', () => undefined)
  }

  /** Sends the frames, and returns those that the server has sent since the last call. */
  async exchange(...frames: readonly Buffer[]): Promise<readonly Frame[]> {
    for (const one of frames) this.socket.write(one)
    // Each write takes one turn of the event loop to arrive, and so does each response.
    for (let turns = 0; turns < 4; turns++) {
      await setImmediate()
      for (let chunk = this.#read(); chunk !== null; chunk = this.#read()) {
        this.#received = Buffer.concat([this.#received, chunk])
      }
    }
    const found: Frame[] = []
    while (this.#received.length >= 9) {
      const end = 9 + this.#received.readUIntBE(0, 3)
      if (this.#received.length < end) break
      const [type, flags] = [this.#received[3]!, this.#received[4]!]
      const payload = this.#received.subarray(9, end)
      found.push({ type, flags, stream: this.#received.readUInt32BE(5), payload })
      this.#received = this.#received.subarray(end)
    }
    return found
  }

  #read(): Buffer | null {
    return this.socket.read() as Buffer | null
  }
}
