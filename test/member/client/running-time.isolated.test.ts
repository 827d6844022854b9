// Tests running time in a program whose own tests replace `setTimeout` with a mock.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { SYSTEM_RUNNING_TIMES } from '../../../member/src/client/rpc-client.ts'

test('a mock of setTimeout that never calls back does not stop later timeouts', async () => {
  const { clock, timers } = SYSTEM_RUNNING_TIMES
  vi.stubGlobal('setTimeout', () => 1)
  clock.monotonicMs()
  vi.unstubAllGlobals()
  await sleep(200)
  const timeout = vi.fn<() => void>()
  timers.after(200, timeout)
  await expect.poll(() => timeout).toHaveBeenCalled()
})
