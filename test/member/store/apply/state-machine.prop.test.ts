// Tests deterministic apply (guarantee 9, F58). Whatever the log contains, members that apply it
// hold the same state and get the same results. So does a member that restores a snapshot midway,
// or compacts at its own pace.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  type ApplyResult,
  type MemberRecord,
  StateMachine,
} from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import { type RequestBody, encodeRequest } from '../../../../member/src/store/apply/request.ts'
import { Records } from '../../../../member/src/store/mvcc/records.ts'
import { atOnce } from '../../../../member/src/store/mvcc/store.ts'
import { hashState } from '../../../../member/src/store/node/state-check/state-hash.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { seeds } from '../../../support/seeds.ts'
import { MEMBER_IDS, ORIGIN, randomEntryData } from './random-requests.ts'

const ENTRIES = 2500
const CHECK_EVERY = 100

const members = MEMBER_IDS.map((id): MemberRecord => {
  return { id, name: id, peerUrls: [], clientUrls: [], apiUrls: [], version: '', level: 1 }
})
const confState = {
  voters: MEMBER_IDS,
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
}

/**
 * Converts a result to plain data. Lists of records are views into the store, so they are read at
 * once.
 */
function plain(value: unknown): unknown {
  if (value instanceof Records) {
    return Array.from({ length: value.length }, (_, row) => plain(value.at(row)))
  }
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex')
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field)]))
}

function copyOf(machine: StateMachine, prng: SeededPrng): StateMachine {
  const capture = machine.capture()
  const restorer = new StateMachineRestorer()
  for (const chunk of capture.chunks()) {
    // The chunk is split at a random position.
    const middle = prng.next(chunk.length + 1)
    restorer.addChunk(chunk.subarray(0, middle))
    restorer.addChunk(chunk.subarray(middle))
  }
  capture.release()
  return restorer.finish()
}

test.each(seeds(IS_NIGHTLY ? 6 : 2))(
  'two members and one restored from snapshots agree (F58), seed %d',
  (seed) => {
    const prng = new SeededPrng(seed)
    const first = new StateMachine({ members, confState })
    const second = new StateMachine({ members, confState })
    let third = new StateMachine({ members, confState })
    const seen = new Set<string>()
    for (let index = 1; index <= ENTRIES; index++) {
      const data = randomEntryData(prng, first.store.revision, index)
      const apply = (machine: StateMachine): unknown => plain(machine.applyNormal(index, 1, data))
      const result = apply(first) as ApplyResult | undefined
      seen.add(kindOf(result))
      expect(apply(second)).toEqual(result)
      expect(apply(third)).toEqual(result)
      // Only the second member compacts physically, a little at a time.
      if (prng.next(3) === 0) second.maintain(1 + prng.next(50))
      if (index % CHECK_EVERY !== 0) continue
      expect(second.hash()).toBe(first.hash())
      // Only the state check's hash covers deadlines.
      const hashes = [first, second, third].map((machine) => atOnce(hashState(machine)))
      expect(new Set(hashes).size).toBe(1)
      third = copyOf(prng.next(2) === 0 ? first : third, prng)
      expect(third.hash()).toBe(first.hash())
      expect([...third.members.values()].toSorted(byId)).toEqual(
        [...first.members.values()].toSorted(byId),
      )
      expect({ ...third.confState }).toEqual({ ...first.confState })
      expect([third.appliedIndex, third.appliedTerm]).toEqual([index, 1])
      expect([...third.leases]).toEqual([...first.leases])
      for (const id of first.leases.keys()) {
        expect(third.store.leasedKeys(id)).toEqual(first.store.leasedKeys(id))
      }
    }
    // The run must have produced every kind of result.
    for (const kind of KINDS) expect(seen).toContain(kind)
  },
)

const KINDS = [
  'nothing',
  'put',
  'deleteRange',
  'txn',
  'compaction',
  'memberAttributes',
  'finalize',
  'leaseGrant',
  'leaseRevoke',
  'touch',
  'increment',
  'expire',
  'refused:unsupported',
  'refused:invalidTtl',
  'refused:fenceLost',
  'refused:notCounter',
  'refused:counterOverflow',
  'refused:leaseExists',
  'refused:leaseNotFound',
  'refused:keyNotProvided',
  'refused:keyNotFound',
  'refused:valueProvided',
  'refused:duplicateKey',
  'refused:compacted',
  'refused:future',
  'refused:invalidSortOption',
  'refused:memberNotFound',
  'refused:noSpace',
]

function kindOf(result: ApplyResult | undefined): string {
  if (result === undefined) return 'nothing'
  const { outcome } = result
  return outcome.type === 'refused' ? `refused:${outcome.reason}` : outcome.type
}

function byId(a: MemberRecord, b: MemberRecord): number {
  return a.id < b.id ? -1 : 1
}

function encoded(request: RequestBody): Uint8Array {
  return encodeRequest({ origin: ORIGIN, sequence: 51, request })
}

test('states that differ in a value, an attribute or the position alone have different hashes', () => {
  const key = Buffer.from('k1')
  const last = [
    undefined,
    new Uint8Array(0),
    encoded({ type: 'put', key, value: Buffer.from('one') }),
    encoded({ type: 'put', key, value: Buffer.from('two') }),
    encoded({ type: 'memberAttributes', ...members[0]!, version: '1' }),
    encoded({ type: 'memberAttributes', ...members[1]!, version: '1' }),
  ]
  const hashes = last.map((data) => {
    const prng = new SeededPrng(9)
    const machine = new StateMachine({ members, confState })
    for (let index = 1; index <= 50; index++) {
      machine.applyNormal(index, 1, randomEntryData(prng, machine.store.revision, index))
    }
    if (data !== undefined) machine.applyNormal(51, 1, data)
    return machine.hash()
  })
  expect(new Set(hashes).size).toBe(last.length)
})
