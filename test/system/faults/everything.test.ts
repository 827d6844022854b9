// Combines everything (F57): random faults under load, with small snapshots and a small log.
// Meanwhile an operator changes the membership, replaces lost disks, moves members to other peer
// URLs, rewrites configuration files, transfers leadership and finalizes. It takes a few seconds in
// CI. RAFTBASE_TEST_FAULT_SECONDS extends it to minutes or a night, and SEED selects other faults.

import { expect, test, vi } from 'vitest'
import { IS_NIGHTLY, SEED } from '../../support/nightly.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { withConfigFile } from './support/config-rewriter.ts'
import { FaultRun } from './support/fault-run.ts'
import { Nemesis } from './support/nemesis.ts'
import { Operations } from './support/operations.ts'

const SECONDS = Number(process.env['RAFTBASE_TEST_FAULT_SECONDS'] ?? (IS_NIGHTLY ? 60 : 5))
/** A run with fewer kinds of faults is not a real mix. */
const KINDS_MIN = 4

vi.setConfig({ testTimeout: 300_000 + 3000 * SECONDS })

console.log(`replay with SEED=${SEED}`)

const BASE = {
  flags: ['-snapshot-log-bytes=65536'],
  load: { workers: 8, keys: 4, valueBytes: 600, timeoutMs: 2000, roundMs: 2 },
} as const

const configured = (member: MemberProcess) => ({
  RAFTBASE_FAILPOINTS: '',
  ...withConfigFile(member),
})

test.each(IS_NIGHTLY ? [3, 5] : [3])(
  '%i members keep every guarantee under random faults while an operator changes everything (F50 to F53, F57)',
  async (members) => {
    const seconds = members === 3 ? SECONDS : SECONDS / 2
    const options = { ...BASE, members, spares: 1, environment: configured }
    await FaultRun.scenario(`F57/${members}`, options, async (run) => {
      const nemesis = new Nemesis(run, SEED + members)
      const operations = new Operations(run, nemesis)
      let isOver = false
      const operating = operations.runUntil(() => isOver)
      await Promise.race([nemesis.injectFaults(seconds * 1000, KINDS_MIN), operating])
      isOver = true
      await operating
      await operations.settled()
      run.note('seed and faults', `${SEED}: ${nemesis.summary}`)
      run.note('operations', operations.summary)
      expect(nemesis.counts.size, 'kinds of faults').toBeGreaterThanOrEqual(KINDS_MIN)
      const wanted = [
        'configured',
        'disk lost',
        'peer URL updated',
        'came and went',
        'answers lost',
      ]
      expect(wanted.filter((what) => (operations.counts.get(what) ?? 0) === 0)).toEqual([])
    })
  },
)

test('one member keeps every guarantee under random faults (F57) [nightly]', async () => {
  const options = { ...BASE, members: 1, environment: { RAFTBASE_FAILPOINTS: '' } }
  await FaultRun.scenario('F57/1', options, async (run) => {
    const nemesis = new Nemesis(run, SEED + 1)
    await nemesis.injectFaults(SECONDS * 500, KINDS_MIN)
    run.note('seed and faults', `${SEED}: ${nemesis.summary}`)
    expect(nemesis.counts.size, 'kinds of faults').toBeGreaterThanOrEqual(KINDS_MIN)
  })
})
