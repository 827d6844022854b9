// The simulated clients. Each sends one request at a time to a random member and records the
// outcome. Values are unique. If the member dies or does not respond in time, the outcome is
// unknown, and the client continues with its next request.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import { OWN_WORK } from '../store/node/auth-node.ts'
import type { Member } from '../store/node/member.ts'
import type { KeyValue } from '../store/node/types.ts'
import type { History, Outcome, ReadValue, Request, Response } from './checkers/history.ts'
import type { SimMember } from './member.ts'
import type { SimProcess } from './environment/process.ts'
import type { World } from './environment/world.ts'

export interface WorkloadProfile {
  readonly clients: number
  readonly keys: number
  /** A client pauses for up to twice this time between two requests. */
  readonly thinkMs: number
  readonly timeoutMs: number
  /** These three are percentages of all requests. The rest are linearizable reads. */
  readonly puts: number
  readonly deletes: number
  readonly serializable: number
  /** Values are padded to a random length of up to this many characters. */
  readonly valueBytes: number
}

/** The outcome and timing of one request, for the checkers of response times. */
export interface CompletedRequest {
  readonly via: SimMember
  readonly request: Request
  readonly outcome: Outcome
  readonly startedMs: number
  readonly elapsedMs: number
  readonly timeoutMs: number
  /** True if the member was paused or died meanwhile, so that the deadline does not bind it. */
  readonly isDisturbed: boolean
}

export interface WorkloadOptions {
  readonly world: World
  readonly prng: Prng
  readonly profile: WorkloadProfile
  readonly history: History
  readonly members: () => readonly SimMember[]
  readonly onResponse: (respond: CompletedRequest) => void
}

/** How long a client waits beyond the deadline it gave. */
const GRACE_MS = 1000
const RETRY_MS = 100

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class Workload {
  readonly #options: WorkloadOptions
  #isStopped = false
  #valueCount = 0

  constructor(options: WorkloadOptions) {
    this.#options = options
  }

  start(): void {
    for (let i = 0; i < this.#options.profile.clients; i++) this.#later(`c${i + 1}`)
  }

  /** Stops sending requests. Those in flight may still complete. */
  stop(): void {
    this.#isStopped = true
  }

  /** Sends one write through `via` now, and resolves to its outcome. */
  put(via: SimMember, client: string, timeoutMs: number, bytesMin = 0): Promise<Outcome> {
    const value = this.#nextValue(client).padEnd(bytesMin, '.')
    const request: Request = { type: 'put', key: `probe-${client}`, value }
    return new Promise((resolve) => this.#send({ client, via, request, timeoutMs, onEnd: resolve }))
  }

  /** Sends one linearizable read through `via` now. */
  get(via: SimMember, client: string, key: string, timeoutMs: number): Promise<Outcome> {
    const request: Request = { type: 'get', key }
    return new Promise((resolve) => this.#send({ client, via, request, timeoutMs, onEnd: resolve }))
  }

  #later(client: string, atLeastMs = 0): void {
    const { world, prng, profile } = this.#options
    const thinkMs = (profile.thinkMs * 2 * prng.next(1024)) / 1024
    const delayMs = Math.max(atLeastMs, thinkMs)
    world.schedule({ delayMs, run: () => this.#next(client) })
  }

  #next(client: string): void {
    if (this.#isStopped) return
    const { prng, members, profile } = this.#options
    const all = members()
    const via = all[prng.next(all.length)]!
    if (via.member === undefined) return this.#later(client, RETRY_MS)
    const request = this.#nextRequest(client)
    const { timeoutMs } = profile
    this.#send({ client, via, request, timeoutMs, onEnd: () => this.#later(client) })
  }

  #nextRequest(client: string): Request {
    const { prng, profile } = this.#options
    const key = `k${prng.next(profile.keys)}`
    const dice = prng.next(100)
    if (dice < profile.puts) return { type: 'put', key, value: this.#nextValue(client) }
    if (dice < profile.puts + profile.deletes) return { type: 'delete', key }
    if (dice < profile.puts + profile.deletes + profile.serializable) {
      return { type: 'get', key, serializable: true }
    }
    return { type: 'get', key }
  }

  #nextValue(client: string): string {
    const { prng, profile } = this.#options
    const value = `${client}.${++this.#valueCount}`
    return value.padEnd(prng.next(profile.valueBytes + 1), '.')
  }

  #send(options: {
    readonly client: string
    readonly via: SimMember
    readonly request: Request
    readonly timeoutMs: number
    readonly onEnd: (outcome: Outcome) => void
  }): void {
    const { client, via, request, timeoutMs, onEnd } = options
    const { world, prng, history, onResponse } = this.#options
    const { member, process } = via
    const startedMs = world.nowMs
    const id = history.invoke({ client, via: via.name, request, nowMs: startedMs })
    if (member === undefined || process === undefined) {
      const outcome: Outcome = { type: 'failed', detail: 'not running' }
      history.end(id, outcome, startedMs)
      return onEnd(outcome)
    }
    const { pauseCount, isPaused } = process
    let isOver = false
    const end = (outcome: Outcome): void => {
      if (isOver) return
      isOver = true
      forget()
      giveUp.cancel()
      history.end(id, outcome, world.nowMs)
      const isDisturbed = !process.isAlive || isPaused || process.pauseCount > pauseCount
      const elapsedMs = (world.nowMs - startedMs) * via.clockRate
      onResponse({ via, request, outcome, startedMs, elapsedMs, timeoutMs, isDisturbed })
      onEnd(outcome)
    }
    const lost = (detail: string): void => world.act(() => end(unknownOutcome(request, detail)))
    const forget = process.onKill(() => {
      world.schedule({ delayMs: 1, run: () => lost('connection lost') })
    })
    const giveUp = world.schedule({
      delayMs: (timeoutMs + GRACE_MS) / via.clockRate,
      run: () => lost('no answer'),
    })
    const travelMs = (): number => 0.05 + prng.next(1000) / 1000
    const respond = (outcome: Outcome): void => {
      world.schedule({ delayMs: travelMs(), run: () => world.act(() => end(outcome)) })
    }
    world.schedule({
      delayMs: travelMs(),
      owner: process,
      run: () => world.act(() => this.#serve({ member, process, request, timeoutMs, respond })),
    })
  }

  /** Runs in the member's process. */
  #serve(options: {
    readonly member: Member
    readonly process: SimProcess
    readonly request: Request
    readonly timeoutMs: number
    readonly respond: (outcome: Outcome) => void
  }): void {
    const { member, process, request, timeoutMs, respond } = options
    process.callCount++
    const run = async (): Promise<void> => {
      const outcome = await perform(member, request, timeoutMs)
      process.callCount--
      respond(outcome)
    }
    run().catch((error: unknown) => this.#options.world.fail(error))
  }
}

/** Turns a RaftbaseError into an outcome, and rethrows any other error. */
async function perform(member: Member, request: Request, timeoutMs: number): Promise<Outcome> {
  try {
    return { type: 'done', response: await execute(member, request, timeoutMs) }
  } catch (error) {
    if (!(error instanceof RaftbaseError)) throw error
    return outcomeOf(request, error)
  }
}

async function execute(member: Member, request: Request, timeoutMs: number): Promise<Response> {
  const key = encoder.encode(request.key)
  const options = { timeoutMs, caller: OWN_WORK }
  switch (request.type) {
    case 'put': {
      const result = await member.put({ key, value: encoder.encode(request.value) }, options)
      return { type: 'put', ...result }
    }
    case 'delete': {
      const result = await member.delete({ key }, options)
      return { type: 'delete', ...result }
    }
    default: {
      const consistency = request.serializable === true ? 'serializable' : 'linearizable'
      const { revision, kv } = await member.get({ key, consistency }, options)
      const value = kv === undefined ? undefined : readValue(kv)
      return { type: 'get', revision, kv: value }
    }
  }
}

export function readValue(kv: KeyValue): ReadValue {
  const { createRevision, modRevision, version } = kv
  return { value: decoder.decode(kv.value), createRevision, modRevision, version }
}

function outcomeOf(request: Request, error: RaftbaseError): Outcome {
  if (error.code === 'OUTCOME_UNKNOWN') return unknownOutcome(request, error.message)
  return { type: 'failed', detail: error.code }
}

/** A read without a response has changed nothing, so it counts as failed. */
function unknownOutcome(request: Request, detail: string): Outcome {
  return request.type === 'get' ? { type: 'failed', detail } : { type: 'unknown', detail }
}
