// Runs the drill "Get deleted keys back" with an encrypted archive on a real S3 server. TLS and users
// are turned on under the running archiver. Then the bucket hangs and is taken away, and a second
// cluster is restored from a ReadWriteOnce claim after its RaftCluster is gone.

import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { Plugin } from '../../operator/plugin/support/plugin.ts'
import { hasS3Server, S3_BUCKET, S3_KEYS, S3_SERVER } from '../../support/s3-server.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { drill } from '../support/drills.ts'
import { apply, kubectl, listObjects } from '../support/kubectl.ts'
import { PodProcess } from '../support/pod-process.ts'
import { condition, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'
import { S3_POD, startS3Pod, stopS3Pod } from '../support/s3-pod.ts'

const NAMESPACE = namespaceOf('archive')
const IN = `--namespace=${NAMESPACE}`
const STEP_MS_MAX = 150_000
const RECOVERY_MS_MAX = 45_000
const POLL = { timeout: 60_000, interval: 1000 }
const DRILL = 'Get deleted keys back'

const demo = RaftCluster.named(NAMESPACE, 'demo', 3)
const earlier = RaftCluster.named(NAMESPACE, 'earlier', 1)
let plugin: Plugin

function secret(name: string, stringData: object): Promise<void> {
  return apply(NAMESPACE, { apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData })
}

function change(name: string, spec: object): Promise<string> {
  return kubectl(['patch', 'raftcluster', name, IN, '--type=merge', '-p', JSON.stringify({ spec })])
}

async function archiveIs(cluster: RaftCluster, reason: string, timeoutMs = STEP_MS_MAX) {
  return cluster.shows(`ArchiveHealthy to say ${reason}`, timeoutMs, (seen) => {
    const found = condition(seen, 'ArchiveHealthy')
    return found?.reason === reason && found.observedGeneration === seen.metadata.generation
  })
}

/** The archiver is created once its cluster is ready, and replaced when auth is turned on. */
async function archiverHasItsLogin(cluster: RaftCluster): Promise<void> {
  await cluster.shows(
    'users',
    STEP_MS_MAX,
    (seen) => condition(seen, 'AuthReady')?.status === 'True',
  )
  await cluster.becomesReady(STEP_MS_MAX)
  const deployment = `deployment/${cluster.name}-archive`
  await kubectl(['wait', '--for=create', deployment, IN])
  await kubectl(['rollout', 'status', deployment, IN])
  // kubectl exec could choose a pod that is ending.
  const label = `raftbase.io/archiver=${cluster.name}`
  await expect.poll(() => listObjects(NAMESPACE, 'pods', label), POLL).toHaveLength(1)
}

describe.runIf(hasS3Server('the archive on kind'))('the archive', { timeout: 480_000 }, () => {
  beforeAll(async () => {
    const update = { minHealthySeconds: 1 }
    await RaftCluster.create(NAMESPACE, 'demo', {
      replicas: 3,
      storage: { whenDeleted: 'Delete' },
      update,
    })
    plugin = await Plugin.build()
    vi.stubEnv('PATH', plugin.env['PATH'])
    const { endpoint, caCertificate } = await startS3Pod(NAMESPACE, S3_SERVER!)
    await secret('root', { password: 'a-long-password' })
    await secret('archive-key', { key: randomBytes(32).toString('base64') })
    await secret('s3', {
      AWS_ACCESS_KEY_ID: S3_KEYS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: S3_KEYS.secretAccessKey,
      'ca.crt': caCertificate,
    })
    const keys = { name: 's3' }
    const s3 = { endpoint, bucket: S3_BUCKET, credentialsSecretRef: keys, caSecretRef: keys }
    await change('demo', { backup: { s3 } })
    await demo.becomesReady(STEP_MS_MAX)
  }, 480_000)

  beforeEach(({ onTestFailed }) => onTestFailed(() => printDiagnostics(NAMESPACE)))

  afterAll(async () => {
    await Promise.all([
      plugin?.remove(),
      stopS3Pod(NAMESPACE),
      kubectl(['delete', 'raftclusters,raftbackups', '--all', IN], { timeoutMs: STEP_MS_MAX }),
    ])
  })

  test('archiving starts without a member restart, and continues when TLS and auth are enabled', async () => {
    const before = await demo.podFingerprints()
    const others = { '"archive":{}': '"archive":{"encryptionKeySecretRef":{"name":"archive-key"}}' }
    expect(await drill(NAMESPACE, DRILL, { others })).toMatch(/^Window: .* revisions \d+ to \d+$/m)
    expect(await demo.podFingerprints()).toEqual(before)
    await change('demo', {
      tls: { client: { source: 'SelfManaged' } },
      auth: { enabled: true, rootCredentialsSecretRef: { name: 'root' } },
    })
    await archiverHasItsLogin(demo)
    await archiveIs(demo, 'Archiving')
  })

  test('deleted keys come back from history, from the archive, and in a new cluster', async () => {
    const printed = await drill(NAMESPACE, DRILL, { step: 1 })
    expect(printed.match(/^paid$/gm)).toHaveLength(3)
  })

  test('the condition clears soon after a bucket that hung answers again', async () => {
    const bucket = await PodProcess.of(NAMESPACE, S3_POD, 's3')
    await bucket.freeze()
    try {
      await demo.shows('a request that timed out', STEP_MS_MAX, (seen) => {
        const found = condition(seen, 'ArchiveHealthy')
        return found?.reason === 'ArchiveLate' && found.message.includes('STORAGE_UNREACHABLE')
      })
    } finally {
      await bucket.thaw()
    }
    const seen = await archiveIs(demo, 'Archiving', RECOVERY_MS_MAX)
    expect(condition(seen, 'ArchiveHealthy')?.status).toBe('True')
  })

  test('an unreachable bucket causes a condition and an event, and the cluster stays ready', async () => {
    await stopS3Pod(NAMESPACE)
    const seen = await archiveIs(demo, 'ArchiveLate')
    expect(condition(seen, 'ArchiveHealthy')?.message).toContain('STORAGE_UNREACHABLE')
    expect(condition(seen, 'Ready')?.status).toBe('True')
    const events = ['events', IN, '--for=raftcluster/demo', '--types=Warning']
    await expect.poll(() => kubectl(events), POLL).toContain('ArchiveLate')
  })

  test('a claim is shared with a backup, and a deleted cluster returns from it', async () => {
    await apply(NAMESPACE, {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'backups' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '256Mi' } } },
    })
    const backup = { s3: null, pvc: { claimName: 'backups' } }
    await change('demo', { backup, replicas: 0 })
    await change('earlier', { backup })
    const before = (await archiveIs(earlier, 'Archiving')).status?.archive
    await plugin.must(`backup earlier ${IN}`)
    await earlier.delete(90_000)
    const source = `--from ${before?.url} --to latest --key-secret archive-key`
    await plugin.must(`restore earlier ${IN} ${source} --like demo --replicas 1 --wait=false`)
    await archiverHasItsLogin(earlier)
    const after = (await archiveIs(earlier, 'Archiving')).status?.archive
    expect(after?.url).toBe(before?.url)
    expect(after?.timeline).not.toBe(before?.timeline)
    await plugin.must(`archive earlier ${IN} --hand-over ${after?.timeline}`)
    expect(await plugin.must(`archive earlier ${IN}`)).toContain(before?.timeline)
    expect(await plugin.must(`archive earlier ${IN} --backups`)).toMatch(/earlier-.*\.snap/)
    const get = ['exec', 'deployment/earlier-archive', IN, '--', 'raftbase', 'get', '/orders/1']
    expect(await kubectl(get)).toContain('paid')
    expect(await kubectl(['get', 'deployments', IN, '-o', 'name'])).not.toContain('demo-archive')
  })
})
