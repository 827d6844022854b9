// Tests that calls are sent in a test whose setup file has turned on fake timers.

import { expect, onTestFinished, test, vi } from 'vitest'

test('calls leave even if fake timers were on before the library was imported', async () => {
  onTestFinished(() => void vi.useRealTimers())
  vi.useFakeTimers({ fakeNodeBuiltins: true })
  const { endOfTurn } = await import('../../../member/src/client/end-of-turn.ts')
  const send = vi.fn<() => void>()
  endOfTurn(send)
  expect(send).not.toHaveBeenCalled()
  await Promise.resolve()
  expect(send).toHaveBeenCalledOnce()
})
