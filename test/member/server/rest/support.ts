// Shared helpers of the REST tests: an app on an in-memory member, and a raw HTTP/1.1 client that
// sends exactly the bytes it is given.

import { type IncomingHttpHeaders, request as httpRequest } from 'node:http'
import { connect, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'
import { systemClock, systemTimers, type Timers } from '../../../../lib/clock.ts'
import { Registry } from '../../../../lib/telemetry/metrics.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { type AdmissionLimits, admissionLimits } from '../../../../member/src/config/limits.ts'
import type { AuthNode } from '../../../../member/src/store/node/auth-node.ts'
import { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import { createRestApp, type RestApp } from '../../../../member/src/server/rest/app.ts'
import { REST_LIMITS, type RestLimits } from '../../../../member/src/server/rest/limits.ts'
import { eventually } from '../../../support/eventually.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'
import { listenOnLoopback } from '../../net/listener/support.ts'

export interface LogLine {
  readonly level: string
  readonly fields: Record<string, unknown>
  readonly message: string
}

export interface TestApp {
  readonly app: RestApp
  readonly node: MemoryMemberNode
  readonly admission: Admission
  readonly metrics: Registry
  readonly lines: LogLine[]
}

/** An app that closes when the test ends. */
export function testApp(
  { budgetBytes, ...limits }: Partial<RestLimits> & { readonly budgetBytes?: number } = {},
  admissions: AdmissionLimits = admissionLimits(1000),
  timers: Timers = systemTimers,
  access?: AuthNode,
): TestApp {
  const node = new MemoryMemberNode()
  const metrics = new Registry()
  const lines: LogLine[] = []
  const write = (level: string) => (fields: unknown, message?: string) => {
    lines.push({ level, fields: fields as Record<string, unknown>, message: message ?? '' })
  }
  const log = {
    debug: write('debug'),
    info: write('info'),
    warn: write('warn'),
    error: write('error'),
  }
  const admission = new Admission({
    limits: admissions,
    clock: systemClock,
    timers: systemTimers,
    read: () => Promise.resolve(),
  })
  const app = createRestApp({
    node: Object.assign(node, { access }),
    budget: new ByteBudget(budgetBytes),
    admission,
    log,
    metrics,
    limits: { ...REST_LIMITS, ...limits },
    timers,
  })
  onTestFinished(() => app.close())
  return { app, node, admission, metrics, lines }
}

export async function listen(app: RestApp): Promise<number> {
  await app.ready()
  return (await listenOnLoopback({ http: app.server })).port
}

/** Returns the value of one series in /metrics, or undefined if the series is absent. */
export async function metric(registry: Registry, series: string): Promise<number | undefined> {
  const line = (await registry.render()).split('\n').find((text) => text.startsWith(`${series} `))
  return line === undefined ? undefined : Number(line.slice(series.length + 1))
}

export interface Received {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

/**
 * Sends one request with its path unchanged, whereas fetch would resolve dot segments. An array is
 * sent as a chunked body.
 */
export function send(
  port: number,
  method: string,
  path: string,
  body?: Uint8Array | readonly Uint8Array[],
): Promise<Received> {
  const { promise, resolve, reject } = Promise.withResolvers<Received>()
  const request = httpRequest({ port, host: '127.0.0.1', method, path, agent: false })
  request.on('error', reject)
  request.on('response', (response) => {
    const chunks: Buffer[] = []
    response.on('data', (chunk: Buffer) => chunks.push(chunk))
    response.on('end', () => {
      const { statusCode = 0, headers } = response
      resolve({ status: statusCode, headers, body: Buffer.concat(chunks) })
    })
  })
  if (Array.isArray(body)) for (const chunk of body) request.write(chunk)
  if (body instanceof Uint8Array) request.end(body)
  else request.end()
  return promise
}

export class RawClient {
  readonly socket: Socket
  #received = ''
  #isClosed = false

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1')
    this.socket.setEncoding('latin1')
    this.socket.on('data', (text: string) => {
      this.#received += text
    })
    // A reset is one of the ways in which the server ends a connection.
    this.socket.on('error', () => undefined)
    this.socket.on('close', () => {
      this.#isClosed = true
    })
    onTestFinished(() => {
      this.socket.destroy()
    })
  }

  get received(): string {
    return this.#received
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  send(text: string | Uint8Array): this {
    if (typeof text === 'string') this.socket.write(text, 'latin1')
    else this.socket.write(text)
    return this
  }

  /** Waits until the server closes the connection, and returns everything received. */
  async untilClosed(): Promise<string> {
    await eventually(() => this.#isClosed)
    return this.#received
  }

  async untilReceived(pattern: RegExp): Promise<string> {
    await eventually(() => pattern.test(this.#received) || this.#isClosed)
    return this.#received
  }
}
