// The previous release's operator creates a plain cluster and an application. This version's chart
// takes them over, and both upgrade, roll back and upgrade for good, while clients write.

import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { FEATURE_LEVEL } from '../../../member/src/store/apply/request.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { VERSION } from '../../../member/src/version.ts'
import { ClusterWriter } from '../support/cluster-writer.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { JOB_QUEUE_IMAGES } from '../support/job-queue-images.ts'
import { kubectl } from '../support/kubectl.ts'
import { installPreviousOperator, replaceChart } from '../support/operator-release.ts'
import { PREVIOUS } from '../support/previous-release.ts'
import { identities, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('released')
const STEP_MS_MAX = 300_000

const plain = RaftCluster.named(NAMESPACE, 'demo', 3)
const jobs = RaftCluster.named(NAMESPACE, 'jobs', 3)
let writers: readonly ClusterWriter[] = []

function ofBoth<T>(act: (cluster: RaftCluster) => Promise<T>): Promise<T[]> {
  return Promise.all([plain, jobs].map(act))
}

/** Resolves once the operator has acted on the changed spec, and the cluster is healthy again. */
async function change(cluster: RaftCluster, spec: object): Promise<void> {
  const target = ['raftcluster', cluster.name, '--namespace', NAMESPACE]
  const patch = ['patch', ...target, '--type=merge', '-p', JSON.stringify({ spec })]
  const generation = await kubectl([...patch, '--output=jsonpath={.metadata.generation}'])
  const seen = `--for=jsonpath={.status.observedGeneration}=${generation}`
  await kubectl(['wait', ...target, seen, '--timeout=2m'], { timeoutMs: STEP_MS_MAX })
  await cluster.hasSize(3, STEP_MS_MAX)
}

async function rollOut(version: string, image: string): Promise<void> {
  await Promise.all([change(plain, { version }), change(jobs, { version, application: { image } })])
}

function members(): Promise<unknown[]> {
  return ofBoth(async (one) => identities((await one.get())!))
}

function rollbackVersions(): Promise<unknown[]> {
  return ofBoth(async (one) => (await one.get())!.status!.rollbackVersion)
}

async function expectMembers(version: string, featureLevel: number): Promise<void> {
  const statuses = (await ofBoth((one) => one.memberStatuses())).flat() as Status[]
  expect(statuses).toMatchObject(Array.from({ length: 6 }, () => ({ version, featureLevel })))
}

beforeAll(async () => {
  await installPreviousOperator()
  const spec = {
    replicas: 3,
    version: PREVIOUS.version,
    storage: { whenDeleted: 'Delete' },
    update: { minHealthySeconds: 2 },
  }
  const application = { image: PREVIOUS.images.jobQueue, ports: [{ name: 'http', port: 3000 }] }
  await RaftCluster.create(NAMESPACE, plain.name, spec)
  await RaftCluster.create(NAMESPACE, jobs.name, { ...spec, application })
  await ofBoth((one) => one.hasSize(3, STEP_MS_MAX))
  writers = await ofBoth(({ name }) =>
    ClusterWriter.start(NAMESPACE, name, { addsJobs: name === jobs.name }),
  )
})

beforeEach(async ({ onTestFailed }) => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  for (const writer of writers) await writer.mark()
})

afterEach(async ({ task }) => {
  for (const writer of writers) await writer.settle(task.name)
})

afterAll(async () => {
  await replaceChart()
  for (const writer of writers) await writer.stop()
  await ofBoth((one) => one.delete())
})

test('the new operator takes over without a restart', async () => {
  const before = await ofBoth((one) => one.podFingerprints())
  await replaceChart()
  // A change that needs no restart shows that the new operator has reconciled the cluster.
  await ofBoth((one) => change(one, { update: { minHealthySeconds: 3 } }))
  await expectMembers(PREVIOUS.version, PREVIOUS.featureLevel)
  expect(await ofBoth((one) => one.podFingerprints())).toEqual(before)
})

test('the members upgrade, and roll back while the window is open', async () => {
  const before = await members()
  await rollOut(VERSION, JOB_QUEUE_IMAGES.first)
  await expectMembers(VERSION, PREVIOUS.featureLevel)
  await rollOut(PREVIOUS.version, PREVIOUS.images.jobQueue)
  await expectMembers(PREVIOUS.version, PREVIOUS.featureLevel)
  expect(await members()).toEqual(before)
}, 900_000)

test('the operator finalizes the upgrade when the window closes', async () => {
  await rollOut(VERSION, JOB_QUEUE_IMAGES.first)
  expect(await rollbackVersions()).toEqual([PREVIOUS.version, PREVIOUS.version])
  await ofBoth((one) => change(one, { update: { progressDeadlineSeconds: 60 } }))
  // In a release without a new feature level, only the status shows that the window has closed.
  await expect
    .poll(rollbackVersions, { timeout: STEP_MS_MAX, interval: 2000 })
    .toEqual([undefined, undefined])
  await expect
    .poll(() => ofBoth((one) => one.ask<Status>('/v1/status')), {
      timeout: STEP_MS_MAX,
      interval: 2000,
    })
    .toMatchObject([{ featureLevel: FEATURE_LEVEL }, { featureLevel: FEATURE_LEVEL }])
}, 900_000)
