// Tests limits of the client that a program reaches only after a long time or under heavy load.
// Each limit is exceeded several times.

import { expect, onTestFinished, test } from 'vitest'
import { systemTimers } from '../../../lib/clock.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { Keys } from '../../../member/src/sdk/keys.ts'
import { Machine } from '../../../member/src/sdk/machine/machine.ts'
import { sharedMember } from './embed/support/embedded.ts'

const SUM = {
  name: 'sum',
  version: 1,
  initial: () => ({ sum: 0 }),
  apply: (state: { sum: number }, add: number) => (state.sum += add),
}

const emptied = sharedMember()

/** Returns a client of a member that has no keys. */
async function connected() {
  const endpoints = [(await emptied()).clientUrl]
  const channel = new Http2Channel({ endpoints, credentials: {}, timers: systemTimers, first: 0 })
  onTestFinished(() => channel.close())
  const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
  return { rpc, keys: new Keys(rpc) }
}

test('the number of waiting commands is limited, and failed commands free their capacity', async () => {
  const { rpc, keys } = await connected()
  using machine = await Machine.open(rpc, keys, SUM, { snapshotEvery: 1000 })
  for (let round = 1; round <= 3; round++) {
    // The commands are cancelled before they are sent, so they cost the member nothing.
    const aborters = Array.from({ length: 10_001 }, () => new AbortController())
    const proposed = aborters.map(({ signal }) => machine.propose(1, { signal }))
    for (const aborter of aborters) aborter.abort('given up')
    expect((await Promise.allSettled(proposed)).slice(-2)).toMatchObject([
      { reason: 'given up' },
      { reason: { code: 'OVERLOADED' } },
    ])
    expect(await machine.propose(1)).toBe(round)
  }
})

test('a snapshot that throws ends its machine, and not the program', async () => {
  const { rpc, keys } = await connected()
  const cause = new Error('no snapshot today')
  const definition = {
    name: 'sum',
    version: 1,
    initial: () => 0,
    apply: () => 0,
    snapshot: (): number => {
      throw cause
    },
    restore: Number,
  }
  const machine = await Machine.open(rpc, keys, definition, { snapshotEvery: 1 })
  await Promise.allSettled([machine.propose(undefined)])
  await expect(machine.closed).rejects.toMatchObject({ details: { field: 'snapshot' }, cause })
})
