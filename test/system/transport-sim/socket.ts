// A simulated socket. To HTTP and the transport it behaves like one from node:net, with its
// buffers, half-closed states and errors. While its process is paused or dead, the socket does
// nothing, but the simulated kernel continues.

import type { Buffer } from 'node:buffer'
import { Duplex } from 'node:stream'
import type { Owner, World } from '../../../member/src/simulator/environment/world.ts'
import type { Pipe, Reader } from './pipe.ts'

export interface SocketOptions {
  readonly world: World
  readonly process: Owner
  readonly remoteAddress: string
  /** The high-water mark, beyond which the socket signals backpressure. */
  readonly writableBytes: number
  /** True if the socket stays writable after the other side has ended. */
  readonly allowHalfOpen: boolean
  /** Notifies the simulated kernel that the process has closed the socket. */
  readonly onClose: () => void
}

type Written = (error?: Error | null) => void

export class SimSocket extends Duplex {
  readonly #options: SocketOptions
  #out: Pipe | undefined
  #in: Pipe | undefined
  #onConnected: (() => void) | undefined
  /** The bytes of the writes that the kernel has fully accepted, and of the write in progress. */
  #takenBytes = 0
  #takingBytes = 0
  connecting = true
  /** The beginning of the first write, which is the HTTP request or response. */
  greeting = ''
  readonly reader: Reader

  constructor(options: SocketOptions) {
    const { allowHalfOpen, writableBytes: writableHighWaterMark } = options
    super({ allowHalfOpen, writableHighWaterMark, readableHighWaterMark: 64 * 1024 })
    this.#options = options
    const { world, process } = options
    this.reader = {
      schedule: (delayMs, take) => {
        world.schedule({ delayMs, owner: process, run: () => world.act(take) })
      },
      onBytes: (bytes) => !this.destroyed && this.push(bytes),
      onEnd: () => {
        if (!this.destroyed) this.push(null)
      },
      onReset: () => this.fail('ECONNRESET'),
    }
  }

  /** Completes the connection, and sends what was written meanwhile. */
  connected(pipes: { readonly out: Pipe; readonly in: Pipe }): void {
    this.#out = pipes.out
    this.#in = pipes.in
    this.connecting = false
    this.emit('connect')
    this.#onConnected?.()
    pipes.in.want()
  }

  /** Destroys the socket with a system error. */
  fail(code: string): void {
    this.destroy(Object.assign(new Error(`simulated ${code}`), { code }))
  }

  get remoteAddress(): string {
    return this.#options.remoteAddress
  }

  /** As in node:net, a write counts in full from the moment it is made. */
  get bytesWritten(): number {
    return this.#takenBytes + this.writableLength
  }

  setNoDelay(): this {
    return this
  }

  setKeepAlive(): this {
    return this
  }

  setTimeout(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  destroySoon(): void {
    if (this.writable) this.end()
    if (this.writableFinished) this.destroy()
    else this.once('finish', () => this.destroy())
  }

  override _read(): void {
    this.#in?.want()
  }

  override _write(chunk: Buffer, _encoding: string, callback: Written): void {
    this.#send([chunk], callback)
  }

  override _writev(chunks: { chunk: Buffer }[], callback: Written): void {
    this.#send(
      chunks.map(({ chunk }) => chunk),
      callback,
    )
  }

  override _final(callback: Written): void {
    this.#whenConnected(() => {
      this.#out!.end()
      callback()
    })
  }

  override _destroy(error: Error | null, callback: Written): void {
    this.#onConnected = undefined
    this.#options.onClose()
    callback(error)
  }

  #send(chunks: readonly Buffer[], callback: Written): void {
    if (this.greeting === '') this.greeting = chunks[0]!.toString('latin1', 0, 64)
    this.#whenConnected(() => {
      this.#takingBytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
      const onTaken = (): void => {
        this.#takenBytes += this.#takingBytes
        callback()
      }
      const { world, process } = this.#options
      const later = (): void => {
        world.schedule({ delayMs: 0, owner: process, run: () => world.act(onTaken) })
      }
      if (this.#out!.write(chunks, later)) onTaken()
    })
  }

  #whenConnected(act: () => void): void {
    if (this.connecting) this.#onConnected = act
    else act()
  }
}
