// Which requests are too large for a cluster, and what is said of them.

import { expect, test } from 'vitest'
import type { MemberRecord } from '../../../member/src/apply/request.ts'
import { REQUEST_BYTES_MAX } from '../../../member/src/config/limits.ts'
import { whyTooLarge } from '../../../member/src/node/requests/request-size.ts'
import type { MemberId } from '../../../member/src/raft/types.ts'

const SETTINGS = { requestBytesMax: REQUEST_BYTES_MAX, requestOverheadBytes: 1024 }

function membersOf(...versions: readonly string[]): ReadonlyMap<MemberId, MemberRecord> {
  const records = versions.map((version, i): MemberRecord => {
    const id = `000000000000000${i}` as MemberId
    return { id, name: `n${i}`, peerUrls: [], clientUrls: [], apiUrls: [], version, level: 0 }
  })
  return new Map(records.map((record) => [record.id, record]))
}

test('the setting is the limit, with what the encoding adds', () => {
  const members = membersOf('0.2.0', '0.2.0', '')
  expect(whyTooLarge(REQUEST_BYTES_MAX + 1024, SETTINGS, members)).toBeUndefined()
  expect(whyTooLarge(REQUEST_BYTES_MAX + 1025, SETTINGS, members)).toMatchObject({
    code: 'REQUEST_TOO_LARGE',
    details: { limitBytes: REQUEST_BYTES_MAX },
  })
})

test('a member of version 0.1 keeps out what it could not be sent, and is named', () => {
  const members = membersOf('0.2.0', '0.1.0')
  expect(whyTooLarge(REQUEST_BYTES_MAX - 4096, SETTINGS, members)).toBeUndefined()
  expect(whyTooLarge(REQUEST_BYTES_MAX - 4095, SETTINGS, members)).toMatchObject({
    code: 'REQUEST_TOO_LARGE',
    details: { members: ['n1'] },
  })
})
