// Computes the hash by which members compare their replicated states. It is a function of the
// applied log alone. Peer URLs are left out, because initial members take them from their own
// settings.

import { createHash } from 'node:crypto'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { AuthState } from '../../auth/auth-store.ts'
import type { Slices } from '../../mvcc/store.ts'
import type { ClientSessionsState } from '../../../wire/state.gen.ts'

/** Raise this whenever the hash of an unchanged state changes. */
export const STATE_HASH_VERSION = 1

const SLICE_RECORDS = 20

/**
 * Hashes the state as it is at the first slice. Later compactions free no memory until the
 * generator has finished or has been closed with `return`.
 */
export function* hashState(state: StateMachine, sliceRecords = SLICE_RECORDS): Slices<string> {
  const hash = createHash('sha256').update(JSON.stringify(describeCluster(state)))
  const leases = leaseRecords([...state.leases.keys()], [...state.leases.values()])
  const auth = authRecords(state.auth.state)
  const sessions = sessionRecords(state.clientSessions.capture())
  const blocks = state.revisions.capture()
  if (state.lineage !== undefined) hash.update(`${state.lineage} ${state.timeMs}`)
  hash.update(yield* state.store.fingerprint(sliceRecords))
  for (const block of blocks) {
    hash.update(block)
    yield
  }
  let count = 0
  for (const records of [leases, auth, sessions]) {
    for (const record of records) {
      hash.update(typeof record === 'string' ? `\n${record}` : record)
      if (++count % sliceRecords === 0) yield
    }
  }
  return hash.digest('hex').slice(0, 16)
}

function describeCluster(state: StateMachine): unknown {
  const { voters, votersOutgoing, learners, learnersNext } = state.confState
  const members = [...state.members.values()].map((one) =>
    JSON.stringify([one.id, one.name, one.clientUrls, one.apiUrls, one.version, one.level]),
  )
  const alarms = state.alarms.all.map(({ memberId, alarm }) => `${memberId} ${alarm}`)
  const ids = [voters, votersOutgoing, learners, learnersNext, [...state.removed]]
  const sets = [...ids, members, alarms].map((set: readonly string[]) => set.toSorted())
  return [state.appliedIndex, state.appliedTerm, state.membershipEpoch, state.level, sets]
}

function* leaseRecords(ids: readonly string[], seconds: readonly number[]): Generator<string> {
  for (const [i, id] of ids.entries()) yield `${id} ${seconds[i]}`
}

function* sessionRecords(state: ClientSessionsState | undefined): Generator<string | Uint8Array> {
  if (state === undefined) return
  yield `${state.clockMs} ${state.steadyMs} ${state.timeMs} ${state.forgottenMs}`
  for (const { client, session, floor, usedMs, steadyMs, batches } of state.sessions) {
    yield `${client} ${session} ${floor} ${usedMs} ${steadyMs}`
    for (const { sequence, user, results } of batches) {
      yield* [JSON.stringify([sequence, user, results.length]), results]
    }
  }
}

function* authRecords(auth: AuthState | undefined): Generator<string | Uint8Array> {
  if (auth === undefined) return
  yield JSON.stringify([auth.isEnabled, auth.revision, auth.disabledRevision])
  for (const { name, hasNoPassword, passwordRevision, roles, passwordHash } of auth.users) {
    yield JSON.stringify([name, hasNoPassword, passwordRevision, roles, passwordHash.length])
    yield passwordHash
  }
  for (const { name, permissions } of auth.roles) {
    yield JSON.stringify(name)
    for (const { type, key, rangeEnd } of permissions) {
      yield* [`${type} ${key.length} ${rangeEnd.length}`, key, rangeEnd]
    }
  }
  for (const { index, digest, caller, ttlSeconds } of auth.tokens ?? []) {
    yield JSON.stringify([index, digest, caller.user, caller.revision, ttlSeconds])
  }
}
