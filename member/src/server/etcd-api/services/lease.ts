// etcd's Lease service. Grants and revocations go through the log. Only the leader knows the
// remaining TTL of a lease, so this member requests it from the leader.

import { invariant } from '../../../../../lib/assert.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { fromLease, LEASE_LEVEL, toLease } from '../../../store/apply/request.ts'
import type { Remaining } from '../../../store/lease/lessor.ts'
import type { Slices } from '../../../store/mvcc/store.ts'
import type { WaitingLease } from '../../../store/node/requests/leases.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import {
  decodeLeaseGrantRequest,
  decodeLeaseLeasesRequest,
  decodeLeaseRevokeRequest,
  decodeLeaseTimeToLiveRequest,
  type LeaseGrantRequest,
  type LeaseLeasesRequest,
  type LeaseRevokeRequest,
  type LeaseTimeToLiveRequest,
} from '../../../wire/lease.gen.ts'
import { Writer } from '../../../wire/writer.ts'
import { LEASES_NEED_LEVEL, NOT_FOR_LEARNERS, TTL_TOO_LARGE } from '../error-map.ts'
import { written } from '../long-response.ts'
import { type UnaryCall, unary } from '../unary.ts'

const TTL_SECONDS_MAX = 9_000_000_000n
/** A long list of keys or leases is encoded in parts of this size, one in each slice. */
const PART_BYTES = 15 * 1024
const LISTED_AT_ONCE_MAX = 4096

const ID = 2 << 3
const TTL = 3 << 3
const GRANTED_TTL = 4 << 3
const KEYS = (5 << 3) | 2
const LEASES = (2 << 3) | 2
const STATUS_ID = 1 << 3

export const leaseGrant = unary<LeaseGrantRequest>({
  decode: decodeLeaseGrantRequest,
  begin(call, member) {
    const { ID: id, TTL: ttl } = call.request
    if (ttl > TTL_SECONDS_MAX) call.end(TTL_TOO_LARGE)
    else {
      const ttlSeconds = Math.max(Number(ttl), member.leases.ttlSecondsMin)
      const grant = { id: id === 0n ? freshId() : toLease(id), ttlSeconds }
      member.firstLevel.wait(() => {
        if (member.stateMachine.level < LEASE_LEVEL) call.end(LEASES_NEED_LEVEL)
        else call.write({ type: 'leaseGrant', ...grant })
      })
    }
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'leaseGrant', 'a grant was answered as something else')
    const w = call.newResponse(outcome.revision)
    writeNumber(w, ID, fromLease(outcome.id))
    writeNumber(w, TTL, BigInt(outcome.ttlSeconds))
    call.respond(w)
  },
})

export const leaseRevoke = unary<LeaseRevokeRequest>({
  decode: decodeLeaseRevokeRequest,
  begin(call, member) {
    const id = toLease(call.request.ID)
    if (id === '' || member.stateMachine.level < LEASE_LEVEL) call.reject('leaseNotFound')
    else call.write({ type: 'leaseRevoke', id })
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'leaseRevoke', 'a revoke was answered as something else')
    call.respond(call.newResponse(outcome.revision))
  },
})

export const leaseTimeToLive = unary<LeaseTimeToLiveRequest>({
  decode: decodeLeaseTimeToLiveRequest,
  begin(call, member) {
    if (member.isLearner) call.end(NOT_FOR_LEARNERS)
    else member.leases.enter(new TimeToLive(call, member), call.timeoutMs)
  },
})

export const leaseLeases = unary<LeaseLeasesRequest>({
  decode: decodeLeaseLeasesRequest,
  begin(call, member) {
    if (member.isLearner) call.end(NOT_FOR_LEARNERS)
    else if (member.stateMachine.leases.size > LISTED_AT_ONCE_MAX) {
      call.inSlices(respondWithManyLeases(call, member))
    } else if (mayListLeases(call, member)) {
      const w = call.newResponse(member.stateMachine.store.revision)
      for (const id of member.leases.list()) writeLease(w, id)
      call.respond(w)
    }
  },
})

function* respondWithManyLeases(
  call: UnaryCall<LeaseLeasesRequest>,
  member: ServingMember,
): Slices<void> {
  if (!mayListLeases(call, member)) return
  const { revision } = member.stateMachine.store
  const ids = yield* member.leases.listInSlices()
  call.respondLong(revision, yield* inParts(ids, writeLease))
}

function mayListLeases(call: UnaryCall<LeaseLeasesRequest>, member: ServingMember): boolean {
  return call.authorize({ type: 'leases', use: 'read', ids: member.stateMachine.leases.keys() })
}

function writeLease(w: Writer, id: string): void {
  w.byte(LEASES)
  const mark = w.begin()
  writeNumber(w, STATUS_ID, fromLease(id))
  w.end(mark)
}

function* inParts<Item>(
  items: Iterable<Item>,
  write: (w: Writer, item: Item) => void,
): Slices<Uint8Array[]> {
  const parts: Uint8Array[] = []
  let w = new Writer()
  for (const item of items) {
    write(w, item)
    if (w.length < PART_BYTES) continue
    parts.push(w.finish())
    w = new Writer()
    yield
  }
  return [...parts, w.finish()]
}

/** A LeaseTimeToLive call that waits for the leader's response. */
class TimeToLive implements WaitingLease {
  readonly lease: string
  readonly renews = false
  number = 0
  timeoutAtMs = 0
  sentAtMs: number | undefined
  readonly #call: UnaryCall<LeaseTimeToLiveRequest>
  readonly #member: ServingMember

  constructor(call: UnaryCall<LeaseTimeToLiveRequest>, member: ServingMember) {
    this.lease = requestedLease(call.request.ID)
    this.#call = call
    this.#member = member
  }

  responded(remaining: Remaining | undefined): void {
    const { store } = this.#member.stateMachine
    const call = this.#call
    const wantsKeys = call.request.keys
    if (wantsKeys && store.isCostlyLease(this.lease)) {
      call.inSlices(this.#respondWithManyKeys(remaining))
    } else if (!wantsKeys || this.#mayReadKeys()) {
      const w = call.newResponse(store.revision)
      this.#writeTimes(w, remaining)
      if (wantsKeys) writeKeys(w, store.leasedKeys(this.lease))
      call.respond(w)
    }
  }

  *#respondWithManyKeys(remaining: Remaining | undefined): Slices<void> {
    if (!this.#mayReadKeys()) return
    const { store, leases } = this.#member.stateMachine
    const { revision } = store
    // The lease may have been revoked while this read was queued.
    const current = leases.has(this.lease) ? remaining : undefined
    const times = written((w) => this.#writeTimes(w, current))
    const keys = yield* store.leasedKeysInSlices(this.lease)
    const parts = yield* inParts(keys, (w, key) => writeKeys(w, [key]))
    this.#call.respondLong(revision, [times, ...parts])
  }

  #mayReadKeys(): boolean {
    return this.#call.authorize({ type: 'leases', use: 'read', ids: [this.lease] })
  }

  #writeTimes(w: Writer, remaining: Remaining | undefined): void {
    writeNumber(w, ID, this.#call.request.ID)
    writeNumber(w, TTL, remaining === undefined ? -1n : BigInt(wholeSeconds(remaining)))
    if (remaining !== undefined) writeNumber(w, GRANTED_TTL, BigInt(remaining.grantedSeconds))
  }

  failed(error: unknown): void {
    this.#call.failed(error)
  }
}

function writeKeys(w: Writer, keys: readonly Uint8Array[]): void {
  for (const key of keys) {
    w.byte(KEYS)
    w.bytes(key)
  }
}

/**
 * Returns the ID to request from the leader. Clients may request ID 0, although no lease has it.
 */
export function requestedLease(id: bigint): string {
  return id === 0n ? '0'.repeat(16) : toLease(id)
}

/** The grace that a new leader adds is not reported: clients expect at most the granted TTL. */
function wholeSeconds({ remainingMs, grantedSeconds }: Remaining): number {
  return Math.min(Math.floor(remainingMs / 1000), grantedSeconds)
}

/** Returns a random, unused lease ID. It is positive, as etcd's are. */
export function freshId(): string {
  const id = BigInt.asUintN(63, BigInt(`0x${randomId()}`)) | 1n
  return toLease(id)
}

/** Writes an int64 field, unless it is 0. */
export function writeNumber(w: Writer, tag: number, value: bigint): void {
  if (value === 0n) return
  w.byte(tag)
  w.int64(value)
}
