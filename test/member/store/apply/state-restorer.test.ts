// Tests the stream of a snapshot as networks and disks deliver it: split anywhere, and validated
// before memory is allocated for it.

import { expect, test } from 'vitest'
import { encodeRequest } from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const LENGTH_BYTES = 4

function sample(): { readonly bytes: Buffer; readonly headerEnd: number; readonly hash: number } {
  const confState = { voters: [ID], votersOutgoing: [], learners: [], learnersNext: [] }
  const machine = new StateMachine({ members: [], confState: { ...confState, autoLeave: false } })
  const request = { type: 'put', key: Buffer.from('k'), value: Buffer.from('v') } as const
  machine.applyNormal(1, 1, encodeRequest({ origin: ID, sequence: 1, request }))
  const capture = machine.capture()
  const bytes = Buffer.concat([...capture.chunks()])
  capture.release()
  return { bytes, headerEnd: LENGTH_BYTES + bytes.readUInt32LE(0), hash: machine.hash() }
}

test('wherever the stream is cut, the state is the same', () => {
  const { bytes, headerEnd, hash } = sample()
  const wrong: number[] = []
  for (let at = 0; at <= Math.min(bytes.length, headerEnd + 20); at++) {
    const restorer = new StateMachineRestorer()
    // The memory of a chunk is reused.
    for (const part of [bytes.subarray(0, at), bytes.subarray(at)]) {
      const chunk = Buffer.from(part)
      restorer.addChunk(chunk)
      chunk.fill(0)
    }
    if (restorer.finish().hash() !== hash) wrong.push(at)
  }
  expect(wrong).toEqual([])
  const byByte = new StateMachineRestorer()
  for (const byte of bytes) byByte.addChunk(Uint8Array.of(byte))
  expect(byByte.finish().hash()).toBe(hash)
})

test('an oversized header is refused by its length, before it is buffered', () => {
  const restorer = new StateMachineRestorer()
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt32LE(64 * 1024 * 1024 + 1)
  expect(() => restorer.addChunk(length)).toThrow(
    expect.objectContaining({ code: 'SNAPSHOT_CORRUPT' }),
  )
})
