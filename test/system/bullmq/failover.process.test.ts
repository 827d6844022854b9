// BullMQ through one failover of real processes. test/system/faults/bullmq.nightly.test.ts has the other
// faults.

import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { freeze } from '../../support/freeze.ts'
import { JobLedger } from './support/job-ledger.ts'
import { startMembers } from './support/members.ts'

test('each job completes once while the leader is killed and a worker is frozen past its lock', async () => {
  const cluster = await startMembers(3)
  await using ledger = new JobLedger(cluster)
  const frozen = ledger.startWorker()
  const held = await ledger.queue.add('held', { tag: 'held' })
  await eventually('the job to start', () => frozen.output.includes(`started ${held.id}\n`))
  await freeze(frozen.child.pid!)
  const other = ledger.startWorker()
  ledger.startProducing()
  await ledger.progress([other])

  await cluster.kill(await cluster.agreedLeader())
  await eventually('the job to move', () => other.output.includes(`started ${held.id}\n`))
  frozen.child.kill('SIGCONT')
  frozen.child.send('release')
  await eventually('the late result to be refused', () =>
    new RegExp(`^error .*job ${held.id}\\b.*moveToFinished`, 'im').test(frozen.output),
  )
  other.child.send('release')

  await ledger.progress([frozen, other])
  expect(await ledger.audit()).toEqual([])
})
