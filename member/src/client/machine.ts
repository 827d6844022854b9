// A state machine of the application's own: commands that every program applies in one order, each once. What a command does is
// decided by every program for itself, so `apply` depends on nothing but the state and the command.

import { RaftbaseError } from '../../../lib/errors.ts'
import { type Caller, closedError } from './caller.ts'
import { changesOf } from './changes.ts'
import type { CallOptions } from './channel.ts'
import { jsonText, type Json } from './entry.ts'
import type { Keys } from './keys.ts'
import { checkDefinition, isPromise, type MachineDefinition } from './machine-definition.ts'
import { type MachineEntry, MachineLog, type PlacedEntry } from './machine-log.ts'
import { CALL_KINDS, checkArgument, checkOptions, FUNCTION } from './options.ts'

interface Proposal<Result> {
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

interface Reader {
  readonly revision: number
  readonly wake: () => void
}

/** Proposals of one program that wait for their results. */
const PROPOSALS_MAX = 10_000
/** Entries after which whoever proposed the last of them leaves a snapshot. */
const SNAPSHOT_EVERY = 1000
/** For what has been committed to arrive here. */
const ARRIVAL_MS = 10_000

export class Machine<State, Command, Result> {
  readonly #definition: MachineDefinition<State, Command, Result>
  readonly #caller: Caller
  readonly #keys: Keys
  readonly #log: MachineLog
  readonly #aborter = new AbortController()
  /** By the id of their entry. */
  readonly #proposals = new Map<string, Proposal<Result>>()
  #readers: Reader[] = []
  readonly #ended = Promise.withResolvers<void>()
  #state: State
  #version = 1
  /** Place of the last entry that was applied. */
  #applied = 0
  #count = 0
  #snapshotEvery = SNAPSHOT_EVERY
  #failure: { readonly error: unknown } | undefined

  /** @internal Resolves once everything that had been committed before has been applied. */
  static async open<State, Command, Result>(
    caller: Caller,
    keys: Keys,
    definition: MachineDefinition<State, Command, Result>,
    snapshotEvery = SNAPSHOT_EVERY,
  ): Promise<Machine<State, Command, Result>> {
    checkDefinition(definition)
    const machine = new Machine(caller, keys, definition)
    machine.#snapshotEvery = snapshotEvery
    const since = await machine.#load()
    if (machine.#failure !== undefined) throw machine.#failure.error
    void machine.#follow(since)
    return machine
  }

  private constructor(
    caller: Caller,
    keys: Keys,
    definition: MachineDefinition<State, Command, Result>,
  ) {
    this.#definition = definition
    this.#caller = caller
    this.#keys = keys
    this.#log = new MachineLog(caller, keys, definition.name)
    this.#state = definition.initial()
    // `propose` and `read` tell as well.
    this.closed.catch(() => undefined)
  }

  /** Resolves after `close`; rejects when this program can follow no longer. */
  get closed(): Promise<void> {
    return this.#ended.promise
  }

  /** Of the rules in force. */
  get version(): number {
    return this.#version
  }

  /** Every program applies the command, once; resolves with what it gives here. */
  async propose(command: Command, options: CallOptions = {}): Promise<Result> {
    checkOptions('propose', options, CALL_KINDS)
    if (command !== undefined) jsonText(command, 'command')
    return this.#propose({ command }, options)
  }

  /** The state has every command whose result anybody was told. `look` must not change it, nor keep it. */
  async read<T>(look: (state: State) => T, options: CallOptions = {}): Promise<T> {
    checkArgument('read', 'look', look, FUNCTION)
    checkOptions('read', options, CALL_KINDS)
    this.#mustFollow()
    const revision = await this.#log.lastRevision(options)
    await this.#arrival(revision)
    return look(this.#state)
  }

  /** Puts the newest rules that this program knows in force. */
  async activate(options: CallOptions = {}): Promise<void> {
    const { version } = this.#definition
    if (version > this.#version) await this.#propose({ version }, options)
  }

  close(): void {
    this.#end(undefined)
  }

  [Symbol.dispose](): void {
    this.close()
  }

  async #propose(entry: MachineEntry, options: CallOptions): Promise<Result> {
    this.#mustFollow()
    if (this.#proposals.size >= PROPOSALS_MAX) {
      throw new RaftbaseError('OVERLOADED', 'too many commands wait for their results')
    }
    const id = this.#caller.newId()
    const { promise, ...proposal } = Promise.withResolvers<Result>()
    // Heard of below, unless the entry could not be written.
    promise.catch(() => undefined)
    this.#proposals.set(id, proposal)
    try {
      const revision = await this.#log.append(id, entry, options)
      await this.#arrival(revision)
      if (this.#proposals.has(id)) throw resultLost()
      return await promise
    } finally {
      this.#proposals.delete(id)
    }
  }

  #mustFollow(): void {
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Resolves once what is at `revision` has been applied here. */
  async #arrival(revision: number): Promise<void> {
    this.#mustFollow()
    if (this.#applied >= revision) return
    const late = new AbortController()
    const arrived = new Promise<void>((resolve) => {
      this.#readers.push({ revision, wake: resolve })
    })
    await Promise.race([arrived, this.#caller.pause(ARRIVAL_MS, late.signal)])
    late.abort()
    this.#mustFollow()
    if (this.#applied < revision) {
      throw new RaftbaseError('OUTCOME_UNKNOWN', 'what was committed has not arrived here in time')
    }
  }

  /** Begins, or catches up with what can no longer be followed; returns the revision up to which the state is complete. */
  async #load(): Promise<number> {
    const { snapshot, entries, revision } = await this.#log.load()
    if (snapshot !== undefined && snapshot.revision > this.#applied) {
      if (!this.#knows(snapshot.version)) return revision
      const definition = this.#definition
      this.#state =
        definition.restore === undefined
          ? (snapshot.state as State)
          : definition.restore(snapshot.state)
      this.#version = snapshot.version
      this.#arrived(snapshot.revision)
    }
    for (const entry of entries) this.#apply(entry)
    return revision
  }

  async #follow(from: number): Promise<void> {
    const { signal } = this.#aborter
    for (let since = from; this.#failure === undefined; ) {
      try {
        const options = { prefix: this.#log.prefix, since, signal }
        for await (const change of changesOf(this.#caller, this.#keys, options)) {
          if (change.type === 'put') this.#apply(this.#log.placed(change.entry.raw))
        }
      } catch (error) {
        const isBehind = error instanceof RaftbaseError && error.code === 'REVISION_COMPACTED'
        if (isBehind) since = await this.#reload()
        else this.#end({ error })
      }
    }
  }

  async #reload(): Promise<number> {
    try {
      return await this.#load()
    } catch (error) {
      this.#end({ error })
      return 0
    }
  }

  #apply({ id, revision, entry }: PlacedEntry): void {
    if (revision <= this.#applied || this.#failure !== undefined) return
    const { command, version } = entry
    if (version !== undefined && !this.#knows(version)) return
    const proposal = this.#proposals.get(id)
    if (version !== undefined) this.#version = Math.max(this.#version, version)
    else if (!this.#run(command as Command, proposal)) return
    if (version !== undefined) proposal?.resolve(undefined as Result)
    this.#proposals.delete(id)
    this.#arrived(revision)
    if (++this.#count % this.#snapshotEvery === 0 && proposal !== undefined) void this.#save()
  }

  /** The state has everything up to here. */
  #arrived(revision: number): void {
    this.#applied = revision
    const ready = this.#readers.filter((reader) => reader.revision <= revision)
    if (ready.length === 0) return
    this.#readers = this.#readers.filter((reader) => reader.revision > revision)
    for (const { wake } of ready) wake()
  }

  /** Returns whether the state can be trusted after it. */
  #run(command: Command, proposal: Proposal<Result> | undefined): boolean {
    try {
      const result = this.#definition.apply(this.#state, command, this.#version)
      if (isPromise(result)) {
        // It goes on by itself, and what it still does must not end the program.
        result.then(undefined, () => undefined)
        this.#end({ error: lateResult(this.#definition.name) })
        return false
      }
      proposal?.resolve(result)
    } catch (error) {
      // The same everywhere: it is what the command gives.
      proposal?.reject(error)
    }
    return true
  }

  /** Whoever does not know the rules in force would come to another state than the others. */
  #knows(version: number): boolean {
    const { name, version: known } = this.#definition
    if (version <= known) return true
    const error = new RaftbaseError(
      'LEVEL_UNSUPPORTED',
      `the machine ${name} follows version ${version} of its rules, and this program knows ${known}`,
      { details: { machine: name, version, known } },
    )
    this.#end({ error })
    return false
  }

  async #save(): Promise<void> {
    // Before anything waits: the state goes on.
    const copy = this.#copyOfState()
    if (copy === undefined) return
    try {
      await this.#log.save({ revision: this.#applied, version: this.#version, ...copy })
    } catch {
      // Another program was quicker, or the next snapshot replaces it.
    }
  }

  /** A state that cannot be kept ends the machine, whose log would grow for ever, and not the program. */
  #copyOfState(): { readonly state: Json } | undefined {
    const definition = this.#definition
    try {
      const state =
        definition.snapshot === undefined ? (this.#state as Json) : definition.snapshot(this.#state)
      return { state: structuredClone(state) }
    } catch (cause) {
      this.#end({ error: noSnapshot(definition.name, cause) })
      return undefined
    }
  }

  #end(failure: { readonly error: unknown } | undefined): void {
    if (this.#failure !== undefined) return
    this.#failure = failure ?? { error: closedError() }
    this.#aborter.abort()
    const { error } = this.#failure
    for (const { reject } of this.#proposals.values()) reject(error)
    for (const { wake } of this.#readers.splice(0)) wake()
    if (failure === undefined) this.#ended.resolve()
    else this.#ended.reject(error)
  }
}

/** This program was so far behind that it went on from a snapshot of another, which has the command in it. */
function resultLost(): RaftbaseError {
  const message = 'the command has been applied, and its result is known to other programs only'
  return new RaftbaseError('OUTCOME_UNKNOWN', message)
}

function noSnapshot(machine: string, cause: unknown): RaftbaseError {
  const message =
    'the state cannot be copied for a snapshot: let snapshot return JSON, and throw nothing'
  return new RaftbaseError('INTERNAL', message, { details: { field: 'snapshot', machine }, cause })
}

/** The command stands in the log, and every program applies it once its `apply` can. */
function lateResult(machine: string): RaftbaseError {
  const message =
    'apply has returned a promise, and what comes later has no place in the order of commands: let it return its result'
  return new RaftbaseError('INTERNAL', message, { details: { field: 'apply', machine } })
}
