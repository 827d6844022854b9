// Sends an operator's requests while the faults run. A request goes to random members until one
// reports success, and is then repeated once more, because every call must be idempotent. The first
// attempt and a fraction of the later ones are cut off after sending, so their response is lost
// whatever the outcome.

import { request } from 'node:http'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { sleep } from './duration.ts'
import { type FaultRun, PATIENCE_MS } from './fault-run.ts'
import type { Nemesis } from './nemesis.ts'

/** This is shorter than an election, so many responses do not arrive in time. */
const ANSWER_MS = 700
const CUT_ONE_IN = 3
/** The maximum delay between sending the last byte and cutting the connection. */
const CUT_MS_MAX = 10
/**
 * These statuses must never occur, because no request is malformed or refers to something that does
 * not exist.
 */
const NEVER = new Set([400, 404, 405, 413, 415, 500])

export interface OperatorRequest {
  readonly method: 'GET' | 'POST' | 'PATCH' | 'DELETE'
  readonly path: string
  readonly body?: object
}

export interface OperatorResponse {
  readonly status: number
  readonly body: Readonly<Record<string, unknown>>
}

export interface Expectation {
  /** Checks the membership at the returned epoch, given as `ID role` for each member. */
  readonly holds: (members: readonly string[]) => boolean
  /** Called before each attempt. */
  readonly meanwhile?: () => void
}

interface Listed {
  readonly epoch: number
  readonly members: readonly { readonly name: string }[]
}

export class OperatorCalls {
  readonly run: FaultRun
  readonly #nemesis: Nemesis
  sent = 0
  /** Connections that were cut after the request had been sent. */
  cut = 0
  /** Calls that got no response in time. */
  unanswered = 0
  #newest: Listed | undefined
  /** The highest epoch that any member has reported. */
  #epoch: number | undefined

  constructor(run: FaultRun, nemesis: Nemesis) {
    this.run = run
    this.#nemesis = nemesis
  }

  get summary(): string {
    return `${this.sent} calls, ${this.cut} of them cut off and ${this.unanswered} not answered in time`
  }

  /** The members in the newest acknowledged membership, which a joining member is started with. */
  get listed(): readonly MemberProcess[] {
    const { members, bootstrapMembers } = this.run.cluster
    const names = new Set(this.#newest?.members.map(({ name }) => name))
    return names.size === 0 ? bootstrapMembers : members.filter(({ name }) => names.has(name))
  }

  /**
   * Requests a membership change, at the newest epoch that any member has reported, until it has
   * succeeded twice. Rejects if that takes too long, or on a status that must never occur.
   */
  async until(
    what: string,
    question: OperatorRequest | ((epoch: number | undefined) => OperatorRequest),
    { holds, meanwhile }: Expectation,
  ): Promise<void> {
    const untilMs = performance.now() + 2 * PATIENCE_MS
    let last: OperatorResponse | undefined
    let agreed = 0
    let wasCut = false
    while (performance.now() < untilMs) {
      meanwhile?.()
      this.#nemesis.supervise()
      const via = this.#randomMember()
      const cutBefore = this.cut
      const asked = typeof question === 'function' ? question(this.#epoch) : question
      const answer = via === undefined ? undefined : await this.once(via, asked, !wasCut)
      wasCut ||= this.cut > cutBefore
      last = answer ?? last
      this.#noteEpoch(answer?.body['epoch'])
      if (answer?.status === 200) {
        this.#take(what, answer.body as unknown as Listed, holds)
        if (++agreed === 2) return
      }
      if (answer !== undefined && (NEVER.has(answer.status) || answer.body['reason'] === 'removed'))
        break
      await sleep(50)
    }
    const told = last === undefined ? 'nobody answered' : JSON.stringify(last)
    throw new Error(`${what}: ${told}\n${this.run.explain()}`)
  }

  /**
   * Sends one request. Resolves with undefined if there is no response or the call is cut off. With
   * `lost`, the call is cut off as soon as it has been sent.
   */
  once(
    via: MemberProcess,
    { method, path, body }: OperatorRequest,
    lost = false,
  ): Promise<OperatorResponse | undefined> {
    const { prng } = this.#nemesis
    this.sent++
    const isCut = lost || prng.next(CUT_ONE_IN) === 0
    const cutMs = lost ? 0 : prng.next(CUT_MS_MAX)
    const headers = body === undefined ? {} : { 'content-type': 'application/json' }
    const options = { method, headers, agent: false, timeout: ANSWER_MS } as const
    const answer = Promise.withResolvers<OperatorResponse | undefined>()
    let isOver = false
    const end = (answered: OperatorResponse | undefined, isCutOff = false): void => {
      if (isOver) return
      isOver = true
      if (isCutOff) this.cut++
      else if (answered === undefined) this.unanswered++
      answer.resolve(answered)
      call.destroy()
    }
    const call = request(`${via.api}${path}`, options, (response) => {
      let text = ''
      response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk))
      response.once('end', () => end(parse(response.statusCode, text)))
      response.on('error', () => end(undefined))
    })
    call.once('timeout', () => end(undefined))
    call.on('error', () => end(undefined))
    if (isCut) call.once('finish', () => setTimeout(() => end(undefined, true), cutMs))
    call.end(body === undefined ? undefined : JSON.stringify(body))
    return answer.promise
  }

  #take(what: string, listed: Listed, holds: Expectation['holds']): void {
    this.run.watch.acknowledge({ epoch: listed.epoch, what, holds })
    if (listed.epoch >= (this.#newest?.epoch ?? 0)) this.#newest = listed
  }

  #noteEpoch(epoch: unknown): void {
    if (typeof epoch === 'number') this.#epoch = Math.max(epoch, this.#epoch ?? 0)
  }

  #randomMember(): MemberProcess | undefined {
    const { running } = this.run.cluster
    const asked = running.filter((member) => this.run.members.includes(member))
    return asked[this.#nemesis.prng.next(Math.max(1, asked.length))]
  }
}

function parse(status: number | undefined, text: string): OperatorResponse {
  try {
    return { status: status ?? 0, body: JSON.parse(text) as OperatorResponse['body'] }
  } catch {
    return { status: status ?? 0, body: { text } } // The raw text appears in any error message.
  }
}
