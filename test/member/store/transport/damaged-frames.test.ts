// A frame that arrives in several chunks is reassembled before it is checked. Large frames always
// arrive that way, so damage must be detected there as reliably as in a single chunk.

import { Buffer } from 'node:buffer'
import { expect, test } from 'vitest'
import {
  FRAME_TYPE,
  FrameParser,
  frameOf,
  packFrames,
} from '../../../../member/src/store/transport/frame.ts'

/** The checksum follows the length. A damaged length may also leave a frame that is not complete. */
const LENGTH_BYTES = 4

function parseCut(bytes: Buffer, cut: number) {
  const payloads: string[] = []
  const parser = new FrameParser({
    maxFrameBytes: 1000,
    onFrame: (_type, payload) => payloads.push(Buffer.from(payload).toString()) > 0,
  })
  const fault = parser.push(bytes.subarray(0, cut)) ?? parser.push(bytes.subarray(cut))
  return { payloads, fault }
}

test('a damaged frame is refused wherever it is cut in two', () => {
  const bytes = Buffer.concat(packFrames([frameOf(FRAME_TYPE.raft, Buffer.from('payload'))]))
  for (let cut = 1; cut < bytes.length; cut++) {
    expect(parseCut(bytes, cut)).toEqual({ payloads: ['payload'], fault: undefined })
    for (let at = LENGTH_BYTES; at < bytes.length; at++) {
      const damaged = Buffer.from(bytes)
      damaged[at]! ^= 1
      expect(parseCut(damaged, cut), `byte ${at}, cut at ${cut}`).toEqual({
        payloads: [],
        fault: 'frameChecksum',
      })
    }
  }
})
