// Collects the load samples of the other members over the peer links, because each member sees only
// its own clients. All callers during a round share its result. A peer that does not respond in
// time is left out, and a member of 0.2.0 never responds.

import { Buffer } from 'node:buffer'
import type { Timers } from '../../../../lib/clock.ts'
import type { LoadSample } from '../../store/node/usage/load-sampler.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { isCount, parse } from './figures.ts'

const ROUND_MS = 500
/** This is well above what a member samples. */
const SAMPLES_MAX = 10_000
const OPENING_BRACKET = 0x5b

export type LoadOfPeers = ReadonlyMap<MemberId, readonly LoadSample[]>

type Row = readonly [keyBase64: string, user: string, isWrite: boolean, perSecond: number]

interface Round {
  readonly awaited: Set<MemberId>
  readonly samples: Map<MemberId, readonly LoadSample[]>
  readonly over: PromiseWithResolvers<LoadOfPeers>
}

export class PeerLoad {
  readonly #timers: Timers
  #round: Round | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** `send` sends the request, and returns the peers that it went to. */
  collect(send: () => readonly MemberId[]): Promise<LoadOfPeers> {
    if (this.#round !== undefined) return this.#round.over.promise
    const round: Round = {
      awaited: new Set(send()),
      samples: new Map(),
      over: Promise.withResolvers(),
    }
    if (round.awaited.size === 0) return Promise.resolve(round.samples)
    this.#round = round
    this.#timers.after(ROUND_MS, () => {
      this.#round = undefined
      round.over.resolve(round.samples)
    })
    return round.over.promise
  }

  /** Returns false if the payload is malformed. */
  received(from: MemberId, payload: Uint8Array): boolean {
    const rows = parse(payload)
    if (!Array.isArray(rows) || rows.length > SAMPLES_MAX || !rows.every(isRow)) return false
    const round = this.#round
    if (round?.awaited.delete(from) !== true) return true
    round.samples.set(from, rows.map(sampleOf))
    if (round.awaited.size === 0) round.over.resolve(round.samples)
    return true
  }
}

/** Samples travel as a JSON array, and figures as a JSON object. */
export function isLoad(payload: Uint8Array): boolean {
  return payload[0] === OPENING_BRACKET
}

export function encodeLoad(samples: readonly LoadSample[]): Uint8Array {
  const rows = samples.map((one): Row => [btoa(one.key), one.user, one.isWrite, one.perSecond])
  return Buffer.from(JSON.stringify(rows))
}

function sampleOf([key, user, isWrite, perSecond]: Row): LoadSample {
  return { key: Buffer.from(key, 'base64').toString('latin1'), user, isWrite, perSecond }
}

function isRow(row: unknown): row is Row {
  if (!Array.isArray(row) || !isCount(row[3])) return false
  return typeof row[0] === 'string' && typeof row[1] === 'string' && typeof row[2] === 'boolean'
}
