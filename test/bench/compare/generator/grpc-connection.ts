// A cheap gRPC client on a TCP or TLS socket. It uses no promise or timer per call, and one write
// for all calls of an event loop turn. It respects the server's flow control. Its users must bound
// the calls in flight and their duration.

import { connect, type Socket } from 'node:net'
import { connect as connectTls, type SecureContext } from 'node:tls'
import { HeaderReader } from '../../../../member/src/net/http2/hpack.ts'
import { messageOf } from '../errors.ts'
import { type Channel, type Receiver, UNAVAILABLE } from './channel.ts'
import * as h2 from './frames.ts'
import { RequestHeaders } from './request-headers.ts'

const INPUT_BYTES = 256 * 1024
const HEADER_LIST_BYTES_MAX = 64 * 1024
const MESSAGE_BYTES_MAX = 256 * 1024 * 1024
const PREFIX_BYTES = 5

/** A port on the loopback address. The connection uses TLS if there is a `secureContext`. */
export interface Endpoint {
  readonly port: number
  readonly secureContext?: SecureContext | undefined
  /** The certificates of discovery name no host. */
  readonly ignoresHost?: boolean
}

interface Call {
  readonly id: number
  readonly receiver: Receiver
  readonly tag: number
  readonly isUnary: boolean
  sendWindow: number
  /** The bytes that wait for the server's flow control windows. */
  unsent: Uint8Array
  receivedBytes: number
  /** Holds the first `partialBytes` of a message that spans frames. */
  partial: Buffer
  partialBytes: number
}

export class GrpcConnection implements Channel {
  readonly #socket: Socket
  readonly #output: h2.FrameOutput
  readonly #requestHeaders: RequestHeaders
  readonly #responseHeaders = new HeaderReader()
  readonly #input = Buffer.allocUnsafeSlow(INPUT_BYTES)
  readonly #calls = new Map<number, Call>()
  readonly #blocked = new Set<Call>()
  /** The number of bytes of an incomplete frame at the start of the input. */
  #keptBytes = 0
  #nextId = 1
  #sendWindow = h2.WINDOW_BYTES_DEFAULT
  #callWindow = h2.WINDOW_BYTES_DEFAULT
  #receivedBytes = 0
  #openHeaders: { readonly block: Buffer; readonly flags: number } | undefined
  /** The buffer of the last large response, kept for reuse. */
  #spare: Buffer = h2.NOTHING
  #willFlush = false
  #failure: string | undefined

  /** Calls may be made before the connection is established. */
  constructor({ port, secureContext, ignoresHost }: Endpoint) {
    const onread = {
      buffer: () => this.#input.subarray(this.#keptBytes),
      callback: (bytes: number) => this.#onRead(bytes),
    }
    const options = { host: '127.0.0.1', port, onread }
    const hasTls = secureContext !== undefined
    const identity = ignoresHost === true ? { checkServerIdentity: () => undefined } : {}
    this.#socket = hasTls
      ? connectTls({ ...options, ...identity, secureContext, ALPNProtocols: ['h2'] })
      : connect(options)
    this.#socket.setNoDelay(true)
    this.#socket.on('error', (error) => this.#fail(error.message))
    this.#socket.on('close', () => this.#fail('the server closed the connection'))
    this.#socket.write(h2.PREFACE)
    this.#requestHeaders = new RequestHeaders(`127.0.0.1:${port}`, { hasTls })
    this.#output = new h2.FrameOutput(this.#socket)
    this.#output.openWindows()
    this.#output.flush()
  }

  get isClosed(): boolean {
    return this.#failure !== undefined
  }

  call(path: string, request: Uint8Array, receiver: Receiver, tag: number): void {
    this.#send(this.#open(path, receiver, tag, true), request)
  }

  /**
   * Opens a streaming call, and returns a function that sends its requests. The call lasts as long
   * as the connection.
   */
  stream(path: string, receiver: Receiver, tag: number): (request: Uint8Array) => void {
    const call = this.#open(path, receiver, tag, false)
    return (request) => this.#send(call, request)
  }

  close(): void {
    this.#fail('the connection was closed')
  }

  #open(path: string, receiver: Receiver, tag: number, isUnary: boolean): Call {
    const id = this.#nextId
    this.#nextId += 2
    const call: Call = {
      id,
      receiver,
      tag,
      isUnary,
      sendWindow: this.#callWindow,
      unsent: h2.NOTHING,
      receivedBytes: 0,
      partial: h2.NOTHING,
      partialBytes: 0,
    }
    this.#calls.set(id, call)
    this.#output.frame(h2.HEADERS, h2.END_HEADERS, id, this.#requestHeaders.block(path))
    if (this.#failure !== undefined) setImmediate(() => this.close())
    return call
  }

  #send(call: Call, request: Uint8Array): void {
    const bytes = PREFIX_BYTES + request.length
    const room = Math.min(this.#sendWindow, call.sendWindow, h2.FRAME_BYTES_MAX)
    if (bytes <= room && this.#blocked.size === 0) {
      this.#sendWindow -= bytes
      call.sendWindow -= bytes
      this.#output.message(call.isUnary ? h2.END_STREAM : 0, call.id, request, request.length)
    } else if (room > PREFIX_BYTES && this.#blocked.size === 0) {
      this.#sendWindow -= room
      call.sendWindow -= room
      this.#output.message(0, call.id, request.subarray(0, room - PREFIX_BYTES), request.length)
      call.unsent = request.subarray(room - PREFIX_BYTES)
      this.#blocked.add(call)
      this.#sendBlocked(call)
      // The caller reuses the request, so the part that must wait for a window is copied.
      call.unsent = Buffer.from(call.unsent)
    } else {
      const prefix = Buffer.alloc(PREFIX_BYTES)
      prefix.writeUInt32BE(request.length, 1)
      call.unsent = Buffer.concat([call.unsent, prefix, request])
      this.#blocked.add(call)
    }
    if (this.#willFlush) return
    this.#willFlush = true
    queueMicrotask(this.#flush)
  }

  readonly #flush = (): void => {
    this.#willFlush = false
    for (const call of this.#blocked) {
      if (this.#sendWindow <= 0) break
      this.#sendBlocked(call)
    }
    this.#output.flush()
  }

  #sendBlocked(call: Call): void {
    while (call.unsent.length > 0) {
      const room = Math.min(this.#sendWindow, call.sendWindow, h2.FRAME_BYTES_MAX)
      if (room <= 0) return
      const piece = call.unsent.subarray(0, room)
      call.unsent = call.unsent.subarray(piece.length)
      this.#sendWindow -= piece.length
      call.sendWindow -= piece.length
      const isLast = call.isUnary && call.unsent.length === 0
      this.#output.frame(h2.DATA, isLast ? h2.END_STREAM : 0, call.id, piece)
    }
    this.#blocked.delete(call)
  }

  #onRead(bytes: number): boolean {
    const end = this.#keptBytes + bytes
    this.#willFlush = true
    try {
      const rest = h2.eachFrame(this.#input, 0, end, this.#onFrame)
      this.#keptBytes = this.#input.copy(this.#input, 0, rest, end)
    } catch (error) {
      this.#fail(messageOf(error))
    }
    this.#flush()
    return true
  }

  readonly #onFrame: h2.FrameHandler = (type, flags, id, start, end) => {
    const input = this.#input
    if (type === h2.DATA || type === h2.HEADERS) {
      const from = flags & h2.PADDED ? start + 1 : start
      const to = flags & h2.PADDED ? end - input[start]! : end
      if (type === h2.HEADERS) {
        this.#onHeaders(id, flags, input.subarray(flags & h2.PRIORITY ? from + 5 : from, to))
      } else this.#onData(id, from, to, end - start)
    } else if (type === h2.CONTINUATION && this.#openHeaders !== undefined) {
      const block = Buffer.concat([this.#openHeaders.block, input.subarray(start, end)])
      this.#onHeaders(id, this.#openHeaders.flags | flags, block)
    } else if (type === h2.WINDOW_UPDATE) {
      const call = this.#calls.get(id)
      if (id === 0) this.#sendWindow += input.readUInt32BE(start)
      else if (call !== undefined) call.sendWindow += input.readUInt32BE(start)
    } else if (type === h2.PING && !(flags & h2.ACK)) {
      this.#output.frame(h2.PING, h2.ACK, 0, input.subarray(start, end))
    } else if (type === h2.SETTINGS && !(flags & h2.ACK)) {
      this.#onSettings(start, end)
    } else if (type === h2.RST_STREAM) {
      this.#end(id, UNAVAILABLE, `RST_STREAM ${input.readUInt32BE(start)}`)
    } else if (type === h2.GOAWAY) {
      this.#fail(
        `GOAWAY ${input.readUInt32BE(start + 4)} ${input.toString('utf8', start + 8, end)}`,
      )
    }
  }

  #onSettings(start: number, end: number): void {
    for (let at = start; at < end; at += 6) {
      const setting = this.#input.readUInt16BE(at)
      const value = this.#input.readUInt32BE(at + 2)
      if (setting === h2.HEADER_TABLE_SIZE && value < 4096) {
        throw new Error(`the server remembers only ${value} bytes of headers`)
      }
      if (setting !== h2.INITIAL_WINDOW_SIZE) continue
      for (const call of this.#calls.values()) call.sendWindow += value - this.#callWindow
      this.#callWindow = value
    }
    this.#output.frame(h2.SETTINGS, h2.ACK, 0, h2.NOTHING)
  }

  #onHeaders(id: number, flags: number, block: Buffer): void {
    if (block.length > HEADER_LIST_BYTES_MAX) throw new Error('the headers are too long')
    this.#openHeaders = flags & h2.END_HEADERS ? undefined : { block: Buffer.from(block), flags }
    if (this.#openHeaders !== undefined) return
    const fields = this.#responseHeaders.read(block, HEADER_LIST_BYTES_MAX) ?? []
    if (!(flags & h2.END_STREAM)) return
    let status = UNAVAILABLE
    let message = ''
    for (const field of fields) {
      if (field[0] === 'grpc-status') status = Number(field[1])
      else if (field[0] === 'grpc-message') message = field[1]
    }
    this.#end(id, status, message)
  }

  #onData(id: number, start: number, end: number, frameBytes: number): void {
    if ((this.#receivedBytes += frameBytes) > h2.WINDOW_BYTES / 2) {
      this.#output.windowUpdate(0, this.#receivedBytes)
      this.#receivedBytes = 0
    }
    const call = this.#calls.get(id)
    if (call === undefined) return
    if ((call.receivedBytes += frameBytes) > h2.WINDOW_BYTES / 2) {
      this.#output.windowUpdate(id, call.receivedBytes)
      call.receivedBytes = 0
    }
    if (call.partialBytes === 0) {
      this.#keep(call, deliver(call, this.#input, start, end), end)
      return
    }
    this.#keep(call, start, end)
    const rest = deliver(call, call.partial, 0, call.partialBytes)
    if (rest > 0) call.partialBytes = call.partial.copy(call.partial, 0, rest, call.partialBytes)
  }

  #keep(call: Call, start: number, end: number): void {
    const bytes = call.partialBytes + end - start
    if (bytes > MESSAGE_BYTES_MAX) throw new Error('an answer is too long')
    if (bytes > call.partial.length) {
      const larger = this.#spare.length >= bytes ? this.#spare : Buffer.allocUnsafe(2 * bytes)
      if (larger === this.#spare) this.#spare = h2.NOTHING
      call.partial.copy(larger, 0, 0, call.partialBytes)
      call.partial = larger
    }
    if (end > start) this.#input.copy(call.partial, call.partialBytes, start, end)
    call.partialBytes = bytes
  }

  #end(id: number, status: number, message: string): void {
    const call = this.#calls.get(id)
    if (call === undefined) return
    this.#calls.delete(id)
    this.#blocked.delete(call)
    if (call.partial.length > this.#spare.length) this.#spare = call.partial
    call.receiver.onEnd(call.tag, status, message)
  }

  #fail(reason: string): void {
    this.#failure ??= reason
    this.#socket.destroy()
    // Iterate over a copy, because a receiver may begin another call when one ends.
    for (const id of Array.from(this.#calls.keys())) this.#end(id, UNAVAILABLE, this.#failure)
  }
}

/**
 * Passes each complete message in `[start, end)` to the receiver, and returns where the remainder
 * begins.
 */
function deliver(call: Call, bytes: Buffer, start: number, end: number): number {
  let at = start
  while (end - at >= PREFIX_BYTES) {
    const next = at + PREFIX_BYTES + bytes.readUInt32BE(at + 1)
    if (next > end) break
    call.receiver.onMessage(call.tag, bytes, at + PREFIX_BYTES, next)
    at = next
  }
  return at
}
