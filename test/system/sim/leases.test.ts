// Scenarios of leases under single faults. Random faults are in sim.test.ts.

import { expect, test } from 'vitest'
import type { WaitingLease } from '../../../member/src/store/node/requests/leases.ts'
import { Scenario } from './scenario.ts'

class Question implements WaitingLease {
  readonly renews = true
  number = 0
  timeoutAtMs = 0
  sentAtMs: number | undefined
  isAnswered = false
  readonly lease: string

  constructor(lease: string) {
    this.lease = lease
  }

  responded(): void {
    this.isAnswered = true
  }

  failed(): void {}
}

test('a response to a lease query from before a restart does not complete a query from after it', async () => {
  const scenario = await Scenario.started({ seed: 1 })
  const [follower] = scenario.followers
  const [before, after] = [new Question('000000000000000a'), new Question('000000000000000b')]
  follower!.member!.leases.enter(before, 1000)
  follower!.crash(undefined)
  follower!.start()
  await scenario.agreed()
  const { leases } = follower!.member!
  leases.enter(after, 1000)
  const told = { remainingMs: 1000, grantedSeconds: 1 }
  leases.onResponse({ type: 'LeaseTold', answers: [{ number: before.number, ...told }] })
  expect(after.isAnswered).toBe(false)
  leases.onResponse({ type: 'LeaseTold', answers: [{ number: after.number, ...told }] })
  expect(after.isAnswered).toBe(true)
  await scenario.end()
})
