// Calls and streams between a program and the helper process of its archive. The reader of a stream
// asks for each chunk, so at most one chunk of it is in flight.

import type { BackupFailureCode } from '../../../../../lib/contracts/backup-result.ts'
import { BackupFailure, failureOf } from '../../backup/failure.ts'
import type { Chunks } from '../ports.ts'

interface Request {
  readonly id: number
  readonly method: string
  readonly args: readonly unknown[]
}

interface Response {
  readonly id: number
  readonly value?: unknown
  readonly failure?: { code: BackupFailureCode; message: string; remedy: string }
}

export type LinkMessage = Request | Response
type Methods = Readonly<Record<string, (...args: never[]) => unknown>>

/** `Remote` describes the methods of the other side. */
export class HelperLink<Remote extends Methods> {
  readonly #send: (message: LinkMessage) => void
  readonly #methods: Methods
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>()
  readonly #streams = new Map<number, AsyncIterator<Uint8Array> | Iterator<Uint8Array>>()
  #lastId = 0
  #failure: unknown

  constructor(send: (message: LinkMessage) => void, methods: Methods) {
    this.#send = send
    this.#methods = {
      ...methods,
      nextChunk: (stream: number) => this.#streams.get(stream)!.next(),
      endStream: (stream: number) => this.withdraw(stream),
    }
  }

  call<Name extends keyof Remote & string>(method: Name, ...args: Parameters<Remote[Name]>) {
    return this.#request<Awaited<ReturnType<Remote[Name]>>>(method, args)
  }

  /** Returns the number with which the other side can `pull` the chunks. */
  offer(chunks: Chunks): number {
    const iterator =
      Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]()
    this.#streams.set(++this.#lastId, iterator)
    return this.#lastId
  }

  async withdraw(stream: number): Promise<void> {
    const iterator = this.#streams.get(stream)
    this.#streams.delete(stream)
    await iterator?.return?.()
  }

  async *pull(stream: number): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for (;;) {
        const step = await this.#request<IteratorResult<Uint8Array>>('nextChunk', [stream])
        if (step.done === true) return
        yield step.value
      }
    } finally {
      await this.#request('endStream', [stream])
    }
  }

  receive(message: LinkMessage): void {
    if ('method' in message) return void this.#respond(message)
    const { id, value, failure } = message
    const call = this.#calls.get(id)
    this.#calls.delete(id)
    if (failure === undefined) call?.resolve(value)
    else call?.reject(new BackupFailure(failure.code, failure.message, failure))
  }

  /** Rejects the open calls, and all later ones. */
  fail(failure: unknown): void {
    this.#failure ??= failure
    for (const call of this.#calls.values()) call.reject(failure)
    this.#calls.clear()
  }

  async #request<T>(method: string, args: readonly unknown[]): Promise<T> {
    if (this.#failure !== undefined) throw this.#failure
    const call = Promise.withResolvers<unknown>()
    this.#calls.set(++this.#lastId, call)
    this.#send({ id: this.#lastId, method, args })
    return (await call.promise) as T
  }

  async #respond({ id, method, args }: Request): Promise<void> {
    try {
      this.#send({ id, value: await this.#methods[method]!(...(args as never[])) })
    } catch (error) {
      const { code, message, remedy } = failureOf(error)
      this.#send({ id, failure: { code, message, remedy } })
    }
  }
}
