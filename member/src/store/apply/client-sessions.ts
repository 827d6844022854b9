// Remembers which batches of each client have been applied, and their results, so that a copy of a
// batch changes nothing (Ongaro's thesis, §6.3). This is replicated state: all members must forget
// alike, so other limits need a new feature level.

import type { ClientSessionsState, KeptBatch } from '../../wire/state.gen.ts'
import type { BatchBody } from './operations.ts'
import type { ApplyOutcome, BatchOutcome } from './outcome.ts'
import { encodeResults } from './responses.ts'

export const SESSION_LIMITS = {
  sessions: 16_384,
  sessionIdleMs: 24 * 60 * 60 * 1000,
  resultsIdleMs: 10 * 60 * 1000,
  /** Results also last this long on the steady clock, because a new leader's time may be ahead. */
  resultsSteadyMs: 60 * 1000,
  sessionBytes: 4 * 1024 * 1024,
  totalBytes: 16 * 1024 * 1024,
  /** A step of the cluster time counts as at most this long, so that it cannot end a session. */
  stepMs: 60 * 60 * 1000,
} as const

/** Results with records leave this much of a session's bytes to those without. */
const RESERVED_BYTES = 512 * 1024
const BATCH_OVERHEAD_BYTES = 256
/** The steady clock counts a step as at most this long, and idle times leave out two such steps. */
const STEADY_STEP_MS = 1000

interface Session {
  readonly client: string
  /** The index of the entry that opened it, so that a late copy of that entry cannot revive it. */
  readonly session: number
  /** Invariant: each applied batch is below this number or in `batches`. */
  floor: number
  /** These are the readings of both clocks at its last use. */
  usedMs: number
  steadyMs: number
  readonly batches: Map<number, KeptBatch>
  bytes: number
}

interface BatchEntry {
  readonly index: number
  readonly timeMs: number
  /** This is undefined while authentication is off. */
  readonly user: string | undefined
}

export class ClientSessions {
  /** The sessions by client. The least recently used comes first. */
  readonly #sessions = new Map<string, Session>()
  /** The sessions that have results, in the same order. */
  readonly #holders = new Set<Session>()
  #bytes = 0
  /** This clock follows the cluster time, but never runs backwards. */
  #clockMs: number
  #timeMs: number
  /** Clients rely on idle times, which this slower clock keeps from being overstated. */
  #steadyMs: number
  /** No forgotten session was used after this reading of the steady clock. */
  #forgottenMs: number

  constructor(state?: ClientSessionsState) {
    this.#clockMs = state?.clockMs ?? 0
    this.#steadyMs = state?.steadyMs ?? SESSION_LIMITS.sessionIdleMs
    this.#timeMs = state?.timeMs ?? 0
    this.#forgottenMs = state?.forgottenMs ?? 0
    for (const { batches, ...fields } of state?.sessions ?? []) {
      const session = { ...fields, batches: new Map(), bytes: 0 }
      this.#sessions.set(session.client, session)
      for (const batch of batches) this.#keep(session, batch)
    }
  }

  /** Returns a copy that later entries leave unchanged, or undefined before the first session. */
  capture(): ClientSessionsState | undefined {
    if (this.#sessions.size === 0 && this.#forgottenMs === 0) return undefined
    const sessions = Array.from(
      this.#sessions.values(),
      ({ client, session, floor, usedMs, steadyMs, batches }) => ({
        client,
        session,
        floor,
        usedMs,
        steadyMs,
        batches: [...batches.values()],
      }),
    )
    return {
      clockMs: this.#clockMs,
      steadyMs: this.#steadyMs,
      timeMs: this.#timeMs,
      forgottenMs: this.#forgottenMs,
      sessions,
    }
  }

  /** Returns true if the writes of this batch are to be applied. */
  isNew(batch: BatchBody): boolean {
    const session = this.#sessionOf(batch)
    if (session === undefined || batch.sequence < session.floor) return false
    return !session.batches.has(batch.sequence)
  }

  /** Completes the entry of a batch. Only a new batch has `outcomes`, by the position of its writes. */
  settle(batch: BatchBody, entry: BatchEntry, outcomes: BatchOutcome['outcomes']): ApplyOutcome {
    if (batch.writes.length === 0) return this.#open(batch.client, entry)
    const session = this.#sessionOf(batch)
    if (session === undefined) return { type: 'sessionForgotten', idleMs: this.#idleMs }
    this.#use(session, entry.timeMs)
    this.#raiseFloor(session, batch.oldestAwaited)
    const { sequence, writes } = batch
    if (outcomes === undefined) {
      const kept = session.batches.get(sequence)
      const mayRead = entry.user === undefined || entry.user === kept?.user
      return { type: 'batch', results: mayRead ? kept?.results : undefined, outcomes }
    }
    const { sessionBytes, totalBytes } = SESSION_LIMITS
    const results = encodeResults(writes, outcomes, sessionBytes - RESERVED_BYTES - session.bytes)
    this.#keep(session, { sequence, user: entry.user ?? '', results })
    if (session.bytes > sessionBytes) this.#dropResults(session)
    while (this.#bytes > totalBytes) this.#dropResults(this.#holders.values().next().value!)
    return { type: 'batch', results, outcomes }
  }

  /** Forgets what has been idle for too long at the time of the entry that was just applied. */
  expire(timeMs: number): void {
    if (this.#sessions.size === 0) return
    this.#advance(timeMs)
    for (const session of this.#holders) {
      if (this.#clockMs - session.usedMs < SESSION_LIMITS.resultsIdleMs) break
      if (this.#steadyMs - session.steadyMs < SESSION_LIMITS.resultsSteadyMs) break
      this.#dropResults(session)
    }
    for (const session of this.#sessions.values()) {
      if (this.#clockMs - session.usedMs < SESSION_LIMITS.sessionIdleMs) break
      this.#forget(session)
    }
  }

  get #idleMs(): number {
    return Math.max(0, this.#steadyMs - this.#forgottenMs - 2 * STEADY_STEP_MS)
  }

  #sessionOf(batch: BatchBody): Session | undefined {
    const found = this.#sessions.get(batch.client)
    return found?.session === batch.session ? found : undefined
  }

  #open(client: string, { index, timeMs }: BatchEntry): ApplyOutcome {
    const sessions = this.#sessions
    const opened = sessions.get(client) ?? {
      client,
      session: index,
      floor: 0,
      usedMs: 0,
      steadyMs: 0,
      batches: new Map(),
      bytes: 0,
    }
    this.#use(opened, timeMs)
    if (sessions.size > SESSION_LIMITS.sessions) this.#forget(sessions.values().next().value!)
    return { type: 'sessionOpened', session: opened.session }
  }

  #advance(timeMs: number): void {
    const stepMs = Math.max(0, timeMs - this.#timeMs)
    this.#clockMs += Math.min(stepMs, SESSION_LIMITS.stepMs)
    this.#steadyMs += Math.min(stepMs, STEADY_STEP_MS)
    this.#timeMs = timeMs
  }

  #use(session: Session, timeMs: number): void {
    this.#advance(timeMs)
    session.usedMs = this.#clockMs
    session.steadyMs = this.#steadyMs
    this.#sessions.delete(session.client)
    this.#sessions.set(session.client, session)
    if (this.#holders.delete(session)) this.#holders.add(session)
  }

  /** The results are copied, because a view would keep its whole buffer alive. */
  #keep(session: Session, { sequence, user, results }: KeptBatch): void {
    const batch = { sequence, user, results: new Uint8Array(results) }
    session.batches.set(sequence, batch)
    session.bytes += bytesOf(batch)
    this.#bytes += bytesOf(batch)
    this.#holders.add(session)
  }

  #raiseFloor(session: Session, floor: number): void {
    if (floor <= session.floor) return
    session.floor = floor
    for (const batch of session.batches.values()) {
      if (batch.sequence >= floor) continue
      session.batches.delete(batch.sequence)
      session.bytes -= bytesOf(batch)
      this.#bytes -= bytesOf(batch)
    }
    if (session.batches.size === 0) this.#holders.delete(session)
  }

  #dropResults(session: Session): void {
    this.#raiseFloor(session, Math.max(...session.batches.keys()) + 1)
  }

  #forget(session: Session): void {
    this.#dropResults(session)
    this.#sessions.delete(session.client)
    this.#forgottenMs = session.steadyMs
  }
}

function bytesOf({ user, results }: KeptBatch): number {
  return BATCH_OVERHEAD_BYTES + 3 * user.length + results.length
}
