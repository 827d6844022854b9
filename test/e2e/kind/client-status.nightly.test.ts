// Follows the status of the job queue with plain voters, TLS and authentication through a crash
// after a new image, a hibernation and a password rotation. The tests continue on the same cluster.

import { expect, test } from 'vitest'
import { JobQueueWithClients, STEP_MS_MAX } from '../support/job-queue-clients.ts'
import { JOB_QUEUE_IMAGES as IMAGES } from '../support/job-queue-images.ts'
import { PodProcess } from '../support/pod-process.ts'
import { condition } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('client-status')
const COUNT = 2
const PATIENCE = { timeout: STEP_MS_MAX, interval: 1000 }
const jobs = new JobQueueWithClients(NAMESPACE, { secureClients: COUNT })

function rolloutEvents(): Promise<string> {
  return jobs.kubectl('get', 'events', '--field-selector=reason=RolloutStarted', '--output=name')
}

test('one crash after a new image starts no rollout', async () => {
  await jobs.change({ application: { image: IMAGES.newRules } })
  await jobs.hasClients(COUNT)
  const before = await rolloutEvents()
  const [first = ''] = await jobs.clientRestarts()
  const [pod = '', restarts] = first.split(':')
  expect(restarts).toBe('0')
  await (await PodProcess.of(NAMESPACE, pod)).kill()
  await expect.poll(() => jobs.clientRestarts(), PATIENCE).toContain(`${pod}:1`)
  await jobs.cluster.shows('the crash', STEP_MS_MAX, (one) => {
    return condition(one, 'UpToDate')?.message.includes('has run for 300 s') === true
  })
  expect(condition(await jobs.hasClients(COUNT), 'UpToDate')?.status).toBe('True')
  expect(await rolloutEvents()).toBe(before)
})

test('a hibernation begins at once, and after it Ready waits for a client pod', async () => {
  await jobs.change({ replicas: 0 })
  expect((await jobs.cluster.get())?.status?.operation?.type).toBe('Hibernate')
  await jobs.cluster.shows('hibernation', STEP_MS_MAX, (one) => one.status?.phase === 'Hibernated')
  await jobs.change({ replicas: 3 })
  await jobs.kubectl('wait', 'raftcluster', 'jobs', '--for=condition=Ready', '--timeout=5m')
  expect(await jobs.clientReadiness()).toContain('true')
  await jobs.hasClients(COUNT)
})

test('a rotation revokes the old password without a restart or a failed request', async () => {
  const pods = await jobs.clientRestarts()
  expect(await jobs.clientUsers()).toEqual(['raftbase-clients-a'])
  await jobs.kubectl('annotate', 'raftcluster', 'jobs', 'raftbase.io/rotate-client-password=now')
  await jobs.cluster.shows('the switch', STEP_MS_MAX, (one) => {
    return condition(one, 'AuthReady')?.message.includes('raftbase-clients-b') === true
  })
  const { failures, lastFailure } = await jobs.writer.acknowledges(20)
  // The operator removes this key once the members have deleted that user.
  const previous = ['secret', 'jobs-clients-auth', '--output=jsonpath={.data.previous-username}']
  await expect.poll(() => jobs.kubectl('get', ...previous), PATIENCE).toBe('')
  expect(await jobs.clientUsers()).toEqual(['raftbase-clients-b'])
  expect(await jobs.writer.acknowledges(20)).toMatchObject({ failures, lastFailure })
  expect(await jobs.clientRestarts()).toEqual(pods)
})
