// Tests when the log warns about an initial member that has never joined.

import { expect, test, vi } from 'vitest'
import { absentInitialMemberCheck } from '../../../../member/src/server/boot/absent-initial-members.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

test.each([
  ['leader', 'voter', '', 29, 0],
  ['leader', 'voter', '', 3630, 2],
  ['leader', 'voter', '0.2.0', 60, 0],
  ['leader', 'learner', '', 60, 0],
  ['follower', 'voter', '', 60, 0],
] as const)('a %s that sees a %s of version "%s" for %i s warns %i times', (...row) => {
  const [ownRole, role, version, seconds, count] = row
  const warn = vi.fn<() => void>()
  const check = absentInitialMemberCheck({ warn })
  const urls = { peerUrls: [], clientUrls: [], apiUrls: [] }
  const member = { id: '1' as MemberId, name: 'c', role, version, featureLevel: 0, ...urls }
  for (let i = 0; i < seconds; i++) check({ role: ownRole, members: [member] })
  expect(warn).toHaveBeenCalledTimes(count)
})
