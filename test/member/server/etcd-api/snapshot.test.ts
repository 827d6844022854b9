// Tests etcd's Snapshot stream: which bytes a client gets, and that no client can pin the state
// forever.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { snapshot } from '../../../../member/src/server/etcd-api/services/snapshot.ts'
import { CODES, type Status } from '../../../../member/src/net/grpc/status.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import { Exporter } from '../../../../member/src/store/node/snapshots/exporter.ts'
import { decodeSnapshotResponse } from '../../../../member/src/wire/maintenance.gen.ts'
import { fileOf, SOURCE_CLUSTER, stateOf } from '../../../support/snapshot-files.ts'
import { loneMember } from './lone-member.ts'

/** Returns a learner that stores values of these sizes. */
function memberWith(sizes: readonly number[]) {
  const state = stateOf(sizes.map((size, i) => [`key ${i}`, 'v'.repeat(size)]))
  const { member, services, timers } = loneMember(new Store())
  const exporter = new Exporter({
    clusterId: SOURCE_CLUSTER,
    clock: timers,
    timers,
    stateMachine: () => state,
    isBusy: () => false,
  })
  Object.assign(member, { exporter, isLearner: true })
  const ask = async ({ keepsUp }: { readonly keepsUp: boolean }) => {
    const blobs: Uint8Array[] = []
    const codes: Status['code'][] = []
    const send = (message: Uint8Array): boolean => {
      blobs.push(decodeSnapshotResponse(message.subarray(PREFIX_BYTES)).blob)
      return keepsUp
    }
    const end: Call['end'] = ({ code }, message) => {
      if (message !== undefined) send(message)
      codes.push(code)
    }
    const handler = snapshot({ path: '', header: () => undefined, send, end }, services)
    handler.message(new Uint8Array(0))
    await setImmediate()
    return { blobs, codes, handler }
  }
  return { state, timers, ask }
}

test('the stream equals the snapshot file with any padding, and the digest is a message of its own', async () => {
  const small = Array.from({ length: 130 }, (_, i) => [4 * i])
  for (const sizes of [[], ...small, [700_000, 700_000]]) {
    const { state, timers, ask } = memberWith(sizes)
    const { blobs, codes } = await ask({ keepsUp: true })
    expect(Buffer.concat(blobs).equals(await fileOf(state))).toBe(true)
    expect([codes, blobs.at(-1)!.length, timers.count]).toEqual([[CODES.ok], 32, 0])
  }
})

test('a client that disconnects, or reads nothing for 30 seconds, frees its slot', async () => {
  const { timers, ask } = memberWith([100])
  const [gone, silent] = [await ask({ keepsUp: false }), await ask({ keepsUp: false })]
  expect((await ask({ keepsUp: true })).codes).toEqual([CODES.resourceExhausted])
  timers.advance(29_999)
  gone.handler.closed()
  await setImmediate()
  expect([silent.codes, (await ask({ keepsUp: false })).codes]).toEqual([[], []])
  timers.advance(1)
  await setImmediate()
  expect(silent.codes).toEqual([CODES.deadlineExceeded])
  expect((await ask({ keepsUp: true })).codes).toEqual([CODES.ok])
})

test('a client that keeps reading has an hour', async () => {
  const { timers, ask } = memberWith(Array.from({ length: 8 }, () => 1_000_000))
  const { codes, handler } = await ask({ keepsUp: false })
  while (codes.length === 0) {
    timers.advance(20_000)
    handler.ready()
    await setImmediate()
  }
  expect([codes, timers.monotonicMs()]).toEqual([[CODES.deadlineExceeded], 3_600_000])
})
