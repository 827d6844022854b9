// Takes the job queue to twenty client pods, and with two through a change of voters, an upgrade with
// new rules, two rollbacks, TLS, a new password and hibernation, and back to none. The tests continue
// on the same cluster.

import { expect, test } from 'vitest'
import { JobQueueWithClients, STEP_MS_MAX } from '../support/job-queue-clients.ts'
import { JOB_QUEUE_IMAGES as IMAGES } from '../support/job-queue-images.ts'
import { condition } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const COUNT = 2
/** All of kind's nodes share a few cores, which twenty programs that start at once would exhaust. */
const STEPS_UP = [4, 7, 10, 12, 14, 16, 18, 20]
const jobs = new JobQueueWithClients(namespaceOf('client-rollout'))

async function rollOut(image: string) {
  await jobs.change({ application: { image } })
  const { status } = await jobs.hasClients(COUNT)
  expect(new Set(await jobs.clientImages())).toEqual(new Set([image]))
  return status?.application?.machines
}

async function expectScalingWithoutFailure(count: number): Promise<void> {
  const leader = (await jobs.cluster.get())?.status?.leader
  const { failures, lastFailure } = await jobs.writer.report()
  expect((await jobs.scale(count)).status?.leader).toEqual(leader)
  expect(await jobs.writer.acknowledges(5)).toMatchObject({ failures, lastFailure })
}

test('twenty client pods join, and eighteen leave at once', {
  timeout: 2 * STEP_MS_MAX,
}, async () => {
  for (const count of STEPS_UP) await expectScalingWithoutFailure(count)
  await jobs.clientsWork()
  await expectScalingWithoutFailure(COUNT)
})

test('two voters join and leave without a failed request', async () => {
  const { failures, lastFailure } = await jobs.writer.report()
  for (const replicas of [5, 3]) {
    await jobs.change({ replicas })
    await jobs.cluster.shows(`${replicas} voters`, STEP_MS_MAX, ({ status }) => {
      return status?.votingMembers === replicas && status.operation === undefined
    })
    expect((await jobs.hasClients(COUNT)).status?.ready).toBe(`${replicas}/${replicas}`)
  }
  expect(await jobs.writer.acknowledges(5)).toMatchObject({ failures, lastFailure })
})

test('new rules reach both tiers and stay inactive', async () => {
  expect(await rollOut(IMAGES.newRules)).toMatchObject([{ activeVersion: 1, knownVersion: 2 }])
})

test('the old image returns to both tiers', async () => {
  expect(await rollOut(IMAGES.first)).toMatchObject([{ activeVersion: 1, knownVersion: 1 }])
})

test('with plain voters, a client pod activates the rules of a proven image', async () => {
  await jobs.change({ application: { plainVoters: true, image: IMAGES.newRules } })
  await jobs.hasClients(COUNT)
  await jobs.change({ update: { progressDeadlineSeconds: 90 } })
  const { status } = await jobs.cluster.shows('the new rules', STEP_MS_MAX, (one) => {
    return one.status?.application?.machines?.[0]?.activeVersion === 2
  })
  expect(status?.application?.proven?.application?.image).toBe(IMAGES.newRules)
})

test('an image that diverges is rolled back from its first client pod', async () => {
  const voters = await jobs.cluster.podFingerprints()
  await jobs.change({ application: { image: IMAGES.diverging }, update: { onFailure: 'Rollback' } })
  await jobs.cluster.shows('the divergence', STEP_MS_MAX, (one) => {
    return condition(one, 'UpToDate')?.message.includes('MACHINE_DIVERGED') === true
  })
  expect((await jobs.clientImages()).filter((one) => one === IMAGES.diverging)).toHaveLength(1)
  await jobs.cluster.shows('the rollback', STEP_MS_MAX, (one) => {
    return condition(one, 'UpToDate')?.reason === 'RolledBack'
  })
  await rollOut(IMAGES.newRules)
  expect(await jobs.cluster.podFingerprints()).toEqual(voters)
})

test('the voters take the program back', async () => {
  const update = { onFailure: 'Pause', progressDeadlineSeconds: 600 }
  await jobs.change({ application: { plainVoters: null }, update })
  await jobs.hasClients(COUNT)
  const images = '--output=jsonpath={.spec.template.spec.containers[0].image}'
  expect(await jobs.kubectl('get', 'statefulset', 'jobs', images)).toBe(IMAGES.newRules)
})

test('both tiers get TLS and users', async () => {
  await jobs.kubectl('create', 'secret', 'generic', 'root', '--from-literal=password=for-a-test')
  const auth = { enabled: true, rootCredentialsSecretRef: { name: 'root' } }
  await jobs.change({ tls: { client: { source: 'SelfManaged' } }, auth })
  expect(condition(await jobs.hasClients(COUNT), 'AuthReady')?.status).toBe('True')
  await jobs.clientsWork()
})

test('client pods switch to a new password without a restart or a failed request', async () => {
  const pods = await jobs.clientRestarts()
  const { failures, lastFailure } = await jobs.writer.report()
  expect(await jobs.clientUsers()).toEqual(['raftbase-clients-a'])
  await jobs.kubectl('annotate', 'raftcluster', 'jobs', 'raftbase.io/rotate-client-password=now')
  await expect
    .poll(() => jobs.clientUsers(), { timeout: STEP_MS_MAX, interval: 5000 })
    .toEqual(['raftbase-clients-b'])
  expect(await jobs.writer.acknowledges(20)).toMatchObject({ failures, lastFailure })
  expect(await jobs.clientRestarts()).toEqual(pods)
})

test('hibernation stops the client pods, and their count returns', async () => {
  await jobs.change({ replicas: 0 })
  await jobs.cluster.shows('hibernation', STEP_MS_MAX, (one) => one.status?.phase === 'Hibernated')
  expect(await jobs.clientImages()).toEqual([])
  await jobs.change({ replicas: 3 })
  await jobs.hasClients(COUNT)
  await jobs.clientsWork()
})

test('the client pods leave', async () => {
  await expectScalingWithoutFailure(0)
  expect(await jobs.clientImages()).toEqual([])
})
