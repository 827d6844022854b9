// A machine runs in bounded space, whatever the limits of its members are.

import { expect, test } from 'vitest'
import { startEmbedded } from '../embed/support/embedded.ts'
import { COUNTER, load, PADDING } from './machine-load.ts'

test('twice the quota passes through a machine, and other keys keep their history', async () => {
  const limits = { quotaBackendBytes: 6 * 2 ** 20, maxRequestBytes: 100_000, maxTxnOps: 8 }
  const [member] = await startEmbedded(1, { ...limits, compactAtQuota: false })
  const { revision } = await member.kv.put('machine/own', 'old')
  await member.kv.put('machine/own', 'new')
  const definition = { ...COUNTER, initial: () => ({ count: 0, ballast: PADDING.repeat(200) }) }
  using machine = await member.machine(definition)
  await load(13_000, 500, () => machine.propose(PADDING, { timeoutMs: 60_000 }))
  expect((await member.kv.get('machine/own', { revision })).value).toBe('old')

  const filling = load(1000, 1, (n) => member.kv.put(`filler/${n % 2}`, PADDING.repeat(90)))
  await expect(filling).rejects.toMatchObject({ code: 'NO_SPACE' })
  // The machine frees space by dropping the history that it has kept for lagging programs.
  using later = await member.machine(definition)
  expect(await later.propose(PADDING)).toBe(13_001)
})
