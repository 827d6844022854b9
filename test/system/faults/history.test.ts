// Kills real members in the middle of a compaction while writes continue (F35).

import { once } from 'node:events'
import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { Churner, figuresOf } from './support/churner.ts'
import { FaultRun } from './support/fault-run.ts'

/** Enough revisions for a compaction to take more than a few steps. */
const REVISIONS = 1600

const ROLES = ['leader', 'follower'] as const

interface Answer {
  readonly status: number
  readonly code?: string
  readonly compactRevision?: number
}

async function compact(member: MemberProcess, revision: number): Promise<Answer> {
  const response = await fetch(`${member.api}/v1/compaction`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ revision }),
  })
  return { ...((await response.json()) as object), status: response.status }
}

/** The points at which a member exits: after the first step, and after a later one. */
const PLACES = ['compactionStep=exit', 'compactionStep=exit@4'] as const

test('a member that exits in the middle of a compaction loses no key and resurrects none (F35) [nightly]', async () => {
  const options = {
    members: 3,
    flags: ['-snapshot-log-bytes=262144'],
    environment: { RAFTBASE_FAILPOINTS: '' },
    load: { workers: 4, keys: 4, probeEveryMs: 0, timeoutMs: 5000 },
    rate: 20,
  } as const
  await FaultRun.scenario('F35', options, async (run) => {
    for (const [round, place] of PLACES.entries()) {
      for (const role of IS_NIGHTLY ? ROLES : [ROLES[round % 2]!]) {
        const leader = await run.leader(run.members)
        const dying = role === 'leader' ? leader : run.others(leader)[0]!
        const asked = run.others(dying)[0]!
        await Churner.revisions({ run, via: asked, count: REVISIONS })
        const { revision } = await figuresOf(asked)
        const ended = once(dying.child!, 'exit')
        const reached = run.failpoint(dying, place)
        const answer = await compact(asked, revision - 50)
        // The response may be lost with the leader. Repeating the request shows whether the
        // compaction happened.
        expect([200, 410, 503, 504]).toContain(answer.status)
        await Promise.all([reached, ended])
        run.cluster.start(dying)
        await run.ready(dying)
        const again = await compact(dying, revision - 50)
        expect([200, 410]).toContain(again.status)
        await eventually(
          'compacted on all',
          async () => {
            const all = await Promise.all(run.members.map(figuresOf))
            return all.every(({ compactRevision }) => compactRevision === revision - 50)
              ? true
              : undefined
          },
          { explain: () => run.explain() },
        )
        run.note(`round ${round + 1}`, `${role} ended at ${place}, compacted to ${revision - 50}`)
      }
    }
  })
})
