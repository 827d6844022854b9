// Scales the job queue's client pods up from zero and back, as an autoscaler would.

import { expect, test } from 'vitest'
import { JobQueueWithClients } from '../support/job-queue-clients.ts'
import { namespaceOf } from '../support/run.ts'

const jobs = new JobQueueWithClients(namespaceOf('client-scaling'))

test('client pods come, work and go without an election or a failed request', async () => {
  const [before, voters] = [await jobs.hasClients(0), await jobs.cluster.podFingerprints()]
  const { failures, lastFailure } = await jobs.writer.report()

  await jobs.scale(3)
  expect(await jobs.kubectl('get', 'raftclusters')).toMatch(/jobs +3\/3 .*Healthy.* 3\/3/)
  await jobs.clientsWork()
  const after = await jobs.scale(0)

  expect(await jobs.writer.acknowledges(5)).toMatchObject({ failures, lastFailure })
  expect(after.status?.leader).toEqual(before.status?.leader)
  expect(await jobs.cluster.podFingerprints()).toEqual(voters)
})
