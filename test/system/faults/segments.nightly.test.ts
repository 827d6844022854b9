// Kills a member at each failpoint of the log's segments, which takes hundreds of megabytes of
// writes (F5, F31).

import { expect, test, vi } from 'vitest'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { BUSY, ROLES, startAgain, visit } from './support/failpoint-visits.ts'
import { type Figure, FaultRun } from './support/fault-run.ts'

vi.setConfig({ testTimeout: 1_800_000 })

const SEGMENTS = [
  'segmentCreated',
  'segmentRenamed',
  'segmentNamed',
  'segmentSealed',
  'segmentReleased',
] as const

test('a member that exits while a segment is created, named or freed recovers (F5, F31)', async () => {
  const load = { workers: 4, keys: 1, valueBytes: 500_000, probeEveryMs: 0, timeoutMs: 5000 }
  for (const role of ROLES) {
    await FaultRun.scenario(`F5 segments, ${role}`, { ...BUSY, load, rate: 10 }, async (run) => {
      // On a machine with few CPUs, continuous writes of this size keep a restarted member behind
      // for minutes.
      const restart = async (member: MemberProcess): Promise<Figure> => {
        run.load.valueBytes = 0
        const back = await startAgain(run, member)
        run.load.valueBytes = load.valueBytes
        return back
      }
      for (const name of SEGMENTS) {
        const back = await visit(run, { name, role, rate: 5 }, restart)
        expect(back, `reached ${name} as ${role}`).toBeDefined()
        run.note('ended at, and back', `${name} (${role})`)
      }
    })
  }
})
