// The generator's side of raftbase's REST API: puts over HTTP/1.1 on plain sockets, one at a time on a connection, and the
// questions of the checks. It uses only what release 0.1.0 has too.

import { createHash } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { type Channel, OK, type Receiver, UNAVAILABLE } from './channel.ts'
import type { Status, Stored, Witness } from './client.ts'
import type { Keys } from './keys.ts'
import type { Workload } from './workloads.ts'

const NOTHING = Buffer.alloc(0)
const ANSWER_BYTES_MAX = 64 * 1024
const HASHED_KEYS = 200

export function restPuts(keys: Keys): Workload {
  const line = `PUT /v1/kv/${keys.key(0).toString()}`
  const head = `${line} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: ${keys.valueBytes}\r\n\r\n`
  const request = Buffer.concat([Buffer.from(head), keys.value(0)])
  return {
    path: '',
    writes: keys,
    request,
    next() {
      const stamp = keys.nextStamp++
      keys.patchKey(request, line.length, keys.indexOf(stamp))
      request.writeUInt32BE(stamp, head.length)
      return stamp
    },
    check(stamp, bytes, start, end) {
      const { revision = 0 } = JSON.parse(bytes.toString('utf8', start, end)) as Partial<Status>
      keys.acknowledge(stamp, revision)
    },
  }
}

/** Its requests are whole HTTP requests. Any answer but 200 counts as one of unknown outcome. */
export class RestConnection implements Channel {
  readonly #socket: Socket
  #call: { readonly receiver: Receiver; readonly tag: number } | undefined
  #received: Buffer = NOTHING

  constructor(port: number) {
    this.#socket = connect({ host: '127.0.0.1', port, noDelay: true })
    this.#socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    this.#socket.on('error', (error) => this.#end(UNAVAILABLE, error.message))
    this.#socket.on('close', () => this.#end(UNAVAILABLE, 'the connection was closed'))
  }

  call(_path: string, request: Uint8Array, receiver: Receiver, tag: number): void {
    if (this.#call !== undefined) throw new Error('HTTP/1.1 carries one call at a time')
    this.#call = { receiver, tag }
    if (this.#socket.destroyed) setImmediate(() => this.#end(UNAVAILABLE, 'no connection'))
    else this.#socket.write(Buffer.from(request))
  }

  close(): void {
    this.#socket.destroy()
  }

  #onData(chunk: Buffer): void {
    const bytes = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk])
    this.#received = bytes
    if (bytes.length > ANSWER_BYTES_MAX) this.#socket.destroy(new Error('an answer is too long'))
    const headEnd = bytes.indexOf('\r\n\r\n')
    if (headEnd < 0) return
    const head = bytes.toString('latin1', 0, headEnd)
    const length = /^content-length: *(\d+)/im.exec(head)?.[1]
    if (length === undefined) this.#socket.destroy(new Error('an answer has no content-length'))
    const start = headEnd + 4
    if (length === undefined || bytes.length < start + Number(length)) return
    this.#received = NOTHING
    const isDone = head.startsWith('HTTP/1.1 200')
    if (isDone) this.#call?.receiver.onMessage(this.#call.tag, bytes, start, bytes.length)
    this.#end(isDone ? OK : UNAVAILABLE, isDone ? '' : bytes.toString('utf8', start))
  }

  #end(status: number, message: string): void {
    const call = this.#call
    this.#call = undefined
    call?.receiver.onEnd(call.tag, status, message)
  }
}

/** REST has no hash of the state, so this one covers a sample of `keys`. */
export class RestWitness implements Witness {
  readonly #port: number
  readonly #keys: Keys

  constructor(port: number, keys: Keys) {
    this.#port = port
    this.#keys = keys
  }

  async status(): Promise<Status> {
    const answer = await this.#get('/cluster')
    const told = (await answer.json()) as Status & { memberId: string; leader?: string }
    return { isLeader: told.leader === told.memberId, term: told.term, revision: told.revision }
  }

  async get(key: Buffer, query = ''): Promise<Stored | undefined> {
    const answer = await this.#get(`/v1/kv/${key.toString()}${query}`)
    const value = Buffer.from(await answer.arrayBuffer())
    if (answer.status === 404) return undefined
    return { value, modRevision: Number(answer.headers.get('raftbase-mod-revision')) }
  }

  async hash(revision: number): Promise<string> {
    const hash = createHash('sha256')
    for (let i = 0; i < HASHED_KEYS; i++) {
      const key = this.#keys.key(this.#keys.indexOf(i))
      const stored = await this.get(key, `?revision=${revision}`)
      hash.update(`${stored?.modRevision}:`).update(stored?.value ?? NOTHING)
    }
    return hash.digest('hex')
  }

  /** `fetch` closes its connections by itself. */
  close(): void {}

  async #get(path: string): Promise<Response> {
    const signal = AbortSignal.timeout(30_000)
    const answer = await fetch(`http://127.0.0.1:${this.#port}${path}`, { signal })
    if (answer.ok || answer.status === 404) return answer
    throw new Error(`GET ${path} was answered ${answer.status}: ${await answer.text()}`)
  }
}
