// Programs that make calls without awaiting them, in a simulated cluster with faults, behind a proxy
// that delays requests, loses responses and repeats requests late. Each round has its own keys, and
// its results must be those of a map that takes the calls one by one.
//
// A request is repeated up to 10 s late. Calls with a long timeout must end in a definite result,
// except with even seeds, where members keep forgetting their clients.

import { RaftbaseError } from '../../../lib/errors.ts'
import { SeededPrng } from '../../../lib/prng.ts'
import { SESSION_LIMITS } from '../../../member/src/store/apply/client-sessions.ts'
import { FEATURE_LEVEL } from '../../../member/src/store/apply/request.ts'
import type { CallOptions, Channel, Reply } from '../../../member/src/client/channel.ts'
import { status } from '../../../member/src/net/grpc/status.ts'
import { Cluster } from '../../../member/src/sdk/cluster.ts'
import type { Entry } from '../../../member/src/sdk/entry.ts'
import type { Keys } from '../../../member/src/sdk/keys.ts'
import type { Mirror } from '../../../member/src/sdk/mirror/mirror.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import { Programs } from '../../../member/src/simulator/programs.ts'

const PROGRAMS = 3
const LATE_MS_MAX = 10_000
/** This outlasts all faults, so a call with it must end in a definite result. */
const PATIENT = { timeoutMs: 300_000 }
/** This outlasts all jumps of the clocks. */
const TTL_SECONDS = 10_000_000
const LOST: Reply = { status: status('unavailable', 'the proxy lost the response') }

type Model = Map<string, number>

interface Step {
  readonly prefix: string
  readonly key: string
  readonly value: number
  readonly options: CallOptions
}

interface Operation {
  call(kv: Keys, step: Step): Promise<unknown>
  /** Applies the call to the model, and returns its result. */
  expected(model: Model, step: Step): unknown
}

const textOf = (model: Model) => [...model].map(String).toSorted().join(' ')
const modelOf = (entries: Iterable<Entry>, prefix: string): Model =>
  new Map(
    [...entries]
      .filter(({ key }) => key.startsWith(prefix))
      .map(({ key, value }) => [key, Number(value)]),
  )
const put: Operation['expected'] = (model, { key, value }) => void model.set(key, value)

const OPERATIONS: Readonly<Record<string, Operation>> = {
  get: {
    call: async (kv, { key, options }) => (await kv.get(key, options)).value,
    expected: (model, { key }) => model.get(key)?.toString(),
  },
  list: {
    call: async (kv, { prefix, options }) =>
      textOf(modelOf(await Array.fromAsync(kv.list({ prefix, ...options })), prefix)),
    expected: textOf,
  },
  put: {
    call: async (kv, { key, value, options }) => {
      await kv.put(key, value, options)
    },
    expected: put,
  },
  expiringPut: {
    call: async (kv, { key, value, options }) => {
      await kv.put(key, value, { ttlSeconds: TTL_SECONDS, ...options })
    },
    expected: put,
  },
  create: {
    call: async (kv, { key, value, options }) => {
      await kv.put(key, value, { ifRevision: 0, ...options })
    },
    expected: (model, step) => (model.has(step.key) ? 'CONDITION_FAILED' : put(model, step)),
  },
  transaction: {
    call: (kv, { key, value, options }) =>
      kv.transaction((writes) => writes.put(key, value), options),
    expected: put,
  },
  touch: {
    call: async (kv, { key, options }) =>
      (await kv.touch(key, { ttlSeconds: TTL_SECONDS, ...options })) !== undefined,
    expected: (model, { key }) => model.has(key),
  },
  increment: {
    call: async (kv, { key, options }) => (await kv.increment(key, options)).value,
    expected: (model, { key }) => model.set(key, (model.get(key) ?? 0) + 1).get(key),
  },
  delete: {
    call: async (kv, { key, options }) => (await kv.delete(key, options)).count,
    expected: (model, { key }) => Number(model.delete(key)),
  },
  deletePrefix: {
    call: async (kv, { prefix, options }) => (await kv.delete({ prefix }, options)).count,
    expected: (model) => [...model.keys()].filter((key) => model.delete(key)).length,
  },
}

type Outcome = { readonly result: unknown } | 'unknown' | 'notApplied'

/** Rejects with the failure of a check. With an even seed, members remember only two sessions. */
export async function runOrderedCalls(seed: number): Promise<OrderedCalls['tally']> {
  const { sessions } = SESSION_LIMITS
  const forgets = seed % 2 === 0
  if (forgets) Object.assign(SESSION_LIMITS, { sessions: PROGRAMS - 1 })
  try {
    const calls = new OrderedCalls(seed, { forgets })
    await calls.run()
    return calls.tally
  } finally {
    Object.assign(SESSION_LIMITS, { sessions })
  }
}

class OrderedCalls {
  readonly tally = { checked: 0, mirrored: 0, repeated: 0, lost: 0, unknown: 0 }
  readonly #programs: Programs
  readonly #prng: SeededPrng
  readonly #forgets: boolean
  /** The contents that each prefix may have in the end. */
  readonly #allowed = new Map<string, readonly string[]>()

  constructor(seed: number, { forgets }: { readonly forgets: boolean }) {
    this.#programs = new Programs(seed, { leases: true })
    this.#prng = new SeededPrng(seed)
    this.#forgets = forgets
  }

  async run(): Promise<void> {
    const programs = this.#programs
    await programs.run(Array.from({ length: PROGRAMS }, (_, i) => () => this.#program(i)))
    const { kv } = new Cluster(programs.rpcClientOf(0), 'judge')
    const reading = this.#sleep(LATE_MS_MAX + 1000).then(() => Array.fromAsync(kv.list(PATIENT)))
    const entries = await programs.settle(reading, 'nothing can be read in the end')
    for (const [prefix, allowed] of this.#allowed) {
      check('once', `${prefix} in the end`, textOf(modelOf(entries, prefix)), allowed)
    }
  }

  async #program(number: number): Promise<void> {
    const programs = this.#programs
    const { members } = programs.cluster
    // A member below the level of batches gets single requests, which a proxy must not repeat.
    while (members.some(({ member }) => member?.stateMachine.level !== FEATURE_LEVEL))
      await this.#sleep(50)
    const channel = this.#behindProxy(programs.channelOf(number, number === 0))
    const cluster = new Cluster(programs.rpcClientOver(channel), String(number))
    // Writes wait for a mirror, so the other programs have none.
    using mirror = number === 1 ? await cluster.mirror({ prefix: '1/', ...PATIENT }) : undefined
    for (let round = 0; round === 0 || !programs.isOver; round++) {
      const prefix = `${number}/${round}/`
      await Promise.all([
        this.#round(cluster.kv, prefix, mirror),
        this.#countOnce(cluster.kv, `once/${prefix}`),
      ])
      await this.#sleep(this.#prng.next(1000))
    }
  }

  async #round(kv: Keys, prefix: string, mirror: Mirror | undefined): Promise<void> {
    const names = Object.keys(OPERATIONS)
    const calls = []
    for (let left = 1 + this.#prng.next(16); left > 0; left--) {
      const name = names[this.#prng.next(names.length)]!
      const key = `${prefix}${this.#prng.next(3)}`
      const step = { prefix, key, value: 100 * left, options: this.#options(20) }
      calls.push({
        name,
        step,
        ending: this.#outcomeOf(OPERATIONS[name]!.call(kv, step), step.options),
      })
      // A transaction takes its place in the order at its commit.
      if (name === 'transaction' || this.#prng.next(5) === 0) await this.#sleep(this.#prng.next(5))
    }
    const outcomes = await Promise.all(calls.map(({ ending }) => ending))
    const model: Model = new Map()
    const story: string[] = []
    for (const [i, { name, step }] of calls.entries()) {
      const outcome = outcomes[i]!
      // Such a write may take effect at any later time.
      if (outcome === 'unknown') return
      story.push(`${name} ${step.key} ${step.value}${outcome === 'notApplied' ? ' (failed)' : ''}`)
      if (outcome === 'notApplied') continue
      // A read of a forgotten session runs again, and may then see a later write of its batch.
      const isRead = name === 'get' || name === 'list'
      if (isRead && this.#forgets && outcomes.includes('unknown')) continue
      check('order', `the last of ${story.join(', ')}`, outcome.result, [
        OPERATIONS[name]!.expected(model, step),
      ])
      this.tally.checked++
    }
    this.#allowed.set(prefix, [textOf(model)])
    if (mirror?.isCurrent !== true) return
    check('mirror', `the mirror after ${story.join(', ')}`, textOf(modelOf(mirror, prefix)), [
      textOf(model),
    ])
    this.tally.mirrored++
  }

  /** Only one call writes this key, so even an unknown outcome can be checked. */
  async #countOnce(kv: Keys, key: string): Promise<void> {
    await this.#sleep(this.#prng.next(10))
    const options = this.#options(3)
    const call =
      this.#prng.next(2) === 0
        ? kv.increment(key, options)
        : kv.transaction(
            async (keys) => keys.put(key, Number((await keys.get(key)).value ?? 0) + 1),
            options,
          )
    const outcome = await this.#outcomeOf(call, options)
    const allowed = { applied: [`${key},1`], notApplied: [''], unknown: [`${key},1`, ''] }
    this.#allowed.set(key, allowed[typeof outcome === 'string' ? outcome : 'applied'])
  }

  #options(hurriedOneIn: number): CallOptions {
    return this.#prng.next(hurriedOneIn) === 0 ? { timeoutMs: 1 + this.#prng.next(300) } : PATIENT
  }

  async #outcomeOf(call: Promise<unknown>, options: CallOptions): Promise<Outcome> {
    try {
      return { result: await call }
    } catch (error) {
      const { world } = this.#programs.cluster
      const code = error instanceof RaftbaseError ? error.code : undefined
      if (code === 'CONDITION_FAILED') return { result: code }
      const isExcused = options !== PATIENT || (this.#forgets && code === 'OUTCOME_UNKNOWN')
      if (code === undefined) world.fail(error)
      else if (!isExcused)
        world.fail(new CheckFailure('definite result', `${code}: ${String(error)}`))
      if (code !== 'OUTCOME_UNKNOWN') return 'notApplied'
      this.tally.unknown++
      return 'unknown'
    }
  }

  #behindProxy(channel: Channel): Channel {
    const prng = this.#prng
    const send = channel.call.bind(channel)
    channel.call = async (path, bytes, options) => {
      const request = new Uint8Array(bytes)
      const repeat = async (afterMs: number) => {
        await this.#sleep(afterMs)
        this.tally.repeated++
        return this.#programs.channelOf(prng.next(60)).call(path, request, options)
      }
      if (prng.next(4) === 0) await this.#sleep(prng.next(50))
      const fate = prng.next(20)
      // The request itself is stuck in the proxy, or only its response is lost.
      const reply = fate === 0 ? LOST : await send(path, request, options)
      // A proxy has no reason to repeat a request whose refusal it has passed on.
      const mayRepeat = fate <= 2 || reply.message !== undefined
      if (mayRepeat && fate % 3 === 0) void repeat(prng.next(prng.next(2) === 0 ? 50 : LATE_MS_MAX))
      // It may also pass on the response to its own retry, which has certainly been sent.
      if (fate === 4) return repeat(prng.next(50)).then((again) => (again.isUnsent ? LOST : again))
      if (fate > 2) return reply
      this.tally.lost++
      await this.#sleep(prng.next(500))
      return LOST
    }
    return channel
  }

  #sleep(ms: number): Promise<void> {
    return this.#programs.cluster.world.sleep(ms)
  }
}

function check(checker: string, what: string, actual: unknown, allowed: readonly unknown[]): void {
  if (allowed.includes(actual)) return
  throw new CheckFailure(
    checker,
    `${what} is ${JSON.stringify(actual)}, not one of ${JSON.stringify(allowed)}`,
  )
}
