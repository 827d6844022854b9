// A separate program that overloads the members. Like an HTTP/1.1 client, it sends one request at a
// time on each of many connections, which stay open from one order to the next. It gets its orders
// as messages and replies with counts. It must be cheap, because it competes with the members for
// the machine.
//
// - In a closed loop, each connection sends its next request when it gets a response.
// - In an open loop, requests are due at a fixed rate regardless of the responses. A request
//   without a free connection waits on this side, as in any client's pool, and is dropped after a
//   second.

import { connect, type Socket } from 'node:net'

export interface FloodOrder {
  readonly ports: readonly number[]
  readonly seconds: number
  /** The number of connections to each port. */
  readonly connections: number
  /** The requests due per second over all connections, or undefined for a closed loop. */
  readonly perSecond?: number
  /** The percentage of requests that are linearizable reads. The others are puts. */
  readonly readPercent: number
}

export interface Delays {
  readonly count: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
}

export interface FloodCount {
  readonly due: number
  readonly sent: number
  /** Requests that got a 200 within the order's duration. */
  readonly done: Delays
  /** Requests that got a 503 with Retry-After, and were definitely not applied. */
  readonly refused: Delays
  /** All other responses by status. Broken connections count as status 0. */
  readonly other: Readonly<Record<string, number>>
  /**
   * Due requests that were dropped on this side because every connection was waiting for a
   * response.
   */
  readonly unsent: number
  /**
   * The number of requests without a response when the order ended, and how long the oldest had
   * waited.
   */
  readonly waiting: number
  readonly oldestWaitMs: number
  /** This process's CPU usage, as a share of one CPU. */
  readonly cpu: number
}

const TICK_MS = 2
const BODY = 'x'.repeat(100)
const KEYS = 1000
/** How long a due request waits for a free connection. */
const PATIENCE_MS = 1000

interface Answered {
  readonly status: number
  readonly isRetryable: boolean
  readonly delayMs: number
}

class Connection {
  readonly #port: number
  onAnswer: (answer: Answered) => void = () => undefined
  #socket: Socket | undefined
  #buffered = ''
  sentAtMs: number | undefined

  constructor(port: number) {
    this.#port = port
  }

  send(request: string, nowMs: number): void {
    this.sentAtMs = nowMs
    this.#socket ??= this.#open()
    this.#socket.write(request, 'latin1')
  }

  #open(): Socket {
    const socket = connect({ port: this.#port, host: '127.0.0.1', noDelay: true })
    this.#buffered = ''
    socket.setEncoding('latin1')
    socket.on('data', (text: string) => this.#read(text))
    // The close handler below ends the request in flight. The cause of the error does not matter
    // here.
    socket.on('error', () => undefined)
    socket.on('close', () => {
      if (this.#socket !== socket) return
      this.#socket = undefined
      this.#answered(0, false)
    })
    return socket
  }

  #read(text: string): void {
    this.#buffered += text
    const end = this.#buffered.indexOf('\r\n\r\n')
    if (end === -1) return
    const head = this.#buffered.slice(0, end).toLowerCase()
    const at = head.indexOf('content-length: ')
    const length = at === -1 ? 0 : Number.parseInt(head.slice(at + 16), 10)
    if (this.#buffered.length < end + 4 + length) return
    this.#buffered = ''
    this.#answered(Number(head.slice(9, 12)), head.includes('retry-after: '))
  }

  #answered(status: number, isRetryable: boolean): void {
    const { sentAtMs } = this
    if (sentAtMs === undefined) return
    this.sentAtMs = undefined
    this.onAnswer({ status, isRetryable, delayMs: performance.now() - sentAtMs })
  }
}

class Flood {
  readonly #order: FloodOrder
  readonly #connections: readonly Connection[]
  /** The free connections, least recently used first. */
  #free: Connection[]
  #freeAt = 0
  #dueAtMs: number[] = []
  #dueNext = 0
  #due = 0
  #sent = 0
  #unsent = 0
  #isOver = false
  readonly #doneMs: number[] = []
  readonly #refusedMs: number[] = []
  readonly #other: Record<string, number> = {}

  constructor(order: FloodOrder, connections: readonly Connection[]) {
    this.#order = order
    this.#connections = connections
    this.#free = [...connections]
    for (const connection of connections) {
      connection.onAnswer = (answer) => this.#answered(connection, answer)
    }
  }

  async run(): Promise<FloodCount> {
    const { seconds, perSecond } = this.#order
    const cpu = process.cpuUsage()
    const startMs = performance.now()
    if (perSecond === undefined) for (const connection of this.#connections) this.#send(connection)
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, TICK_MS))
      const passedMs = performance.now() - startMs
      if (passedMs >= 1000 * seconds) break
      if (perSecond !== undefined) this.#offer(startMs, Math.floor((passedMs / 1000) * perSecond))
    }
    this.#isOver = true
    const nowMs = performance.now()
    const waits = this.#connections.flatMap(({ sentAtMs }) =>
      sentAtMs === undefined ? [] : [nowMs - sentAtMs],
    )
    const { user, system } = process.cpuUsage(cpu)
    return {
      due: this.#due,
      sent: this.#sent,
      done: delaysOf(this.#doneMs),
      refused: delaysOf(this.#refusedMs),
      other: this.#other,
      unsent: this.#unsent,
      waiting: waits.length,
      oldestWaitMs: Math.max(0, ...waits),
      cpu: (user + system) / 1000 / (nowMs - startMs),
    }
  }

  /**
   * Queues the requests that are due by now with their due times, and sends as many as there are
   * free connections.
   */
  #offer(startMs: number, dueByNow: number): void {
    const { perSecond } = this.#order
    for (; this.#due < dueByNow; this.#due++) {
      this.#dueAtMs.push(startMs + (1000 * this.#due) / perSecond!)
    }
    const nowMs = performance.now()
    for (; this.#dueNext < this.#dueAtMs.length; this.#dueNext++) {
      if (nowMs - this.#dueAtMs[this.#dueNext]! > PATIENCE_MS) this.#unsent++
      else if (this.#freeAt < this.#free.length) this.#send(this.#free[this.#freeAt++]!)
      else break
    }
    if (this.#dueNext > 100_000) {
      this.#dueAtMs = this.#dueAtMs.slice(this.#dueNext)
      this.#dueNext = 0
    }
    if (this.#freeAt > 10_000) {
      this.#free = this.#free.slice(this.#freeAt)
      this.#freeAt = 0
    }
  }

  #send(connection: Connection): void {
    const number = this.#sent++
    const key = `flood-${number % KEYS}`
    const isRead = number % 100 < this.#order.readPercent
    const line = `${isRead ? 'GET' : 'PUT'} /v1/kv/${key} HTTP/1.1\r\nHost: x\r\n`
    const rest = isRead ? '\r\n' : `Content-Length: ${BODY.length}\r\n\r\n${BODY}`
    connection.send(line + rest, performance.now())
  }

  #answered(connection: Connection, { status, isRetryable, delayMs }: Answered): void {
    if (this.#isOver) return
    // A 404 for a key that has not been written yet counts as a successful read.
    if (status === 200 || status === 404) this.#doneMs.push(delayMs)
    else if (status === 503 && isRetryable) this.#refusedMs.push(delayMs)
    else this.#other[status] = (this.#other[status] ?? 0) + 1
    if (this.#order.perSecond === undefined) this.#send(connection)
    else this.#free.push(connection)
  }
}

function delaysOf(delaysMs: readonly number[]): Delays {
  const sorted = Float64Array.from(delaysMs).sort()
  const at = (part: number): number => sorted[Math.floor(part * (sorted.length - 1))] ?? 0
  return { count: sorted.length, p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1) }
}

const pools = new Map<number, Connection[]>()

/**
 * Returns the requested number of connections for each port, with the ports interleaved. It reuses
 * the connections of earlier orders, and waits until none has a request in flight.
 */
async function connectionsFor({ ports, connections }: FloodOrder): Promise<Connection[]> {
  const chosen: Connection[] = []
  for (let i = 0; i < connections; i++) {
    for (const port of ports) {
      const pool = pools.get(port) ?? []
      pools.set(port, pool)
      pool[i] ??= new Connection(port)
      chosen.push(pool[i]!)
    }
  }
  const all = [...pools.values()].flat()
  while (all.some(({ sentAtMs }) => sentAtMs !== undefined)) {
    await new Promise((resolve) => setTimeout(resolve, TICK_MS))
  }
  return chosen
}

async function runOrder(order: FloodOrder): Promise<FloodCount> {
  return new Flood(order, await connectionsFor(order)).run()
}

process.on('message', (order: FloodOrder) => {
  void runOrder(order).then((count) => process.send!(count))
})
