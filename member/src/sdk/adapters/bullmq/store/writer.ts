// Turns a program's waiting commands into entries, one batch at a time. A program that has lost a race
// for the head does not race again: it asks the winner to run its commands with the next batch. If
// that takes too long, it appends them itself, so no program depends on another.

import { randomId } from '../../../../../../lib/prng.ts'
import {
  Batch,
  type Command,
  type Numbered,
  type Outcome,
  type Receipt,
  receiptFor,
  type Request,
  type Rules,
} from './batch.ts'
import { type Call, Calls } from './calls.ts'
import type { Draft, Write } from './draft.ts'
import { codeOf, type Host } from './host.ts'
import type { Journal, StoredHead } from './journal.ts'
import { encodeEntry, FORMAT } from './layout.ts'
import { GROWTH, type Space } from './space.ts'
import { Turns } from './turns.ts'

const BATCH_COMMANDS_MAX = 512
/** A larger batch is halved, unless it is a single command. */
const BATCH_BYTES_MAX = 2 * 1024 * 1024
const REQUEST_LENGTH_MAX = 400 * 1024
/** This is far below the life of a receipt, which must outlast the request that it covers. */
const REQUEST_TTL_SECONDS = 30
/** A program waits this long for the last writer to run its request, or longer if writes are slow. */
const HANDOVER = { msMin: 100, msMax: 1000, writes: 5 }

interface Plan {
  readonly base: StoredHead
  readonly id: string
  readonly growth: number
  readonly outcomes: Numbered<Outcome>
  /** An earlier attempt has taken effect, so nothing was run. */
  readonly receipt?: Receipt
}

interface Parts {
  readonly host: Host
  readonly journal: Journal
  readonly space: Space
  readonly rules: Rules
}

export class Writer {
  readonly calls: Calls<Command, Outcome>
  /** Counts the batches that met another program's. */
  contentionCount = 0
  readonly #parts: Parts
  readonly #id = randomId()
  readonly #turns: Turns
  /** The last request of each other program, as JSON. */
  readonly #requests = new Map<string, string>()
  /** The appends since the last outcome, by ID. Even a refused one may be a proxy's second copy. */
  readonly #attempts = new Map<string, Plan>()
  #planCount = 0
  #commandsMax = BATCH_COMMANDS_MAX
  #isContended = false
  #handoverMs = HANDOVER.msMin

  constructor(parts: Parts) {
    this.#parts = parts
    this.#turns = new Turns(parts.host, this.#id)
    this.calls = new Calls(parts.host)
  }

  get hasWork(): boolean {
    return this.calls.size > 0 || (this.#requests.size > 0 && this.#isLastWriter)
  }

  noteRequest(key: string, json: string | undefined): void {
    const writer = key.slice(key.lastIndexOf('/') + 1)
    if (key.startsWith(this.#parts.host.layout.turns)) this.#turns.note(writer, json)
    else if (json === undefined) this.#requests.delete(writer)
    else if (writer !== this.#id) this.#requests.set(writer, json)
  }

  /** The programs that made the requests run them themselves. */
  dropRequests(): void {
    this.#requests.clear()
  }

  /** Makes one attempt at the oldest commands. Those that get no outcome remain. */
  async step(): Promise<void> {
    if (this.#isContended) this.contentionCount++
    if (this.#isContended) this.#isContended = await this.#maybeDelegate()
    if (this.#isContended) return
    await this.#turns.wait()
    const calls = this.calls.oldest(this.#commandsMax)
    const requests = this.#takeRequests()
    try {
      await this.#commit(calls, requests)
    } catch (error) {
      if (codeOf(error) !== 'REQUEST_TOO_LARGE') throw error
      if (calls.length === 1 && requests.length === 0) this.calls.reject(calls[0]!, error)
      else this.#halve(calls)
    }
  }

  /** The calls for which a turn was claimed may have failed or timed out. */
  releaseUnusedTurn(): void {
    if (this.calls.size === 0) this.#turns.release()
  }

  get #isLastWriter(): boolean {
    return this.#parts.journal.head.writer === this.#id
  }

  #takeRequests(): Request[] {
    const requests = [...this.#requests.values()]
    this.#requests.clear()
    return requests
      .map((json) => JSON.parse(json) as Request)
      .filter(({ version }) => version === this.#parts.rules.version)
  }

  async #commit(
    calls: readonly Call<Command, Outcome>[],
    requests: readonly Request[],
  ): Promise<void> {
    const { journal } = this.#parts
    let growthMax: number = GROWTH.adds
    let syncedLoadCount: number | undefined
    for (;;) {
      const limit = growthMax
      const { result: plan, writes } = await journal.view.evaluate((draft) =>
        this.#plan(draft, { calls, requests, growthMax: limit }),
      )
      if (plan.receipt !== undefined) return this.#redeem(plan.receipt)
      if (writes.length > 0) {
        try {
          return await this.#append(plan, writes, calls)
        } catch (error) {
          if (codeOf(error) !== 'NO_SPACE' || growthMax < GROWTH.removes) throw error
          // One large result must not fail the other jobs of its batch.
          if (plan.growth < GROWTH.adds && calls.length > 1) return this.#halve(calls)
          growthMax = plan.growth - 1
          continue
        }
      }
      // No append confirms these outcomes, so the rows that they come from must be known as current.
      if (plan.outcomes.length === 0 || syncedLoadCount === journal.view.loadCount)
        return this.#settle(plan.outcomes)
      syncedLoadCount = journal.view.loadCount
      await journal.sync()
    }
  }

  #plan(
    draft: Draft,
    work: {
      calls: readonly Call<Command, Outcome>[]
      requests: readonly Request[]
      growthMax: number
    },
  ): Plan {
    const { host, journal, rules } = this.#parts
    const [base, id, nowMs] = [
      journal.head,
      `${this.#id}-${++this.#planCount}`,
      host.clock.wallMs(),
    ]
    const commands = numbered(work.calls.filter((call) => this.calls.has(call)))
    const isInDoubt = (commands[0]?.[0] ?? Infinity) <= this.calls.doubtfulThrough
    const wasSent = isInDoubt || this.#attempts.size > 0
    const receipt = wasSent ? receiptFor(draft, this.#id, commands) : undefined
    if (receipt !== undefined) return { base, id, growth: 0, outcomes: [], receipt }
    const batch = new Batch(draft, { rules, nowMs, growthMax: work.growthMax })
    for (const request of work.requests) {
      if (Math.abs(nowMs - request.sentMs) < REQUEST_TTL_SECONDS * 1000) batch.serve(request)
    }
    const outcomes = batch.run(commands)
    // The receipt also keeps a copy that is still on its way from taking effect.
    if (isInDoubt || draft.savepoint > 0) batch.acknowledge(this.#id, commands, id)
    return { base, id, growth: batch.growth, outcomes }
  }

  async #append(
    plan: Plan,
    writes: readonly Write[],
    calls: readonly Call<Command, Outcome>[],
  ): Promise<void> {
    const { base, id, outcomes } = plan
    const encoded = encodeEntry({
      format: FORMAT,
      position: base.position + 1,
      id,
      writer: this.#id,
      previousId: base.id,
      writes,
    })
    if (encoded.bytes > BATCH_BYTES_MAX && calls.length > 1) return this.#halve(calls)
    const isAppended = await this.#parts.space.admit(plan.growth, encoded, async () => {
      // A call that has timed out meanwhile was reported as not applied.
      if (!calls.every((call) => this.calls.has(call))) return false
      this.#attempts.set(id, plan)
      return this.#send(outcomes, () => this.#parts.journal.maybeAppend(base, encoded))
    })
    if (!isAppended && calls.length > 0) await this.#turns.lost()
    this.#isContended = !isAppended && !this.#turns.hasClaimed
    if (!isAppended) return
    this.#settle(outcomes)
    if (2 * encoded.bytes < BATCH_BYTES_MAX)
      this.#commandsMax = Math.min(2 * this.#commandsMax, BATCH_COMMANDS_MAX)
  }

  /** Marks the calls as in doubt, unless `send` returns false or the cluster has refused it. */
  async #send(calls: Numbered<unknown>, send: () => Promise<boolean>): Promise<boolean> {
    const before = this.calls.doubtfulThrough
    this.calls.doubtfulThrough = Math.max(before, calls.at(-1)?.[0] ?? 0)
    const { clock } = this.#parts.host
    const startMs = clock.monotonicMs()
    let mayBeApplied = true
    try {
      mayBeApplied = await send()
      const slowMs = HANDOVER.writes * (clock.monotonicMs() - startMs)
      this.#handoverMs = Math.min(Math.max(slowMs, HANDOVER.msMin), HANDOVER.msMax)
      return mayBeApplied
    } catch (error) {
      mayBeApplied = ['OUTCOME_UNKNOWN', 'INTERNAL', undefined].includes(codeOf(error))
      throw error
    } finally {
      if (!mayBeApplied) this.calls.doubtfulThrough = before
    }
  }

  /** Returns true if another program has run the oldest commands. */
  async #maybeDelegate(): Promise<boolean> {
    const { host, journal, rules } = this.#parts
    const { kv, layout, clock, call } = host
    const isBusy = clock.monotonicMs() - journal.appendedMs < this.#handoverMs
    if (this.#isLastWriter || !isBusy || this.calls.size === 0) return false
    const commands = numbered(this.calls.oldest(this.#commandsMax))
    const json = JSON.stringify({
      writer: this.#id,
      version: rules.version,
      sentMs: clock.wallMs(),
      commands,
    } satisfies Request)
    if (json.length > REQUEST_LENGTH_MAX) return this.#maybeShorten(commands.length, json.length)
    try {
      await this.#send(commands, async () => {
        await kv.put(layout.requests + this.#id, json, { ttlSeconds: REQUEST_TTL_SECONDS, ...call })
        return true
      })
    } catch (error) {
      if (codeOf(error) === 'NO_SPACE') return false
      throw error
    }
    for (const endMs = clock.monotonicMs() + this.#handoverMs; ; ) {
      const { head } = journal
      const { result } = await journal.view.evaluate((draft) =>
        receiptFor(draft, this.#id, commands),
      )
      if (result !== undefined) this.#redeem(result)
      const leftMs = endMs - clock.monotonicMs()
      if (result !== undefined || leftMs <= 0) return result !== undefined
      await journal.changedFrom(head, leftMs)
    }
  }

  #halve({ length }: readonly unknown[]): void {
    this.#commandsMax = Math.max(1, length >> 1)
  }

  #maybeShorten(count: number, length: number): boolean {
    this.#commandsMax = Math.max(1, Math.floor((count * REQUEST_LENGTH_MAX) / length))
    return count > 1
  }

  #redeem({ outcomes }: Receipt): void {
    this.#settle(typeof outcomes === 'string' ? this.#attempts.get(outcomes)!.outcomes : outcomes)
  }

  #settle(outcomes: Numbered<Outcome>): void {
    for (const [number, outcome] of outcomes) this.calls.resolve(number, outcome)
    if (outcomes.length === 0) return
    this.#attempts.clear()
    this.#turns.release()
  }
}

function numbered(calls: readonly Call<Command, Outcome>[]): Numbered<Command> {
  return calls.map(({ number, input }) => [number, input])
}
