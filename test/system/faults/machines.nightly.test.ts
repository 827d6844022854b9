// A state machine under random faults of real members. The quota is small and the members compare
// their states often, so snapshots and comparisons overlap with trims of the machine's history.

import { expect, test, vi } from 'vitest'
import { connect, RaftbaseError } from '../../../member/src/sdk/index.ts'
import { SEED } from '../../support/nightly.ts'
import { sleep } from './support/duration.ts'
import { FaultRun } from './support/fault-run.ts'
import { Nemesis } from './support/nemesis.ts'

vi.setConfig({ testTimeout: 600_000 })

const OPTIONS = {
  members: 3,
  flags: [
    '-snapshot-log-bytes=1048576',
    '-quota-backend-bytes=33554432',
    '-compact-at-quota=false',
    '-corrupt-check-time=1s',
  ],
  environment: { RAFTBASE_FAILPOINTS: '' },
  load: { workers: 1 },
}
const PATIENT = { timeoutMs: 60_000 }
const padding = 'x'.repeat(4000)

const JOURNAL = {
  name: 'journal',
  version: 1,
  initial: (): number[] => [],
  apply: (ids: number[], { id }: { id: number; padding: string }) => ids.push(id) - 1,
}

test('under faults at random, a command is applied once or as its error allows', async () => {
  await FaultRun.scenario('machines', OPTIONS, async (run) => {
    const endpoints = run.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
    await using first = connect({ endpoints })
    await using second = connect({ endpoints })
    const machines = [await first.machine(JOURNAL), await second.machine(JOURNAL)]
    const positions = new Map<number, number>()
    const refused = new Set<number>()
    const over = new AbortController()
    let nextId = 0
    const work = async (_: unknown, worker: number): Promise<void> => {
      while (!over.signal.aborted) {
        const id = nextId++
        try {
          positions.set(id, await machines[worker % 2]!.propose({ id, padding }))
        } catch (error) {
          if (!(error instanceof RaftbaseError)) throw error
          if (error.code !== 'OUTCOME_UNKNOWN') refused.add(id)
          await sleep(100)
        }
      }
    }
    const nemesis = new Nemesis(run, SEED)
    const raging = nemesis.injectFaults(90_000, 4).finally(() => over.abort())
    await Promise.all([raging, ...Array.from({ length: 32 }, work)])
    run.note('seed and faults', `${SEED}: ${nemesis.summary}`)
    run.note('commands', `${nextId} sent, ${positions.size} answered, ${refused.size} refused`)

    for (const machine of machines) await machine.propose({ id: nextId++, padding }, PATIENT)
    const ids = await (await first.machine(JOURNAL)).read((state) => state, PATIENT)
    for (const machine of machines) expect(await machine.read((state) => state)).toEqual(ids)
    expect(new Set(ids).size).toBe(ids.length)
    expect([...positions].filter(([id, position]) => ids[position] !== id)).toEqual([])
    expect(ids.filter((id) => refused.has(id))).toEqual([])
    expect(ids.length * padding.length, 'more than the quota').toBeGreaterThan(2 ** 25)
    for (const { output } of run.members) expect(output).not.toMatch(/DIVERGED|different states/)
  })
})
