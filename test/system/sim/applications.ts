// Clients that use the key space as applications do: ranges with limits and at old revisions,
// compare-and-swap transactions, and range deletes. They do not wait for a response before the next
// request, and have their own keys. checkers/applications.ts checks the responses.

import { unreachable } from '../../../lib/assert.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import type { RequestBody } from '../../../member/src/store/apply/request.ts'
import type { ApplyOutcome } from '../../../member/src/store/apply/state-machine.ts'
import type { RangeQuery } from '../../../member/src/store/mvcc/store.ts'
import { OWN_WORK } from '../../../member/src/store/node/auth-node.ts'
import type { Member } from '../../../member/src/store/node/member.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { Request, Call, Row, Response } from './checkers/applications.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'

const TIMEOUT_MS = 2000
/** The most revisions that a read goes back. */
const BACK_MAX = 30

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export interface ApplicationsOptions {
  readonly world: World
  readonly prng: Prng
  /** The longest pause between two requests. */
  readonly restMs: number
  readonly members: () => readonly SimMember[]
}

export class Applications {
  readonly #options: ApplicationsOptions
  readonly #calls: Call[] = []
  #isStopped = false
  /** The highest revision in the responses so far. */
  #newest = 1
  /** The mod revision of each key, as a client last saw it. */
  readonly #modRevisions = new Map<string, number>()

  constructor(options: ApplicationsOptions) {
    this.#options = options
  }

  /** The calls that got a response. */
  get calls(): readonly Call[] {
    return this.#calls
  }

  start(): void {
    const { world, prng, restMs } = this.#options
    world.schedule({ delayMs: 1 + prng.next(restMs), run: () => this.#next() })
  }

  stop(): void {
    this.#isStopped = true
  }

  #next(): void {
    if (this.#isStopped) return
    this.start()
    const { world, prng, members } = this.#options
    const all = members()
    const via = all[prng.next(all.length)]!
    const { member, process } = via
    const request = this.#draw()
    if (member === undefined || process === undefined) return
    const serve = async (): Promise<void> => {
      process.callCount++
      const seen = this.#newest
      try {
        this.#record({ via: via.name, request, seen, response: await execute(member, request) })
      } catch (error) {
        // A refusal and an unknown outcome are both valid responses.
        if (!(error instanceof RaftbaseError)) world.fail(error)
      }
      process.callCount--
    }
    world.schedule({ delayMs: 0.1, owner: process, run: () => world.act(() => void serve()) })
  }

  #record(call: Call): void {
    const { request, response } = call
    this.#calls.push(call)
    if (response.type === 'range') {
      for (const { key, modRevision } of response.rows) this.#modRevisions.set(key, modRevision)
      if (request.type === 'range' && request.isSerializable) return
    }
    if (response.type === 'swap' && request.type === 'swap' && response.succeeded) {
      for (const key of request.keys) this.#modRevisions.set(key, response.revision)
    }
    this.#newest = Math.max(this.#newest, response.revision)
  }

  #draw(): Request {
    const { prng } = this.#options
    const [from, length] = [prng.next(KEYS.length), prng.next(KEYS.length)]
    const span = { from: KEYS[from]!, to: KEYS[from + length] ?? 'b' }
    const dice = prng.next(10)
    if (dice === 0) return { type: 'delete', ...span }
    if (dice < 5) {
      const keys = [KEYS[prng.next(KEYS.length)]!, KEYS[prng.next(KEYS.length)]!] as const
      // The revision is sometimes outdated, so that the comparison fails.
      const modRevision = this.#modRevisions.get(keys[0]) ?? 0
      return { type: 'swap', keys, modRevision, value: `v${prng.next(2 ** 32)}` }
    }
    const isSerializable = prng.next(4) === 0
    const back = prng.next(3) === 0 ? 1 + prng.next(BACK_MAX) : 0
    const revision = back === 0 || isSerializable ? 0 : Math.max(1, this.#newest - back)
    return { type: 'range', ...span, limit: prng.next(KEYS.length), revision, isSerializable }
  }
}

/** The keys, in sorted order. No other client uses them. */
export const KEYS = Array.from({ length: 8 }, (_, i) => `a${i}`)

async function execute(member: Member, request: Request): Promise<Response> {
  switch (request.type) {
    case 'range': {
      const consistency = request.isSerializable ? 'serializable' : 'linearizable'
      await member.requests.confirm(consistency, { timeoutMs: TIMEOUT_MS })
      return read(member, request)
    }
    case 'swap': {
      const outcome = await write(member, { type: 'txn', ...swapOf(request) })
      if (outcome.type !== 'txn') return unexpected(outcome)
      const { revision, succeeded } = outcome.txn
      return { type: 'swap', revision, succeeded }
    }
    case 'delete': {
      const interval = { key: encoder.encode(request.from), rangeEnd: encoder.encode(request.to) }
      const outcome = await write(member, { type: 'deleteRange', ...interval })
      if (outcome.type !== 'deleteRange') return unexpected(outcome)
      const { revision, deleted } = outcome.delete
      return { type: 'delete', revision, deleted }
    }
    default:
      return unreachable(request)
  }
}

function read(
  { stateMachine: { store } }: Member,
  request: Extract<Request, { type: 'range' }>,
): Response {
  const { from, to, limit, revision } = request
  const query: RangeQuery = { key: encoder.encode(from), rangeEnd: encoder.encode(to), limit }
  const result = store.range({ ...query, revision })
  if (!result.ok) {
    if (result.reason === 'compacted')
      throw new RaftbaseError('REVISION_COMPACTED', 'the revision is gone')
    throw new CheckFailure('applications', `a range at revision ${revision} is ${result.reason}`)
  }
  const rows: Row[] = []
  for (let row = 0; row < result.kvs.length; row++) {
    const { key, value, modRevision } = result.kvs.at(row)
    rows.push({ key: decoder.decode(key), value: decoder.decode(value), modRevision })
  }
  return { type: 'range', revision: result.revision, rows, count: result.count, more: result.more }
}

/** Builds a transaction that writes two keys if the first has not changed since `modRevision`. */
function swapOf({ keys, modRevision, value }: Extract<Request, { type: 'swap' }>) {
  const [first, second] = keys.map((key) => encoder.encode(key))
  const put = (key: Uint8Array) =>
    ({ type: 'put', put: { key, value: encoder.encode(value) } }) as const
  return {
    compares: [{ key: first!, target: 'mod', result: 'equal', number: modRevision }] as const,
    success: keys[0] === keys[1] ? [put(first!)] : [put(first!), put(second!)],
    failure: [],
  }
}

async function write(member: Member, request: RequestBody): Promise<ApplyOutcome> {
  const call = { timeoutMs: TIMEOUT_MS, caller: OWN_WORK }
  return member.requests.propose(request, call, ({ outcome }) => outcome)
}

/**
 * A refusal, such as for lack of space, counts as an ordinary error. Any other outcome is a
 * failure.
 */
function unexpected(outcome: ApplyOutcome): never {
  if (outcome.type === 'refused') throw new RaftbaseError('NO_SPACE', outcome.reason)
  throw new CheckFailure('applications', `a request is answered as ${outcome.type}`)
}
