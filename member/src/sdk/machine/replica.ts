// One program's copy of a state machine, with its time, random source and timers. It does no I/O
// and is a function of the entries alone, so how they are applied is part of the storage format.
// Long work is a generator that pauses at each `yield`. Any error that a method throws ends the
// machine.

import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { type Prng, SeededPrng } from '../../../../lib/prng.ts'
import type { Json } from '../entry.ts'
import { jsonText } from '../json-value.ts'
import { isPromise, type MachineContext, type MachineDefinition } from './definition.ts'
import { checkArgument, type Validator, NAME } from '../options.ts'
import { copyValue, encodeState, findNonJson } from './state-codec/state-codec.ts'
import { decodePart } from './encoded-state.ts'
import { detach } from './isolation.ts'
import { type Head, type Item, Layout, type LogEntry, type OldHead } from './layout.ts'
import { type Timer, TimerQueue } from './timer-queue.ts'

/** More timers than this wait for the next entry. */
const FIRED_PER_ENTRY_MAX = 1000
const DELAY: Validator = { accepted: 'a finite number of milliseconds', isValid: Number.isFinite }

/** The result of one line of an entry, or of one timer. `value` may still be part of the state. */
export interface Outcome {
  /** It is undefined for a line that holds no command. */
  readonly line: string | undefined
  readonly timer: string | undefined
  readonly hasThrown: boolean
  readonly value: unknown
}

const NO_COMMAND: Outcome = {
  line: undefined,
  timer: undefined,
  hasThrown: false,
  value: undefined,
}

/** A snapshot is the encoded state, followed by the encoding of this. */
interface Extras {
  readonly version: number
  readonly now: number
  readonly commandCount: number
  readonly timerCount: number
  readonly timers: readonly Timer[]
}

export function commandLine(command: unknown): string {
  return command === undefined ? '{}' : `{"command":${jsonText(command, 'command')}}`
}

export class Replica<State, Command, Result> {
  readonly #definition: MachineDefinition<State, Command, Result>
  readonly #context = this.#newContext()
  #timers = new TimerQueue()
  #timerCount = 0
  /** It is set only while `apply` runs. */
  #applying: LogEntry | undefined
  #prng: Prng | undefined
  state: State
  version = 1
  now = 0
  /** These two count from the beginning of format 2. */
  index = 0
  commandCount = 0

  constructor(definition: MachineDefinition<State, Command, Result>) {
    this.#definition = definition
    // `initial` may return an object that the program, or another machine, holds too.
    const initial = definition.initial()
    this.state = definition.snapshot === undefined ? copyValue(initial, 'state') : detach(initial)
  }

  get timers(): readonly Timer[] {
    return this.#timers.heap
  }

  get nextTimerMs(): number {
    return this.#timers.first?.dueMs ?? Infinity
  }

  /** Reports the outcome of each timer that is due, and then of every line. */
  *apply(entry: LogEntry, report: (outcome: Outcome) => void): Generator<void, void> {
    this.#prng = undefined
    if (entry.header !== undefined) {
      this.index++
      this.now = Math.max(this.now, entry.header.now)
    }
    const orderMax = this.#timerCount
    for (let fired = 0; fired < FIRED_PER_ENTRY_MAX; fired++) {
      const timer = this.#timers.first
      if (timer === undefined || timer.dueMs > this.now || timer.order > orderMax) break
      this.#timers.delete(timer.name)
      report(this.#run(entry, timer.line, timer.name))
      yield
    }
    for (const line of entry.lines) {
      report(line === '' ? NO_COMMAND : this.#run(entry, line, undefined))
      yield
    }
  }

  /** Encodes everything, and adds the bytes to `blocks`. */
  *encode(blocks: Uint8Array[]): Generator<void, Pick<Head, 'digest' | 'bytes' | 'stateBytes'>> {
    const { version, now, commandCount } = this
    const extras: Extras = {
      version,
      now,
      commandCount,
      timerCount: this.#timerCount,
      timers: this.#timers.heap,
    }
    const hash = createHash('sha256')
    const ends: number[] = []
    let bytes = 0
    try {
      for (const part of [this.#storedState(), extras]) {
        for (const block of encodeState(part, 'state')) {
          hash.update(block)
          bytes += block.length
          blocks.push(block)
          yield
        }
        ends.push(bytes)
      }
    } catch (cause) {
      throw this.#cannotSnapshot(cause)
    }
    return { digest: hash.digest('hex'), bytes, stateBytes: ends[0]! }
  }

  *restore(head: Head, pieces: readonly Uint8Array[]): Generator<void, void> {
    const hash = createHash('sha256')
    for (const piece of pieces) {
      hash.update(piece)
      yield
    }
    if (hash.digest('hex') !== head.digest) throw this.#snapshotChanged()
    const extras = (yield* decodePart({ ...head, pieces }, 'extras')) as Extras
    this.#mustKnow(extras.version)
    const timers = new TimerQueue()
    for (const timer of extras.timers) {
      timers.set(timer)
      yield
    }
    this.#restoreState(yield* decodePart({ ...head, pieces }, 'state'))
    this.#timers = timers
    this.#timerCount = extras.timerCount
    this.version = extras.version
    this.now = extras.now
    this.commandCount = extras.commandCount
    this.index = head.index
  }

  /** Returns the state for a snapshot of format 1. */
  encodeOld(): string {
    try {
      const state = this.#storedState()
      const { snapshot, restore } = this.#definition
      // A program that converts in both directions has written `restore` for what JSON returns.
      if (snapshot !== undefined && restore !== undefined) return jsonText(state, 'state')
      const details = findNonJson(state, 'state')
      if (details === undefined) return jsonText(state, 'state')
      const message = `${details.path} is ${details.found}, which format 1 cannot keep: call upgrade() on the machine`
      throw new RaftbaseError('INVALID_ARGUMENT', message, { details })
    } catch (cause) {
      throw this.#cannotSnapshot(cause)
    }
  }

  restoreOld({ version }: OldHead, pieces: readonly Uint8Array[]): void {
    this.#mustKnow(version)
    let stored: unknown
    try {
      stored = JSON.parse(Buffer.concat(pieces).toString())
    } catch {
      // The parser's message would quote the state.
      throw this.#snapshotChanged()
    }
    this.#restoreState(stored)
    this.version = version
  }

  #run(entry: LogEntry, line: string, timer: string | undefined): Outcome {
    const { command, version } = JSON.parse(line) as Item
    if (version !== undefined) {
      this.#mustKnow(version)
      this.version = Math.max(this.version, version)
      return NO_COMMAND
    }
    if (entry.header !== undefined) this.commandCount++
    let value: unknown
    this.#applying = entry
    try {
      value = this.#definition.apply(this.state, command as Command, this.version, this.#context)
    } catch (error) {
      return { line, timer, hasThrown: true, value: error }
    } finally {
      this.#applying = undefined
    }
    if (!isPromise(value)) return { line, timer, hasThrown: false, value }
    // The promise goes on by itself, and its rejection must not end the program.
    value.then(undefined, () => undefined)
    const message =
      'apply returned a promise: make it synchronous, because commands are applied in a fixed order'
    throw new RaftbaseError('INTERNAL', message, {
      details: { field: 'apply', machine: this.#definition.name },
    })
  }

  #newContext(): MachineContext<Command> {
    const now = (): number => {
      this.#mustBeApplying()
      return this.now
    }
    return Object.freeze({
      get now() {
        return now()
      },
      random: () => {
        const { key } = this.#mustBeApplying()
        this.#prng ??= new SeededPrng(createHash('sha256').update(key).digest().readUIntBE(0, 6))
        return (this.#prng.next(2 ** 21) * 2 ** 32 + this.#prng.next(2 ** 32)) / 2 ** 53
      },
      setTimer: (name: string, delayMs: number, command: Command) => {
        checkArgument('setTimer', 'name', name, NAME)
        checkArgument('setTimer', 'delayMs', delayMs, DELAY)
        const dueMs = now() + Math.max(0, Math.ceil(delayMs))
        this.#timers.set({ name, dueMs, line: commandLine(command), order: ++this.#timerCount })
      },
      clearTimer: (name: string) => {
        this.#mustBeApplying()
        checkArgument('clearTimer', 'name', name, NAME)
        this.#timers.delete(name)
      },
    })
  }

  #mustBeApplying(): LogEntry {
    if (this.#applying?.header !== undefined) return this.#applying
    const details = { field: 'context', machine: this.#definition.name }
    if (this.#applying === undefined) {
      const message = 'context was used after apply had returned: propose a command instead'
      throw new RaftbaseError('INVALID_ARGUMENT', message, { details })
    }
    const message = 'time, random numbers and timers need format 2: call upgrade() on the machine'
    throw new RaftbaseError('LEVEL_UNSUPPORTED', message, { details })
  }

  /** A program that does not know the active rules would reach a different state. */
  #mustKnow(version: number): void {
    const { name, version: known } = this.#definition
    if (version <= known) return
    throw new RaftbaseError(
      'LEVEL_UNSUPPORTED',
      `the machine ${name} follows version ${version} of its rules, and this program knows ${known}`,
      { details: { machine: name, version, known } },
    )
  }

  #storedState(): unknown {
    const definition = this.#definition
    return definition.snapshot === undefined ? this.state : definition.snapshot(this.state)
  }

  #restoreState(stored: unknown): void {
    const definition = this.#definition
    this.state =
      definition.restore === undefined ? (stored as State) : definition.restore(stored as Json)
  }

  #snapshotChanged(): RaftbaseError {
    return new Layout(this.#definition.name).damaged('a piece of the snapshot was overwritten')
  }

  /** The code is INTERNAL because commands that are under way may have been applied. */
  #cannotSnapshot(cause: unknown): RaftbaseError {
    const known = cause instanceof RaftbaseError ? cause : undefined
    const reason = known?.message ?? 'snapshot must return JSON and must not throw'
    const details = { ...known?.details, field: 'snapshot', machine: this.#definition.name }
    return new RaftbaseError('INTERNAL', `the state cannot be copied for a snapshot: ${reason}`, {
      details,
      cause,
    })
  }
}
