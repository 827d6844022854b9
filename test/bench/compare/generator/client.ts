// The calls around a load, one at a time and each with a deadline: a member's status, its hash, single reads and writes.

import { OK, type Receiver } from './channel.ts'
import { GrpcConnection } from './grpc-connection.ts'
import { bytesField, Fields, numberField, revisionOf } from './protobuf.ts'

export const PUT = '/etcdserverpb.KV/Put'
export const RANGE = '/etcdserverpb.KV/Range'
export const TXN = '/etcdserverpb.KV/Txn'
export const WATCH = '/etcdserverpb.Watch/Watch'

/** Long enough to hash, compact or send a gigabyte on a busy machine. */
const CALL_MS_MAX = 180_000
const NO_REQUEST = Buffer.alloc(0)

export interface Status {
  readonly isLeader: boolean
  readonly term: number
  readonly revision: number
}

export interface Stored {
  readonly value: Buffer
  readonly modRevision: number
}

/** What the checks ask a member. */
export interface Witness {
  status(): Promise<Status>
  /** Linearizable. */
  get(key: Buffer): Promise<Stored | undefined>
  /** Of keys and history up to a revision that the member has applied. */
  hash(revision: number): Promise<string>
  close(): void
}

export class Client implements Witness {
  readonly #port: number
  #connection: GrpcConnection | undefined

  /** Connects with the first call, and again with the first after a loss. */
  constructor(port: number) {
    this.#port = port
  }

  async status(): Promise<Status> {
    const answer = await this.#ask('/etcdserverpb.Maintenance/Status', NO_REQUEST)
    const read = () => new Fields().open(answer)
    const header = read()
    // Identifiers lose their last bits as numbers, both in the same way.
    const id = header.find(1) ? header.enter().number(2) : 0
    const isLeader = id !== 0 && read().number(4) === id
    return { isLeader, term: read().number(6), revision: revisionOf(read()) }
  }

  async get(key: Buffer): Promise<Stored | undefined> {
    return (await this.#range(bytesField(1, key)))[0]
  }

  /** In the order of the keys. */
  list(range: { readonly key: Buffer; readonly end: Buffer }): Promise<readonly Stored[]> {
    return this.#range(Buffer.concat([bytesField(1, range.key), bytesField(2, range.end)]))
  }

  async put(key: Buffer, value: Buffer): Promise<void> {
    await this.#ask(PUT, Buffer.concat([bytesField(1, key), bytesField(2, value)]))
  }

  async hash(revision: number): Promise<string> {
    const answer = await this.#ask('/etcdserverpb.Maintenance/HashKV', numberField(1, revision))
    return String(new Fields().open(answer).number(2))
  }

  /** Returns when this member has removed the history. */
  async compact(revision: number): Promise<void> {
    const physical = numberField(2, 1)
    await this.#ask('/etcdserverpb.KV/Compact', Buffer.concat([numberField(1, revision), physical]))
  }

  /** Reads a whole snapshot, keeps nothing, and returns how many bytes came. */
  async snapshot(): Promise<number> {
    let bytes = 0
    await this.#call('/etcdserverpb.Maintenance/Snapshot', NO_REQUEST, (_tag, _, start, end) => {
      bytes += end - start
    })
    return bytes
  }

  close(): void {
    this.#connection?.close()
  }

  async #range(request: Buffer): Promise<readonly Stored[]> {
    const answer = await this.#ask(RANGE, request)
    const found: Stored[] = []
    for (const fields = new Fields().open(answer); fields.find(2); ) {
      const entry = new Fields().open(answer, fields.start, fields.end)
      const modRevision = entry.number(3)
      const value = entry.find(5) ? answer.subarray(entry.start, entry.end) : NO_REQUEST
      found.push({ value, modRevision })
    }
    return found
  }

  async #ask(path: string, request: Buffer): Promise<Buffer> {
    let answer: Buffer | undefined
    await this.#call(path, request, (_tag, bytes, start, end) => {
      answer = Buffer.from(bytes.subarray(start, end))
    })
    if (answer === undefined) throw new Error(`${path} ended without an answer`)
    return answer
  }

  #call(path: string, request: Buffer, onMessage: Receiver['onMessage']): Promise<void> {
    if (this.#connection?.isClosed !== false) this.#connection = new GrpcConnection(this.#port)
    const connection = this.#connection
    return new Promise((resolve, reject) => {
      const deadline = setTimeout(() => {
        reject(new Error(`${path} was not answered within ${CALL_MS_MAX} ms`))
        connection.close()
      }, CALL_MS_MAX)
      const onEnd: Receiver['onEnd'] = (_tag, status, message) => {
        clearTimeout(deadline)
        if (status === OK) resolve()
        else reject(new Error(`${path} ended with status ${status}: ${message}`))
      }
      connection.call(path, request, { onMessage, onEnd }, 0)
    })
  }
}
