// Runs examples/job-queue as a RaftCluster under a client that remembers every acknowledged job. CI
// runs the first test. The nightly run continues with the others on the same cluster.

import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { VERSION } from '../../../member/src/version.ts'
import { runCommand } from '../../support/command.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { ClusterWriter } from '../support/cluster-writer.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { drill } from '../support/drills.ts'
import { JOB_QUEUE_IMAGES as IMAGES } from '../support/job-queue-images.ts'
import { kubectl } from '../support/kubectl.ts'
import { condition, identities, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const ROOT = join(import.meta.dirname, '../../..')
const NAMESPACE = namespaceOf('application')
const STEP_MS_MAX = 240_000
const AS_JOBS = { others: { demo: 'jobs' } }

const cluster = RaftCluster.named(NAMESPACE, 'jobs', 3)
let client: ClusterWriter

beforeAll(async () => {
  await RaftCluster.apply(NAMESPACE, join(ROOT, 'examples/job-queue/raftcluster.yaml'), cluster)
  await change({ update: { minHealthySeconds: 3 } })
  await cluster.becomesReady()
  client = await ClusterWriter.start(NAMESPACE, 'jobs', { addsJobs: true })
})

beforeEach(async ({ onTestFailed }) => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  await client.mark()
})

afterEach(({ task }) => client.settle(task.name))

afterAll(async () => {
  await client?.stop()
  await cluster.delete()
})

function inNamespace(...args: readonly string[]): Promise<string> {
  return kubectl([...args, '--namespace', NAMESPACE], { timeoutMs: STEP_MS_MAX })
}

/** Resolves once the status describes the changed spec. */
async function change(spec: object): Promise<void> {
  const patch = ['patch', 'raftcluster', 'jobs', '--type=merge', '-p', JSON.stringify({ spec })]
  const generation = await inNamespace(...patch, '--output=jsonpath={.metadata.generation}')
  const seen = `--for=jsonpath={.status.observedGeneration}=${generation}`
  await inNamespace('wait', 'raftcluster', 'jobs', seen, '--timeout=2m')
}

async function plugin(...args: readonly string[]): Promise<string> {
  const command = [join(ROOT, 'dist/kubectl-raftbase'), ...args, '--namespace', NAMESPACE]
  const result = await runCommand(process.execPath, command, { timeoutMs: STEP_MS_MAX })
  if (result.code !== 0) throw new Error(`${args[0]} failed\n${result.stdout}${result.stderr}`)
  return result.stdout
}

async function attemptsOfNewestJob(): Promise<number> {
  const { acknowledged } = await client.acknowledges(2)
  const service = `/api/v1/namespaces/${NAMESPACE}/services/jobs-app:http/proxy`
  const text = await kubectl(['get', '--raw', `${service}/jobs/${acknowledged - 1}`])
  return (JSON.parse(text) as { attemptsMax: number }).attemptsMax
}

function running(script: string): object {
  return { application: { args: ['node', '-e', script] } }
}

async function withoutFailures(act: () => Promise<unknown>): Promise<void> {
  const before = await client.acknowledges(2)
  await act()
  const { failures, lastFailure } = await client.acknowledges(2)
  expect({ failures, lastFailure }).toEqual({
    failures: before.failures,
    lastFailure: before.lastFailure,
  })
}

async function rollOut(image: string) {
  await change({ application: { image } })
  return (await cluster.hasSize(3, STEP_MS_MAX)).status?.application?.machines
}

test('new rules wait until their rollout is proven', async () => {
  expect(await inNamespace('get', 'raftclusters')).toMatch(/jobs +3\/3 +jobs-\d +Healthy/)
  expect(await rollOut(IMAGES.newRules)).toMatchObject([{ activeVersion: 1, knownVersion: 2 }])
  expect(await attemptsOfNewestJob()).toBe(5)
})

describe.runIf(IS_NIGHTLY)('in the nightly run', () => {
  beforeAll(async () => {
    const built = await runCommand('make', ['plugin'], { cwd: ROOT, timeoutMs: STEP_MS_MAX })
    if (built.code !== 0) throw new Error(built.stderr)
  })

  test('the old image can return until the rollout is proven', async () => {
    expect(await rollOut(IMAGES.first)).toMatchObject([{ activeVersion: 1, knownVersion: 1 }])
  })

  test('a proven rollout activates its rules', async () => {
    await rollOut(IMAGES.newRules)
    await change({ update: { progressDeadlineSeconds: 60 } })
    await cluster.shows('the new rules', STEP_MS_MAX, ({ status }) => {
      return status?.application?.machines?.[0]?.activeVersion === 2
    })
    expect(await attemptsOfNewestJob()).toBe(6)
  })

  const otherMinor = VERSION.replace(/\.(\d+)\./, (_, minor) => `.${Number(minor) + 1}.`)
  const idling = 'setInterval(() => {}, 1000); process.on("SIGTERM", () => process.exit())'

  test.each([
    ['crashes', running('throw new Error("no database")'), 'Error: no database'],
    ['never starts its member', running(idling), 'calls startMember()'],
    ['embeds another raftbase', { version: otherMinor }, `embeds raftbase ${VERSION}`],
    ['diverges', { application: { image: IMAGES.diverging } }, 'MACHINE_DIVERGED'],
    ['lacks the active rules', { application: { image: IMAGES.first } }, 'LEVEL_UNSUPPORTED'],
  ])('an image that %s is rolled back from its first pod', async (_what, spec, cause) => {
    const before = await cluster.podFingerprints()
    await change({ ...spec, update: { onFailure: 'Rollback' } })
    const failed = await cluster.shows('the rollback', STEP_MS_MAX, (one) => {
      return condition(one, 'UpToDate')?.reason === 'RolledBack'
    })
    await change({ version: VERSION, application: { image: IMAGES.newRules, args: null } })
    await cluster.hasSize(3)
    expect(condition(failed, 'UpToDate')?.message).toContain(cause)
    expect(
      (await cluster.podFingerprints()).filter((fingerprint) => before.includes(fingerprint)),
    ).toHaveLength(2)
  })

  test('the application restarts without a failed request or a rollback window', async () => {
    const before = await cluster.podFingerprints()
    await withoutFailures(() => plugin('restart', 'jobs'))
    expect((await cluster.podFingerprints()).filter((one) => before.includes(one))).toEqual([])
    expect(condition(await cluster.hasSize(3), 'UpToDate')?.message).not.toContain('may go back')
  })

  test.each([5, 3])('the application scales to %i instances', async (replicas) => {
    await withoutFailures(async () => {
      await change({ replicas, update: { progressDeadlineSeconds: 600 } })
      await cluster.hasSize(replicas)
    })
    for (const fingerprint of await cluster.podFingerprints())
      expect(fingerprint).toContain('after 0 restarts')
  })

  test('a lost volume is replaced', async () => {
    const lost = identities(await cluster.hasSize(3))['jobs-1']
    await inNamespace('annotate', 'pvc', 'data-jobs-1', 'raftbase.io/allow=true')
    await inNamespace('delete', 'pvc', 'data-jobs-1', '--wait=false')
    await inNamespace('delete', 'pod', 'jobs-1')
    await cluster.shows('a new member', STEP_MS_MAX, (one) => identities(one)['jobs-1'] !== lost)
    expect((await cluster.hasSize(3)).status?.ready).toBe('3/3')
  })

  test('TLS and users are turned on, and certificates rotate without a restart', async () => {
    await inNamespace('create', 'secret', 'generic', 'root', '--from-literal=password=for-a-test')
    const auth = { enabled: true, rootCredentialsSecretRef: { name: 'root' } }
    const pod = { env: [{ name: 'LEASE_MS', value: '5000' }] }
    await change({ pod, tls: { client: { source: 'SelfManaged' } }, auth })
    const secured = await cluster.hasSize(3, STEP_MS_MAX)
    expect(condition(secured, 'AuthReady')?.status).toBe('True')

    const podsBefore = await cluster.podFingerprints()
    const expiryOf = ({ status }: typeof secured) =>
      status?.certificates?.find(({ role }) => role === 'server')?.notAfter
    await inNamespace('delete', 'secret', 'jobs-server-tls')
    await cluster.shows('a new certificate in every member', STEP_MS_MAX, (one) => {
      const isNew = (expiryOf(one) ?? '') > expiryOf(secured)!
      return isNew && condition(one, 'TLSReady')?.reason === condition(secured, 'TLSReady')?.reason
    })
    expect(await plugin('status', 'jobs')).toContain(IMAGES.newRules)
    await plugin('transfer-leader', 'jobs')
    expect(await cluster.podFingerprints()).toEqual(podsBefore)
  })

  test('a backup is restored with its jobs', async () => {
    const { acknowledged } = await client.report()
    await drill(NAMESPACE, 'Back up to a volume', AS_JOBS)
    await plugin('restore', 'restored', '--backup', 'drill', '--replicas', '1')
    const restored = RaftCluster.named(NAMESPACE, 'restored', 1)
    await restored.becomesReady()
    expect(await client.verify(`/restored/${acknowledged}`)).toBe(acknowledged)
    await restored.delete()
  })

  test('the application hibernates and wakes', async () => {
    await change({ replicas: 0 })
    await cluster.shows('hibernation', STEP_MS_MAX, ({ status }) => status?.phase === 'Hibernated')
    await change({ replicas: 3 })
    expect((await cluster.becomesReady()).status?.ready).toBe('3/3')
  })

  test('the application recovers from a lost majority', async () => {
    // The drill keeps jobs-0, and only the leader is sure to have every acknowledged job.
    await plugin('transfer-leader', 'jobs', '--to', 'jobs-0')
    const before = await cluster.becomesReady()
    await drill(NAMESPACE, 'Recover from a lost majority', AS_JOBS)
    await drill(NAMESPACE, 'Recover from a lost majority', { ...AS_JOBS, step: 1 })
    expect((await cluster.becomesReady()).status?.clusterId).not.toBe(before.status?.clusterId)
  })
})
