// Reads the stream of a snapshot (format: state-snapshot.ts). The bytes come from a disk or from another member: damage is
// an error, never a state.

import { RaftbaseError } from '../../../lib/errors.ts'
import { StoreRestorer } from '../mvcc/restore.ts'
import type { Store } from '../mvcc/store.ts'
import type { MemberId } from '../raft/types.ts'
import { isMalformed } from '../wire/reader.ts'
import { type StateHeader as WireHeader, decodeStateHeader } from '../wire/state.gen.ts'
import { toAlarm } from './alarms.ts'
import { toAuthState } from './auth-convert.ts'
import { FEATURE_LEVEL, toMemberRecord } from './request.ts'
import { StateMachine } from './state-machine.ts'
import { HEADER_LENGTH_BYTES, STATE_FORMAT, type StateHeader } from './state-snapshot.ts'

/** Above what any membership, all leases and all users need: a longer header is damage, and is not collected. */
const HEADER_BYTES_MAX = 64 * 1024 * 1024

/** What a state machine is built from. */
interface RestoredState extends StateHeader {
  readonly store: Store
}

/** Builds a state machine from the stream of a snapshot. */
export class StateMachineRestorer {
  readonly #reader = new StateReader()
  readonly #knownLevel: number

  constructor(knownLevel = FEATURE_LEVEL) {
    this.#knownLevel = knownLevel
  }

  /** Takes the next bytes of the stream, cut anywhere; keeps no reference. Throws SNAPSHOT_CORRUPT. */
  addChunk(bytes: Uint8Array): void {
    this.#reader.addChunk(bytes)
  }

  /** Once all bytes have been added. Throws SNAPSHOT_CORRUPT if they are not a whole stream. */
  finish(): StateMachine {
    const { meta, members, ...rest } = this.#reader.finish()
    const { index, term, confState } = meta
    const restored = { ...rest, index, term }
    return new StateMachine({ members, confState, restored, knownLevel: this.#knownLevel })
  }
}

class StateReader {
  readonly #store = new StoreRestorer()
  /** This collects the length of the header first, and then the header. */
  #pending = new Uint8Array(HEADER_LENGTH_BYTES)
  #filled = 0
  #hasLength = false
  #header: StateHeader | undefined

  /** Takes the next bytes of the stream, cut anywhere; keeps no reference. Throws SNAPSHOT_CORRUPT. */
  addChunk(bytes: Uint8Array): void {
    if (this.#header !== undefined) {
      this.#store.addChunk(bytes)
      return
    }
    const taken = bytes.subarray(0, this.#pending.length - this.#filled)
    this.#pending.set(taken, this.#filled)
    this.#filled += taken.length
    if (this.#filled < this.#pending.length) return
    if (this.#hasLength) {
      this.#header = readHeader(this.#pending)
    } else {
      const length = new DataView(this.#pending.buffer).getUint32(0, true)
      if (length > HEADER_BYTES_MAX) corrupt('header is too long', { length })
      this.#pending = new Uint8Array(length)
      this.#filled = 0
      this.#hasLength = true
    }
    this.addChunk(bytes.subarray(taken.length))
  }

  /** The state, once all bytes have been added. Throws SNAPSHOT_CORRUPT if they are not a whole stream. */
  finish(): RestoredState {
    if (this.#header === undefined) corrupt('snapshot ends early')
    return { ...this.#header, store: this.#store.finish() }
  }
}

function readHeader(bytes: Uint8Array): StateHeader {
  const header = decode(bytes)
  const { format, meta, members, membershipEpoch, removed, level, leases, alarms, auth } = header
  if (format > STATE_FORMAT) {
    throw new RaftbaseError('SNAPSHOT_REFUSED', 'snapshot was written by a newer version', {
      details: { formatVersion: format, formatVersionMax: STATE_FORMAT },
    })
  }
  if (format !== STATE_FORMAT) corrupt('unknown state format', { format })
  if (meta === undefined) corrupt('snapshot without a position')
  return {
    meta,
    members: members.map(toMemberRecord),
    membershipEpoch,
    removed: removed as readonly MemberId[],
    level,
    leases,
    alarms: alarms.map(toAlarm),
    auth: auth && toAuthState(auth),
  }
}

function decode(bytes: Uint8Array): WireHeader {
  try {
    return decodeStateHeader(bytes)
  } catch (cause) {
    if (!isMalformed(cause)) throw cause
    throw new RaftbaseError('SNAPSHOT_CORRUPT', 'snapshot header is malformed', { cause })
  }
}

function corrupt(what: string, details: Readonly<Record<string, unknown>> = {}): never {
  throw new RaftbaseError('SNAPSHOT_CORRUPT', what, { details })
}
