// A state machine from the released 0.2.0 to this version, with the released member and library.

import { expect, onTestFinished, test } from 'vitest'
import { FEATURE_LEVEL } from '../../../member/src/store/apply/request.ts'
import * as library from '../../../member/src/sdk/index.ts'
import { COUNTER, load, PADDING } from '../../member/sdk/machine/machine-load.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'

const PATIENT = { timeoutMs: 60_000 }

test('programs of 0.2.0 take part until the upgrade, which frees the store that they have filled [nightly]', async ({
  skip,
}) => {
  const released = (await checkOutRelease('0.2.0')) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const cluster = await ProcessCluster.create(2, [`-quota-backend-bytes=${6 * 2 ** 20}`])
  onTestFinished(() => cluster.destroy())
  const [first, second] = [cluster.member('n1'), cluster.member('n2')]
  first.program = released.program
  cluster.startAll()
  const oldLibrary = (await import(released.library)) as typeof library
  await cluster.agreedLeader()
  const finalized = (level: number) =>
    expect
      .poll(async () => (await fetch(`${second.api}/cluster/finalize`, { method: 'POST' })).json())
      .toMatchObject({ featureLevel: level })
  await finalized(1)
  const endpoints = `http://127.0.0.1:${second.clientPort}`
  using oldClient = oldLibrary.connect({ endpoints })
  using client = library.connect({ endpoints })
  const [old, recent] = [await oldClient.machine(COUNTER), await client.machine(COUNTER)]

  // Each version writes a snapshot, and the other begins from it.
  for (const [round, [writer, reader]] of (
    [
      [recent, oldClient],
      [old, client],
    ] as const
  ).entries()) {
    await load(1010, 100, () => writer.propose(PADDING, PATIENT))
    await expect
      .poll(() => client.kv.get('machine/counter/snapshot'))
      .toMatchObject({ version: round + 1 })
    using later = await reader.machine(COUNTER)
    expect(await later.read(({ count }) => count)).toBe(1010 * (round + 1))
  }
  const fill = (): Promise<void> => load(10_000, 1, () => old.propose(PADDING, PATIENT))
  await Promise.all(
    Array.from({ length: 100 }, () => expect(fill()).rejects.toMatchObject({ code: 'NO_SPACE' })),
  )

  await cluster.kill(first)
  first.program = undefined
  cluster.start(first)
  await finalized(FEATURE_LEVEL)
  const before = await old.read(({ count }) => count, PATIENT)
  await recent.upgrade(PATIENT)
  const stopped = { code: 'LEVEL_UNSUPPORTED', message: expect.stringContaining('newer raftbase') }
  await expect(old.closed).rejects.toMatchObject(stopped)
  await load(8000, 500, () => recent.propose(PADDING, PATIENT))
  await expect(oldClient.machine(COUNTER)).rejects.toMatchObject(stopped)
  expect(await (await client.machine(COUNTER)).read(({ count }) => count)).toBe(before + 8000)
}, 240_000)
