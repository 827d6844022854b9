// Tests which program writes a machine's snapshots during a rolling upgrade, and how failed
// snapshots are reported.

import { expect, test } from 'vitest'
import { Machine, type MachineHost } from '../../../../member/src/sdk/machine/machine.ts'
import { status } from '../../../../member/src/net/grpc/status.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'
import { outcomeOf, pass, Program } from '../program.ts'

function scene(host: MachineHost = {}, level = 2) {
  const member = new ApplyingMember({ level })
  const open = async (name: string, step = 1, program = new Program(member)) => {
    const definition = {
      name: 'm',
      version: 1,
      initial: () => ({ sum: 0 }),
      apply: (state: { sum: number }, _command: string) => (state.sum += step),
    }
    const roster = { name, voters: () => ['a', 'b', 'c'] }
    const machine = await Machine.open(program.rpc, program.cluster.kv, definition, {
      ...host,
      roster,
    })
    await program.pass(100)
    return machine
  }
  return { member, open, wait: (ms: number) => pass(member.timers, ms) }
}

test.each([
  ['a quiet machine', 1, ''],
  ['a log that outgrows its bound', 4, 'x'.repeat(1_000_000)],
])(
  'changed rules stop only the newest program, though it proposes everything: %s',
  async (_, count, command) => {
    const { open, wait } = scene()
    const [a, b, c] = [await open('a'), await open('b'), await open('c')]
    a.close()
    const changed = await open('a', 2)
    expect([b, c, changed].map((one) => one.isVerified)).toEqual([true, true, true])
    const endings = [b, c, changed].map((one) => outcomeOf(one.closed))
    for (let i = 0; i < count; i++) outcomeOf(changed.propose(command))
    await wait(5500)
    expect(endings).toEqual([{}, {}, { error: 'MACHINE_DIVERGED' }])
  },
)

test('the next oldest program steps in for one that is gone', async () => {
  const { open, wait } = scene()
  const [a, b] = [await open('a'), await open('b')]
  await b.propose('')
  a.close()
  const changed = await open('c', 2)
  const endings = [b, changed].map((one) => outcomeOf(one.closed))
  await wait(2500)
  expect([endings, changed.isVerified]).toEqual([[{}, { error: 'MACHINE_DIVERGED' }], false])
})

test('the only program with a machine is verified, waits only once, and then stays idle', async () => {
  const { member, open, wait } = scene()
  const alone = await open('c')
  expect(alone.isVerified).toBe(false)
  await wait(4500)
  expect(alone.isVerified).toBe(true)
  for (let sum = 1; sum <= 5; sum++) expect(await alone.propose('x'.repeat(1_000_000))).toBe(sum)
  await wait(10_000)
  const { revision } = member.store
  await wait(30_000)
  expect(member.store.revision).toBe(revision)
})

test('a machine of format 1 has nothing to compare until it is upgraded', async () => {
  const { open, wait } = scene({}, 1)
  const [a, b] = [await open('a'), await open('b'), await open('c')]
  expect([await a.propose(''), a.format, a.isVerified]).toEqual([1, 1, true])
  const upgraded = outcomeOf(b.upgrade().then(() => a.format))
  await wait(500)
  expect(upgraded).toEqual({ value: 2 })
})

test('a snapshot that keeps failing is reported once, and the next good one clears it', async () => {
  const errors: unknown[] = []
  const { member, open, wait } = scene({ onSnapshotFailure: (error) => void errors.push(error) })
  const program = new Program(member)
  const machine = await open('a', 1, program)
  program.intercept = async () => ({ status: status('permissionDenied', 'permission denied') })
  await wait(15_000)
  expect([errors, machine.isVerified]).toEqual([[machine.snapshotError], true])
  program.intercept = (_method, send) => send()
  await wait(30_000)
  expect(machine.snapshotError).toBeUndefined()
})
