// Tests what a program can still do, and what its errors say, while its cluster has no majority.

import { expect, test } from 'vitest'
import { connect, startMember } from '../../../member/src/sdk/index.ts'
import { settingsOf } from './embed/support/embedded.ts'
import { COUNTER } from './machine/machine-load.ts'

test('without a majority, local reads succeed and every timeout names the cause', async () => {
  const [one, two] = await settingsOf(2)
  const quick = { heartbeatInterval: 50, electionTimeout: 500 }
  await using member = await startMember({ ...one, ...quick })
  await using other = await startMember({ ...two, ...quick })
  await using client = connect({ endpoints: String(one!.clientUrl) })
  // This timeout is too long for a timer.
  const patient = { timeoutMs: Number.MAX_SAFE_INTEGER }
  await client.kv.put('a', 'old', patient)
  using first = await member.machine(COUNTER)
  await first.propose('')
  await other.close()
  await expect.poll(() => member.state?.status.leader).toBeUndefined()

  const brief = { timeoutMs: 200 }
  for (const cluster of [client, member]) {
    using machine = await cluster.machine(COUNTER, { isLocal: true })
    const calls = [
      () => cluster.kv.put('a', 'new', brief),
      () => cluster.kv.get('a', brief),
      () => cluster.members(brief),
      () => cluster.machine(COUNTER, brief),
      () => machine.read(() => 0, brief),
      () => machine.propose('', brief),
    ]
    for (const call of calls) await expect(call()).rejects.toThrow(/no leader: a majority/)
    expect(await machine.read(({ count }) => count, { isLocal: true })).toBe(1)
  }
  // By now the member refuses a client's other calls at once.
  await expect(client.kv.get('a', brief)).rejects.toMatchObject({ code: 'NO_LEADER' })
  expect((await client.kv.get('a', { isLocal: true, ...brief })).value).toBe('old')
  const signal = AbortSignal.timeout(50)
  await expect(member.machine(COUNTER, { signal })).rejects.toMatchObject({ name: 'TimeoutError' })
})
