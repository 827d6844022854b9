// `restore` creates a new RaftCluster from a backup. It never changes an existing one.

import { REVISION_CLOCKS } from '../../../lib/revision-raise.ts'
import { defined } from '../../../lib/defined.ts'
import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { isGood, type RaftBackup, readRaftBackup } from '../../src/api/backup.ts'
import { conditionOf } from '../../src/api/conditions.ts'
import type { RaftClusterSpec, RestoreSpec } from '../../src/api/crd-types.gen.ts'
import type { KubeObject } from '../../src/api/kube-object.ts'
import { withoutManualLink } from '../../src/api/manual-links.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { apiVersionOf, RAFT_BACKUPS, RAFT_CLUSTERS } from '../../src/api/resource-types.ts'
import { VERSION } from '../../src/version.ts'
import { backupsOf, clusterOf } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import { type Flags, OUTPUT_FLAG } from '../flags.ts'
import type { KubeApi } from '../kube/api.ts'
import { placeOf, refuseStrayS3Flags, S3_FLAGS } from '../location.ts'
import { spanOf } from '../output.ts'
import { archiveOf, otherHistoriesOf, POINT_FLAGS, pointOf } from '../point-in-time.ts'
import { WAIT_FLAGS, waitFor, waitMsOf } from '../wait.ts'

export const RESTORE: Command = {
  name: 'restore',
  argument: 'NEW_NAME',
  summary: 'Create a new cluster from a backup or a point in time',
  description:
    'Creates a new RaftCluster from a backup or an archive, and waits until it is ready. It copies the ' +
    'spec of the source cluster, if that still exists. Existing clusters are never changed.',
  examples: [
    'copy --latest demo',
    'copy --archive demo --to 2027-01-31T14:05:00Z',
    'demo --from s3://bucket/prod/demo/archive --to latest --s3-secret s3-keys',
    'copy --backup demo-20260101-030000 --dry-run > copy.yaml',
    'demo --from s3://bucket/prod/demo.snap --s3-secret s3-keys',
  ],
  flags: [
    { name: 'backup', value: 'NAME', help: 'from this RaftBackup' },
    {
      name: 'latest',
      value: 'CLUSTER',
      help: 'from the newest successful RaftBackup of this cluster',
    },
    { name: 'from', value: 'FILE', help: 'from s3://BUCKET/KEY, pvc://CLAIM/PATH or a URL' },
    { name: 'sha256', value: 'HEX', help: 'reject the file unless it has this checksum' },
    { name: 'exact-revision', help: 'do not raise the revision, and so repeat fencing tokens' },
    {
      name: 'revision-clock',
      value: 'CLOCK',
      choices: REVISION_CLOCKS,
      help: 'microseconds, for a backup from before the revisions had 15 digits',
    },
    ...POINT_FLAGS,
    ...S3_FLAGS,
    { name: 'like', value: 'CLUSTER', help: 'copy the spec of this RaftCluster' },
    { name: 'replicas', value: 'COUNT', choices: ['1', '3', '5', '7', '9'], help: 'spec.replicas' },
    { name: 'version', value: 'VERSION', help: 'spec.version' },
    { name: 'storage-size', value: 'SIZE', help: 'spec.storage.size' },
    {
      name: 'dry-run',
      choices: ['true', 'false', 'server', 'client', 'none'],
      help: 'validate and print the RaftCluster without creating it',
    },
    ...WAIT_FLAGS,
    OUTPUT_FLAG,
  ],
  permissions: 'create raftclusters; get and list raftbackups',
  run,
}

/**
 * These fields apply only to the old cluster. Its Service annotations could send its clients to the
 * new one.
 */
const NOT_COPIED = ['bootstrap', 'recovery', 'paused', 'services']

async function run(invocation: Invocation): Promise<number> {
  const { api, name, flags, output } = invocation
  if (name === undefined) throw new Failure('usage', 'restore needs a name for the new RaftCluster')
  const timeoutMs = waitMsOf(flags)
  const { restore, backup, others } = await sourceOf(api, flags)
  if ((await existing(api, name)) !== undefined) {
    throw new Failure(
      'refused',
      `RaftCluster ${name} exists, and a restore creates a new one: give another name`,
    )
  }
  const model = await modelOf(api, flags, backup)
  const exact = flags.isSet('exact-revision') ? { exactRevision: true } : {}
  const isMicroseconds = flags.text('revision-clock') === 'microseconds'
  const clock = isMicroseconds ? { revisionClock: 'Microseconds' } : {}
  const manifest = {
    apiVersion: apiVersionOf(RAFT_CLUSTERS),
    kind: RAFT_CLUSTERS.kind,
    metadata: { name, namespace: api.namespace },
    spec: {
      ...specOf(flags, model, backup),
      bootstrap: { restore: { ...restore, ...exact, ...clock } },
    },
  }
  const dryRun = flags.text('dry-run') ?? 'none'
  const isDryRun = dryRun !== 'none' && dryRun !== 'false'
  const object =
    dryRun === 'client'
      ? manifest
      : await api.create<KubeObject>(RAFT_CLUSTERS, manifest, { isDryRun })
  if (restore.pointInTime !== undefined)
    output.remark(`From the archive ${restore.object}, up to ${restore.pointInTime.to}.`)
  for (const remark of remarksOn(backup, model, api.nowMs())) output.remark(remark)
  if (flags.text('timeline') === undefined && others !== undefined)
    output.remark(`warning: the archive has other histories, which need --timeline: ${others}`)
  const format = flags.text('output')
  if (isDryRun) {
    output.remark('Dry run: nothing was created, and the file was not read.')
    await output.data(manifest, format ?? 'yaml')
    return EXIT_CLEAN
  }
  if (format === undefined) await output.lines([`raftcluster.raftbase.io/${name} created`])
  const awaited = { type: RAFT_CLUSTERS, object, read: clusterOf, stepOf }
  const cluster =
    timeoutMs === undefined ? undefined : await waitFor(invocation, { ...awaited, timeoutMs })
  if (format !== undefined) await output.data(cluster ?? object, format)
  if (cluster === undefined) return EXIT_CLEAN
  const { restore: outcome, ready } = cluster.status
  if (outcome?.phase !== 'Completed' || cluster.status.phase === 'Failed') {
    const why = outcome?.phase === 'Failed' ? outcome.message : whyNotReady(cluster)
    throw new Failure(
      'refused',
      `the restore has failed: ${why}\nSee "kubectl raftbase status ${name} ${api.where}".`,
    )
  }
  if (format === undefined)
    await output.lines([
      `${name} is restored from revision ${outcome.revision}: ${ready} members are ready`,
    ])
  return EXIT_CLEAN
}

async function sourceOf(
  api: KubeApi,
  flags: Flags,
): Promise<{ restore: RestoreSpec; backup?: RaftBackup; others?: string | undefined }> {
  const [named, latest, from, archive] = ['backup', 'latest', 'from', 'archive'].map((flag) =>
    flags.text(flag),
  )
  if ([named, latest, from, archive].filter((one) => one !== undefined).length !== 1) {
    throw new Failure(
      'usage',
      'give one of --backup NAME, --latest CLUSTER, --archive CLUSTER and --from FILE',
    )
  }
  refuseStrayS3Flags(flags, 'from')
  const pointInTime = await pointOf(api, flags)
  if (pointInTime !== undefined) {
    if (from !== undefined)
      return { restore: { ...fileOf(from.replace(/\/+$/, ''), flags), pointInTime } }
    const object = await existing(api, archive!)
    const restore = archiveOf(archive!, object, pointInTime)
    return { restore, others: otherHistoriesOf(clusterOf(object!)) }
  }
  const checksum = defined({ sha256: flags.text('sha256')?.toLowerCase() })
  if (from !== undefined) return { restore: { ...fileOf(from, flags), ...checksum } }
  const backup =
    named === undefined
      ? (await backupsOf(api, latest!)).find(isGood)
      : readRaftBackup(await api.get(RAFT_BACKUPS, named))
  const list = `"kubectl get raftbackups ${api.where}" lists all`
  if (backup === undefined) {
    const files = `files outlive their RaftBackups, so look for ${api.namespace}/${latest}/*.snap at the backup location, and give one with --from`
    throw new Failure('notFound', `${latest} has no completed RaftBackup: ${list}; ${files}`)
  }
  if (!isGood(backup)) {
    const { phase = 'Pending' } = backup.status
    const state = phase === 'Completed' ? 'being discarded' : phase
    throw new Failure(
      'refused',
      `RaftBackup ${named} is ${state}: give one that is Completed; ${list}`,
    )
  }
  return { restore: { backupRef: { name: backup.metadata.name }, ...checksum }, backup }
}

function fileOf(from: string, flags: Flags): RestoreSpec {
  if (/^https?:\/\//.test(from)) return { url: from }
  const place = placeOf(from, flags)
  if (place !== undefined && /[^/]$/.test(place.path))
    return { location: place.root, object: place.path }
  const accepted = 's3://BUCKET/KEY, pvc://CLAIM/PATH or an https:// URL'
  throw new Failure('usage', `--from is "${from}": give a file that pods can reach, as ${accepted}`)
}

async function existing(api: KubeApi, name: string): Promise<KubeObject | undefined> {
  const found = await orFailure(api.get(RAFT_CLUSTERS, name))
  if (!isFailure(found)) return found
  if (found.kind === 'notFound') return undefined
  throw found
}

function modelOf(
  api: KubeApi,
  flags: Flags,
  backup: RaftBackup | undefined,
): Promise<KubeObject | undefined> {
  const like = flags.text('like') ?? flags.text('archive')
  if (like !== undefined) return api.get(RAFT_CLUSTERS, like)
  return backup === undefined
    ? Promise.resolve(undefined)
    : existing(api, backup.spec.clusterRef.name)
}

function specOf(
  flags: Flags,
  model: KubeObject | undefined,
  backup: RaftBackup | undefined,
): object {
  const fields = Object.entries(model?.['spec'] ?? {}).filter(
    ([field]) => !NOT_COPIED.includes(field),
  )
  const copied: Partial<RaftClusterSpec> = Object.fromEntries(fields)
  const status = model === undefined ? undefined : clusterOf(model).status
  const size = flags.text('storage-size')
  return {
    ...copied,
    ...(model !== undefined && hasProvidedCa(clusterOf(model)) && { tls: selfManaged(copied.tls) }),
    ...(status?.application?.failed && { application: status.application.proven?.application }),
    replicas: flags.count('replicas', 9) ?? (copied.replicas || status?.hibernatedReplicas) ?? 3,
    // A requested version that was rolled back does not start, so the running one is copied.
    version:
      flags.text('version') ??
      (status?.failedVersion === undefined ? copied.version : status.version) ??
      backup?.status.serverVersion ??
      VERSION,
    ...(size === undefined ? {} : { storage: { ...copied.storage, size } }),
  }
}

/** The status lists no CA for a cluster whose Secrets hold the members' own certificates. */
function hasProvidedCa({ spec: { tls }, status: { certificates = [] } }: RaftCluster): boolean {
  if ((tls?.client ?? tls?.peer)?.source !== 'Secret') return false
  return certificates.length === 0 || certificates.some(({ role }) => role === 'authority')
}

/** With the original's CA, every certificate of the copy would also log in to the original. */
function selfManaged(tls: RaftClusterSpec['tls']): object {
  const parts = Object.entries(tls ?? {}).map(([use, part]) => [
    use,
    defined({ ...part, source: 'SelfManaged', secretRef: undefined }),
  ])
  return Object.fromEntries(parts)
}

function remarksOn(
  backup: RaftBackup | undefined,
  model: KubeObject | undefined,
  nowMs: number,
): string[] {
  const remarks: string[] = []
  if (backup !== undefined) {
    const { revision, completionTime = '', verified } = backup.status
    const age = spanOf(nowMs - Date.parse(completionTime))
    const verification = verified === true ? 'verified' : 'not verified'
    remarks.push(
      `From RaftBackup ${backup.metadata.name}: revision ${revision}, ${age} old, ${verification}.`,
    )
  }
  if (model === undefined) {
    const remedy = 'use --like, or edit what --dry-run prints'
    return [
      ...remarks,
      `warning: the new cluster has the default spec, without TLS and spec.auth; for another ${remedy}`,
    ]
  }
  remarks.push(`With the spec of ${model.metadata.name}, except for its Services.`)
  const { tls } = clusterOf(model).spec
  if (hasProvidedCa(clusterOf(model))) {
    remarks.push('With a CA of its own. To share the original CA, edit what --dry-run prints.')
  } else if ((tls?.client ?? tls?.peer)?.source === 'Secret') {
    remarks.push('warning: the certificates in the Secrets of spec.tls need the new names')
  }
  return remarks
}

function stepOf(cluster: RaftCluster): string | undefined {
  const { restore, phase, conditions } = cluster.status
  if (restore?.phase === 'Failed' || phase === 'Failed') return undefined
  if (restore !== undefined && restore.phase !== 'Completed')
    return `${restore.phase}: ${withoutManualLink(restore.message)}`
  const isReady = conditionOf(conditions, 'Ready')?.status === 'True'
  return isReady ? undefined : whyNotReady(cluster)
}

function whyNotReady({ status }: RaftCluster): string {
  const ready = conditionOf(status.conditions, 'Ready')
  if (ready === undefined) return 'waiting for the operator'
  if (ready.status !== 'True') return `${ready.reason}: ${withoutManualLink(ready.message)}`
  return 'the operator has created an EMPTY cluster, because it is too old for restores: upgrade it, and delete this cluster'
}
