// Sends HTTP/1.1 requests on keep-alive connections, for loads and polls that send thousands. A
// request through node:http costs the test more CPU time than it costs the member. A response
// without a Content-Length is an error.

import { connect, type Socket } from 'node:net'

export interface PlainRequest {
  /** `http://host:port`. */
  readonly origin: string
  readonly method: string
  /** The encoded path, with the query. */
  readonly path: string
  readonly body?: string | undefined
  /** The timeout for the whole response. */
  readonly timeoutMs: number
}

export interface PlainResponse {
  readonly status: number
  /** Status line and headers, in lower case. */
  readonly head: string
  readonly body: string
}

/** Shorter than the time after which a member closes an idle connection. */
const IDLE_MS = 4000
const HEAD_END = '\r\n\r\n'

export function headerOf({ head }: Pick<PlainResponse, 'head'>, name: string): string | undefined {
  const label = `\r\n${name}: `
  const at = head.indexOf(label)
  if (at === -1) return undefined
  const end = head.indexOf('\r\n', at + label.length)
  return head.slice(at + label.length, end === -1 ? undefined : end)
}

/**
 * Sends one request at a time on each connection, and opens as many connections as needed. They do
 * not keep the process alive.
 */
export class PlainHttp {
  /** The idle connections by origin, with the most recently used one last. */
  readonly #idle = new Map<string, Connection[]>()
  readonly #all = new Set<Connection>()

  /** Rejects with the socket's error. The code ECONNREFUSED means that nothing was sent. */
  async send(request: PlainRequest): Promise<PlainResponse> {
    const { origin } = request
    if (!this.#idle.has(origin)) this.#idle.set(origin, [])
    const idle = this.#idle.get(origin)!
    let connection = idle.pop()
    while (connection?.isUsable === false) {
      connection.close()
      connection = idle.pop()
    }
    connection ??= this.#open(origin)
    const answer = await connection.send(request)
    if (headerOf(answer, 'connection') === 'close') connection.close()
    else idle.push(connection)
    return answer
  }

  close(): void {
    for (const connection of this.#all) connection.close()
  }

  #open(origin: string): Connection {
    const connection: Connection = new Connection(new URL(origin), () =>
      this.#all.delete(connection),
    )
    this.#all.add(connection)
    return connection
  }
}

interface Pending {
  readonly resolve: (answer: PlainResponse) => void
  readonly reject: (error: Error) => void
  readonly deadline: NodeJS.Timeout
}

class Connection {
  readonly #socket: Socket
  readonly #host: string
  #pending: Pending | undefined
  #received: Buffer | undefined
  #answeredMs = 0

  constructor({ host, hostname, port }: URL, onClose: () => void) {
    this.#host = host
    this.#socket = connect({ host: hostname, port: Number(port), noDelay: true }).unref()
    this.#socket.on('data', (chunk: Buffer) => this.#read(chunk))
    this.#socket.on('error', (error) => this.#fail(error))
    this.#socket.on('end', () => this.close())
    this.#socket.on('close', onClose)
  }

  get isUsable(): boolean {
    return !this.#socket.destroyed && performance.now() - this.#answeredMs < IDLE_MS
  }

  send({ method, path, body, timeoutMs }: PlainRequest): Promise<PlainResponse> {
    return new Promise((resolve, reject) => {
      const deadline = setTimeout(() => this.#fail(new Error('no answer in time')), timeoutMs)
      this.#pending = { resolve, reject, deadline }
      const length = body === undefined ? '' : `\r\ncontent-length: ${Buffer.byteLength(body)}`
      const head = `${method} ${path} HTTP/1.1\r\nhost: ${this.#host}${length}`
      this.#socket.write(head + HEAD_END + (body ?? ''))
    })
  }

  close(): void {
    this.#fail(new Error('the connection was closed'))
  }

  #read(chunk: Buffer): void {
    const bytes = this.#received === undefined ? chunk : Buffer.concat([this.#received, chunk])
    this.#received = bytes
    const headEnd = bytes.indexOf(HEAD_END)
    if (headEnd === -1) return
    const head = bytes.toString('latin1', 0, headEnd).toLowerCase()
    const bodyAt = headEnd + HEAD_END.length
    const end = bodyAt + Number(headerOf({ head }, 'content-length'))
    if (bytes.length < end) return
    const pending = this.#pending
    if (pending === undefined || bytes.length !== end) {
      this.#fail(new Error(`an answer that is not of a stated length: ${head}`))
      return
    }
    this.#pending = undefined
    this.#received = undefined
    this.#answeredMs = performance.now()
    clearTimeout(pending.deadline)
    const status = Number(head.split(' ', 2)[1])
    pending.resolve({ status, head, body: bytes.toString('utf8', bodyAt) })
  }

  #fail(error: Error): void {
    const pending = this.#pending
    this.#pending = undefined
    this.#socket.destroy()
    clearTimeout(pending?.deadline)
    pending?.reject(error)
  }
}
