// The memory that a program keeps for the entries of the queues' journal.

import { expect, test } from 'vitest'
import {
  COMPRESS_FROM_BYTES,
  decodeEntry,
  encodeEntry,
  FORMAT,
} from '../../../../member/src/sdk/adapters/bullmq/store/layout.ts'

test.each([10, COMPRESS_FROM_BYTES])('an unread row of %i bytes holds only its entry', (length) => {
  const entry = { format: FORMAT, position: 1, id: 'b', previousId: 'a', writer: 'w' }
  const { value } = encodeEntry(entry, [['jobs', '1', 'x'.repeat(length), 1]])
  const { lines, bytes } = decodeEntry(value)
  expect((lines[0]!.writes as Buffer).buffer.byteLength).toBe(bytes)
})
