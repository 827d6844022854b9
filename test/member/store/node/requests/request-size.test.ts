// Which requests are too large for a cluster, and the errors for them.

import { expect, test } from 'vitest'
import type { MemberRecord } from '../../../../../member/src/store/apply/request.ts'
import { REQUEST_BYTES_MAX } from '../../../../../member/src/config/limits.ts'
import { whyTooLarge } from '../../../../../member/src/store/node/requests/request-size.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'

const SETTINGS = { requestBytesMax: REQUEST_BYTES_MAX, requestOverheadBytes: 1024 }

const OLD_BYTES_MAX = 16 * 1024 * 1024

function clusterOf(level: number, ...versions: readonly string[]) {
  const records = versions.map((version, i): MemberRecord => {
    const id = `000000000000000${i}` as MemberId
    return { id, name: `n${i}`, peerUrls: [], clientUrls: [], apiUrls: [], version, level: 0 }
  })
  return { level, members: new Map(records.map((record) => [record.id, record])) }
}

test('the limit is the setting plus the overhead of the encoding', () => {
  const cluster = clusterOf(2, '0.3.0', '')
  expect(whyTooLarge(REQUEST_BYTES_MAX + 1024, SETTINGS, cluster)).toBeUndefined()
  expect(whyTooLarge(REQUEST_BYTES_MAX + 1025, SETTINGS, cluster)).toMatchObject({
    code: 'REQUEST_TOO_LARGE',
    details: { limitBytes: REQUEST_BYTES_MAX },
  })
})

test('a member of version 0.1 blocks requests that it could not receive, and is named in the error', () => {
  const cluster = clusterOf(0, '0.2.0', '0.1.0')
  expect(whyTooLarge(OLD_BYTES_MAX - 4096, SETTINGS, cluster)).toBeUndefined()
  expect(whyTooLarge(OLD_BYTES_MAX - 4095, SETTINGS, cluster)).toMatchObject({
    code: 'REQUEST_TOO_LARGE',
    details: { members: ['n1'] },
  })
})

test('a cluster that can roll back to 0.2.0 takes only what that release takes', () => {
  const cluster = clusterOf(1, '0.3.0')
  expect(whyTooLarge(OLD_BYTES_MAX + 1024, SETTINGS, cluster)).toBeUndefined()
  expect(whyTooLarge(OLD_BYTES_MAX + 1025, SETTINGS, cluster)?.message).toMatch(/raftbase finalize/)
})
