// Writes the commands of one program to its machine's log, each at most once, and settles their
// promises. In format 2 one entry is in flight at a time, and the commands proposed meanwhile form
// the next. A command that may have been written rejects with OUTCOME_UNKNOWN, or with one of
// PASS_THROUGH_CODES.

import { Buffer } from 'node:buffer'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { CallOptions } from '../../client/channel.ts'
import type { Checkpoints } from './checkpoints.ts'
import { isTransient } from '../../client/failures.ts'
import type { Follower, MachineParts } from './follower.ts'
import { type EntryHeader, seal } from './layout.ts'
import { Alarm } from './pacing.ts'
import type { Append } from './storage.ts'

/** At most this many proposals of one program may wait for their results. */
const PROPOSALS_MAX = 10_000
const BATCH_LINES_MAX = 1000
const BATCH_LENGTH_MAX = 256 * 1024
/** An entry of format 1 holds one command, so up to this many are in flight at a time. */
const OLD_SENDERS_MAX = 256
const TIMEOUT_MS = 10_000
const PAUSE_MS = 20
/** When a machine ends with one of these, a command that was sent rejects with it too. */
const PASS_THROUGH_CODES = [
  'SHUTTING_DOWN',
  'INTERNAL',
  'MACHINE_DAMAGED',
  'MACHINE_DIVERGED',
] as const

export interface Proposal {
  readonly line: string
  readonly timeoutAtMs: number
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

interface ProposerOptions extends MachineParts {
  readonly follower: Follower
  readonly checkpoints: Checkpoints
  /** Without this, the program requests a checkpoint whenever one is due. */
  readonly seniority: { readonly isWriter: boolean; waitForTurn(): Promise<boolean> } | undefined
  /** Returns the time for a new entry. */
  readonly now: () => number
}

export class Proposer {
  readonly #options: ProposerOptions
  readonly #unsettled = new Set<Proposal>()
  /** These are certainly not in the log. The oldest is first. */
  #queue = new Set<Proposal>()
  /** These may be in the log, under the key of their entry. */
  readonly #sent = new Map<string, readonly Proposal[]>()
  readonly #expiry: Alarm
  #senderCount = 0
  #batchLengthMax = BATCH_LENGTH_MAX
  /** The error of the last attempt. It explains the timeout of a command that was never sent. */
  #lastError: unknown

  constructor(options: ProposerOptions) {
    this.#options = options
    this.#expiry = new Alarm(options.rpc.running, () => this.#expire())
    options.signal.addEventListener('abort', () => {
      const reason: unknown = options.signal.reason
      for (const { reject } of this.#queue) reject(reason)
      const error = PASS_THROUGH_CODES.some((code) => hasCode(reason, code))
        ? reason
        : inDoubt(reason)
      for (const { reject } of this.#unsettled) reject(error)
    })
  }

  /** An empty line only moves the machine's time. */
  propose(line: string, options: CallOptions): Promise<unknown> {
    if (line !== '' && this.#unsettled.size >= PROPOSALS_MAX) {
      throw new RaftbaseError('OVERLOADED', 'too many commands wait for their results')
    }
    const { proposal, promise } = this.#newProposal(line, options)
    this.#queue.add(proposal)
    if (proposal.timeoutAtMs < this.#expiry.atMs) this.#expiry.set(proposal.timeoutAtMs)
    if (this.#senderCount < this.#sendersMax) void this.#drain()
    return promise
  }

  /** Returns the proposals of an entry that has arrived, one per line, if it is this program's. */
  claim(key: string): readonly Proposal[] | undefined {
    const batch = this.#sent.get(key)
    this.#sent.delete(key)
    return batch
  }

  /** Waits a while for the snapshot that is being written, or else makes one. Needs format 2. */
  async checkpoint(): Promise<void> {
    const { checkpoints, follower, seniority } = this.#options
    const { storedIndex, saving, awaitedMs } = checkpoints
    const isStored = (): boolean => checkpoints.storedIndex > storedIndex
    if (awaitedMs > 0) {
      await follower.waiters.until(isStored, Math.min(awaitedMs, TIMEOUT_MS))
      return
    }
    if (seniority !== undefined && !(await seniority.waitForTurn())) return
    const { proposal, promise } = this.#newProposal('', {})
    const send = async (): Promise<void> => {
      // A proposal that comes back unsent leaves the checkpoint to the next call.
      for (const { resolve } of await this.#send([proposal], true)) resolve(undefined)
    }
    await Promise.all([promise, send()])
    await follower.catchUp({})
    if (checkpoints.saving !== saving) await checkpoints.saving
  }

  /** Lets an empty machine begin in format 2, unless its cluster waits to be finalized. */
  async chooseFormat(): Promise<void> {
    const { follower, storage, checkpoints } = this.#options
    if (follower.storedLog.format === undefined && (await storage.maybeTrimHistory())) {
      await checkpoints.withFreeSpace(() => storage.beginFormat2('ifEmpty'))
      await follower.catchUp({})
    }
  }

  get #sendersMax(): number {
    return this.#options.follower.storedLog.format === 1 ? OLD_SENDERS_MAX : 1
  }

  #newProposal(line: string, { signal, timeoutMs = TIMEOUT_MS }: CallOptions) {
    this.#options.signal.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const onAbort = (): void => proposal.reject(signal?.reason)
    const settling = (settle: (value: unknown) => void) => (value: unknown) => {
      signal?.removeEventListener('abort', onAbort)
      this.#queue.delete(proposal)
      this.#unsettled.delete(proposal)
      if (this.#unsettled.size === 0) this.#expiry.clear()
      settle(value)
    }
    const timeoutAtMs = this.#options.rpc.running.clock.monotonicMs() + timeoutMs
    const proposal: Proposal = {
      line,
      timeoutAtMs,
      resolve: settling(resolve),
      reject: settling(reject),
    }
    signal?.throwIfAborted()
    signal?.addEventListener('abort', onAbort)
    this.#unsettled.add(proposal)
    return { proposal, promise }
  }

  async #drain(): Promise<void> {
    const { rpc, signal } = this.#options
    this.#senderCount++
    while (this.#queue.size > 0 && this.#senderCount <= this.#sendersMax) {
      try {
        await this.#prepare()
        const unsent = await this.#send(this.#takeBatch(), false)
        if (unsent.length === 0) continue
        this.#queue = new Set([...this.#waitingOf(unsent), ...this.#queue])
        this.#expire()
      } catch (error) {
        if (!hasCode(error, 'OUTCOME_UNKNOWN')) this.#lastError = error
        if (this.#mayRetry(error)) await rpc.pause(PAUSE_MS, signal)
        else for (const { reject } of this.#queue) reject(error)
      }
    }
    this.#senderCount--
  }

  /** Frees old data, chooses the format of a new machine, and waits for a snapshot that is overdue. */
  async #prepare(): Promise<void> {
    const { follower, checkpoints } = this.#options
    if (!checkpoints.hasCleanedUp) await checkpoints.cleanUp()
    if (follower.storedLog.format === undefined) await this.chooseFormat()
    while (checkpoints.isOverdue && this.#queue.size > 0) await this.checkpoint()
  }

  #takeBatch(): Proposal[] {
    const linesMax = this.#options.follower.storedLog.counter === undefined ? 1 : BATCH_LINES_MAX
    const batch: Proposal[] = []
    let length = 0
    for (const proposal of this.#queue) {
      length += proposal.line.length + 1
      if (batch.length === linesMax || (batch.length > 0 && length > this.#batchLengthMax)) break
      batch.push(proposal)
      this.#queue.delete(proposal)
    }
    return batch
  }

  /** Returns the proposals that were certainly not written and are worth another entry. */
  async #send(batch: readonly Proposal[], isCheckpoint: boolean): Promise<readonly Proposal[]> {
    if (batch.length === 0) return []
    const append = this.#encode(batch, isCheckpoint)
    this.#sent.set(append.key, batch)
    try {
      const revision = await this.#write(append, batch)
      if (revision !== undefined) {
        this.#lastError = undefined
        void this.#awaitResults(append.key, revision)
        return []
      }
    } catch (error) {
      if (hasCode(error, 'REQUEST_TOO_LARGE') && batch.length > 1) {
        this.#batchLengthMax = Math.min(this.#batchLengthMax, append.value.length) >> 1
      } else for (const { reject } of this.#sent.get(append.key) ?? []) reject(error)
    }
    return this.claim(append.key) ?? []
  }

  #encode(batch: readonly Proposal[], isCheckpoint: boolean): Append {
    const { follower, storage, rpc, checkpoints, seniority, now } = this.#options
    const { counter, headRevision } = follower.storedLog
    const key = storage.layout.keyOf(counter === undefined ? 'oldEntry' : 'entry') + rpc.newId()
    const lines = batch.map(({ line }) => line).join('\n')
    if (counter === undefined) return { key, value: Buffer.from(lines), counter, headRevision }
    const isDue = checkpoints.isDue && (seniority?.isWriter ?? true)
    const checkpointAfter = isCheckpoint || isDue ? checkpoints.lastIndex : undefined
    const header: EntryHeader = { now: now(), checkpointAfter }
    return { key, value: seal(key, `${JSON.stringify(header)}\n${lines}`), counter, headRevision }
  }

  /**
   * Returns the revision of the entry. Returns undefined if the entry has already arrived here,
   * will never be written, or has no caller waiting for it.
   */
  async #write(append: Append, batch: readonly Proposal[]): Promise<number | undefined> {
    const { storage, follower, checkpoints, rpc, signal } = this.#options
    const { restoreCount } = follower
    let { headRevision } = append
    let isInDoubt = false
    for (let waiting = batch; waiting.length > 0; waiting = this.#waitingOf(batch)) {
      const startMs = rpc.running.clock.monotonicMs()
      const untilMs = Math.min(startMs + TIMEOUT_MS, ...waiting.map((one) => one.timeoutAtMs))
      // A refusal would reorder the concurrent entries of format 1, so only retries are guarded.
      const isGuarded = isInDoubt || append.counter !== undefined
      const attempt: Append = { ...append, headRevision: isGuarded ? headRevision : undefined }
      try {
        const appended = await checkpoints.withFreeSpace(() =>
          storage.append(attempt, untilMs - rpc.running.clock.monotonicMs()),
        )
        if (appended.type === 'written') return appended.revision
        if (appended.type === 'newHead' && !isInDoubt) {
          headRevision = appended.revision
          continue
        }
        // No earlier attempt can succeed any more, and the watch shows whether one has.
        await follower.catchUp({})
        if (!isInDoubt || follower.restoreCount === restoreCount) return undefined
        for (const { reject } of batch) reject(skipped('may have been'))
      } catch (cause) {
        isInDoubt ||= hasCode(cause, 'OUTCOME_UNKNOWN')
        const error = isInDoubt ? inDoubt(cause) : cause
        if (!this.#mayRetry(cause)) throw error
        if (!isInDoubt) {
          this.#lastError = cause
          // The RPC client has tried until the first timeout. A new entry leaves out those commands.
          for (const one of waiting) if (one.timeoutAtMs <= untilMs + PAUSE_MS) one.reject(error)
          return undefined
        }
        await rpc.pause(PAUSE_MS, signal)
        const nowMs = rpc.running.clock.monotonicMs()
        for (const one of waiting) if (one.timeoutAtMs <= nowMs) one.reject(error)
      }
    }
    return undefined
  }

  async #awaitResults(key: string, revision: number): Promise<void> {
    const { follower, rpc } = this.#options
    const batch = this.#sent.get(key)
    if (batch === undefined) return
    try {
      const timeoutAtMs = Math.max(...batch.map((one) => one.timeoutAtMs))
      await follower.arrival(revision, timeoutAtMs - rpc.running.clock.monotonicMs())
      if (this.#sent.has(key)) throw skipped('has been')
    } catch (error) {
      for (const { reject } of this.claim(key) ?? []) reject(error)
    }
  }

  #expire(): void {
    const nowMs = this.#options.rpc.running.clock.monotonicMs()
    let nextMs = Infinity
    for (const { timeoutAtMs, reject } of this.#queue) {
      if (timeoutAtMs > nowMs) nextMs = Math.min(nextMs, timeoutAtMs)
      else
        reject(
          this.#lastError ??
            this.#options.rpc.timeoutError('the command could not be sent in time'),
        )
    }
    this.#expiry.set(nextMs)
  }

  #waitingOf(batch: readonly Proposal[]): readonly Proposal[] {
    return batch.filter((proposal) => this.#unsettled.has(proposal))
  }

  #mayRetry(error: unknown): boolean {
    return isTransient(error) && !this.#options.rpc.isClosed && !this.#options.signal.aborted
  }
}

function inDoubt(cause: unknown): unknown {
  if (hasCode(cause, 'OUTCOME_UNKNOWN') || !(cause instanceof Error)) return cause
  return new RaftbaseError('OUTCOME_UNKNOWN', cause.message, { cause })
}

/** The error for a program that fell so far behind that it resumed from another's snapshot. */
function skipped(certainty: 'has been' | 'may have been'): RaftbaseError {
  const message = `the command ${certainty} applied, and its result is known to other programs only`
  return new RaftbaseError('OUTCOME_UNKNOWN', message)
}
