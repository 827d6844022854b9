// Turns a program's waiting commands into entries, one batch at a time. A program that has lost a race
// for the head does not race again: it asks the winner to run its commands with the next batch. If
// that takes too long, it appends them itself, so no program depends on another.

import { invariant } from '../../../../../../lib/assert.ts'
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
import { Succession } from './succession.ts'
import { Turns } from './turns.ts'

const BATCH_COMMANDS_MAX = 400
/** A lane of this weight is bulk work. It waits for a congested journal, but only for so long. */
const BULK = { weight: 100, waitMsMax: 1000, pollMs: 5 }
/** The event loop gets a turn before this many writes are encoded. */
const LARGE_ENTRY_WRITES = 1000
/** A larger batch is halved, unless it is a single command. */
const BATCH_BYTES_MAX = 2 * 1024 * 1024
const REQUEST_LENGTH_MAX = 400 * 1024
/** This is far below the life of a receipt, which must outlast the request that it covers. */
const REQUEST_TTL_SECONDS = 30
/** A program waits this long for the last writer to run its request, or longer if writes are slow. */
const HANDOVER = { msMin: 100, msMax: 1000, writes: 5, memoryMs: 1000 }
/** The wait begins again with this many entries, because the request may be next. */
const HANDOVER_RENEWALS = 3

interface Plan {
  readonly base: StoredHead
  readonly id: string
  readonly growth: number
  readonly outcomes: Numbered<Outcome>
  readonly unserved: readonly Request[]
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
  readonly #parts: Parts
  readonly #id: string
  readonly #turns: Turns
  readonly #succession: Succession
  /** The last request of each other program, as JSON. */
  readonly #requests = new Map<string, string>()
  /** The requests for which the last batch had no time. */
  #unserved: readonly Request[] = []
  /** The appends since the last outcome, by ID. Even a refused one may be a proxy's second copy. */
  readonly #attempts = new Map<string, Plan>()
  #planCount = 0
  #commandsMax = BATCH_COMMANDS_MAX
  #isContended = false
  /** The wait that the slowest of the recent writes and requests calls for. */
  #slow = { waitMs: 0, untilMs: -Infinity }
  #lastWaitMs = HANDOVER.msMin
  #bulkAdmittedMs = -Infinity

  constructor(parts: Parts) {
    this.#parts = parts
    this.#id = parts.journal.writer
    this.#turns = new Turns(parts.host, this.#id)
    this.#succession = new Succession(this.#id)
    this.calls = new Calls(parts.host, BATCH_COMMANDS_MAX)
  }

  /** The time after which a program that has not acted is passed over. */
  get handoverMs(): number {
    const isSlow = this.#parts.host.clock.monotonicMs() < this.#slow.untilMs
    return Math.max(isSlow ? this.#slow.waitMs : 0, this.#lastWaitMs)
  }

  get hasWork(): boolean {
    return this.calls.size > 0 || this.#mustServe
  }

  noteRequest(key: string, json: string | undefined): void {
    const writer = key.slice(key.lastIndexOf('/') + 1)
    if (key.startsWith(this.#parts.host.layout.turns)) this.#turns.note(writer, json)
    else if (json === undefined) this.#requests.delete(writer)
    else if (writer !== this.#id) this.#requests.set(writer, json)
  }

  /** The programs that made the requests run them themselves. */
  dropRequests(): void {
    this.#unserved = []
    this.#requests.clear()
  }

  /** Makes one attempt at the oldest commands. Those that get no outcome remain. */
  async step(): Promise<void> {
    const { host, journal } = this.#parts
    this.#admit()
    if (this.calls.oldest(1).length === 0 && !this.#mustServe) return host.pause(BULK.pollMs)
    if (this.#isContended) this.#isContended = await this.#maybeDelegate()
    if (this.#isContended) return
    await this.#turns.wait()
    await journal.view.readAll()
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

  get #mustServe(): boolean {
    return this.#requests.size + this.#unserved.length > 0 && this.#isLastWriter
  }

  #admit(): void {
    const { host, space } = this.#parts
    const nowMs = host.clock.monotonicMs()
    const waitMsMax = Math.min(BULK.waitMsMax, host.timeoutMs / 4)
    const holdsBulk = space.isCongested && nowMs - this.#bulkAdmittedMs < waitMsMax
    if (!holdsBulk) this.#bulkAdmittedMs = nowMs
    this.calls.admit(holdsBulk ? BULK.weight : Infinity)
  }

  #takeRequests(): Request[] {
    const requests = [
      ...this.#unserved.filter(({ writer }) => !this.#requests.has(writer)),
      ...Array.from(this.#requests.values(), (json) => JSON.parse(json) as Request),
    ]
    this.dropRequests()
    return requests.filter(({ version }) => version === this.#parts.rules.version)
  }

  async #commit(
    calls: readonly Call<Command, Outcome>[],
    requests: readonly Request[],
  ): Promise<void> {
    const { host, journal } = this.#parts
    const writer = this.#succession.next(calls.length, requests)
    let growthMax: number = GROWTH.adds
    let syncedLoadCount = -1
    for (;;) {
      const limit = growthMax
      const {
        result: plan,
        writes,
        lastLoad,
      } = await journal.view.evaluate((draft) =>
        this.#plan(draft, { calls, requests, growthMax: limit }),
      )
      if (plan.receipt !== undefined) return this.#settleFromReceipt(plan.receipt)
      if (writes.length > LARGE_ENTRY_WRITES) await host.endOfTurn()
      if (writes.length > 0) {
        try {
          return await this.#append(plan, { writes, writer }, calls)
        } catch (error) {
          if (codeOf(error) !== 'NO_SPACE' || growthMax < GROWTH.removes) throw error
          // One large result must not fail the other jobs of its batch.
          if (plan.growth < GROWTH.adds && calls.length > 1) return this.#halve(calls)
          growthMax = plan.growth - 1
          continue
        }
      }
      // No append confirms these outcomes, so the rows that they come from must be known as current.
      if (plan.outcomes.length === 0 || lastLoad <= syncedLoadCount)
        return this.#settle(plan.outcomes)
      syncedLoadCount = journal.view.loadCount
      await journal.sync()
      if (journal.head === plan.base) return this.#settle(plan.outcomes)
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
    if (receipt !== undefined) return { base, id, growth: 0, outcomes: [], unserved: [], receipt }
    const batch = new Batch(draft, { rules, nowMs, growthMax: work.growthMax })
    const unserved = batch.serve(
      work.requests.filter(({ sentMs }) => Math.abs(nowMs - sentMs) < REQUEST_TTL_SECONDS * 1000),
    )
    const outcomes = batch.run(commands)
    // The receipt also keeps a copy that is still on its way from taking effect.
    if (isInDoubt || draft.savepoint > 0) batch.acknowledge(this.#id, outcomes, id)
    return { base, id, growth: batch.growth, outcomes, unserved }
  }

  async #append(
    plan: Plan,
    { writes, writer }: { writes: readonly Write[]; writer: string },
    calls: readonly Call<Command, Outcome>[],
  ): Promise<void> {
    const { base, id, outcomes } = plan
    const encoded = encodeEntry(
      {
        format: FORMAT,
        position: base.position + 1,
        id,
        writer,
        hasInbox: true,
        previousId: base.id,
      },
      writes,
    )
    if (encoded.bytes > BATCH_BYTES_MAX && calls.length > 1) return this.#halve(calls)
    const isAppended = await this.#parts.space.admit(plan.growth, encoded, async () => {
      // A call that has timed out meanwhile was reported as not applied.
      if (!calls.every((call) => this.calls.has(call))) return false
      this.#attempts.set(id, plan)
      return this.#send(outcomes, () => this.#parts.journal.maybeAppend(base, encoded))
    })
    if (!isAppended && calls.length > 0) await this.#turns.lost(writes.length)
    this.#isContended = isAppended ? writer !== this.#id : !this.#turns.hasClaimed
    if (!isAppended) return
    this.#settle(outcomes)
    this.#unserved = plan.unserved
    if (2 * encoded.bytes < BATCH_BYTES_MAX) this.#double()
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
      this.#noteDuration(startMs)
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
    const { clock } = host
    const isBusy = clock.monotonicMs() - journal.appendedMs < this.handoverMs
    if (this.#isLastWriter || !isBusy || this.calls.size === 0) return false
    // A worker always acts just after the entry that adds its job, which alone is no contention.
    if (journal.lastGapMs >= this.handoverMs && !this.#turns.hasLost) return false
    const calls = this.calls.oldest(this.#commandsMax)
    const commands = numbered(calls)
    const json = JSON.stringify({
      writer: this.#id,
      version: rules.version,
      hasInbox: true,
      sentMs: clock.wallMs(),
      commands,
    } satisfies Request)
    if (json.length > REQUEST_LENGTH_MAX) return this.#maybeShorten(commands.length, json.length)
    try {
      const startMs = clock.monotonicMs()
      const hasRun = await this.#request(calls, json)
      if (hasRun) this.#noteDuration(startMs)
      if (hasRun && 2 * json.length < REQUEST_LENGTH_MAX) this.#double()
      return hasRun
    } catch (error) {
      if (codeOf(error) === 'NO_SPACE') return false
      throw error
    }
  }

  /** Sends the request to the last writer, and again if that changes. Returns true once it has run. */
  async #request(calls: readonly Call<Command, Outcome>[], json: string): Promise<boolean> {
    const commands = numbered(calls)
    const { host, journal } = this.#parts
    const { kv, layout, clock, call } = host
    let sentKey: string | undefined
    for (let round = 0, endMs = Infinity; ; round++) {
      const { head } = journal
      const key = (head.hasInbox ? `${layout.inboxes}${head.writer}/` : layout.requests) + this.#id
      const { result } = await journal.view.evaluate((draft) =>
        receiptFor(draft, this.#id, commands),
      )
      if (result !== undefined) {
        this.#settleFromReceipt(result)
        return true
      }
      if (head.writer === this.#id) break
      if (round > HANDOVER_RENEWALS && clock.monotonicMs() >= endMs) break
      if (key !== sentKey) {
        // A call that has timed out meanwhile may have been reported as not applied.
        if (!calls.every((each) => this.calls.has(each))) return false
        await this.#send(commands, async () => {
          await kv.put(key, json, { ttlSeconds: REQUEST_TTL_SECONDS, ...call })
          return true
        })
      }
      sentKey = key
      if (round <= HANDOVER_RENEWALS) endMs = clock.monotonicMs() + this.handoverMs
      await journal.changedFrom(head, endMs - clock.monotonicMs())
      if (head === journal.head) break
    }
    return false
  }

  #noteDuration(startMs: number): void {
    const nowMs = this.#parts.host.clock.monotonicMs()
    const waitMs = Math.min(HANDOVER.writes * (nowMs - startMs), HANDOVER.msMax)
    if (waitMs >= this.handoverMs) this.#slow = { waitMs, untilMs: nowMs + HANDOVER.memoryMs }
    this.#lastWaitMs = Math.max(waitMs, HANDOVER.msMin)
  }

  #double(): void {
    this.#commandsMax = Math.min(2 * this.#commandsMax, BATCH_COMMANDS_MAX)
  }

  #halve({ length }: readonly unknown[]): void {
    this.#commandsMax = Math.max(1, length >> 1)
  }

  #maybeShorten(count: number, length: number): boolean {
    this.#commandsMax = Math.max(1, Math.floor((count * REQUEST_LENGTH_MAX) / length))
    return count > 1
  }

  #settleFromReceipt({ outcomes }: Receipt): void {
    const known = typeof outcomes === 'string' ? this.#attempts.get(outcomes)?.outcomes : outcomes
    invariant(known !== undefined, 'a receipt names an attempt that was forgotten', { outcomes })
    this.#settle(known)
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
