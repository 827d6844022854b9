// `backup` creates a RaftBackup and waits for its result.

import { defined } from '../../../lib/defined.ts'
import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { isGood, type RaftBackup, readRaftBackup } from '../../src/api/backup.ts'
import type { BackupLocation } from '../../src/api/crd-types.gen.ts'
import type { KubeObject } from '../../src/api/kube-object.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { apiVersionOf, RAFT_BACKUP_SCHEDULES, RAFT_BACKUPS } from '../../src/api/resource-types.ts'
import { findCluster, referringTo } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import { placeOf, refuseStrayS3Flags, S3_FLAGS } from '../location.ts'
import { tableOf } from '../output.ts'
import { WAIT_FLAGS, waitFor, waitMsOf } from '../wait.ts'

export const BACKUP: Command = {
  name: 'backup',
  argument: '[NAME]',
  summary: 'Take a backup now',
  description:
    'Creates a RaftBackup and waits for its result. Without --to, the backup goes to spec.backup of ' +
    'the RaftCluster, or else to the location of its schedule.',
  examples: [
    'demo',
    'demo --to pvc://backups/prod',
    'demo --to s3://bucket/prod --s3-secret s3-keys',
  ],
  flags: [
    {
      name: 'name',
      value: 'NAME',
      help: 'name of the RaftBackup (default: cluster name and time)',
    },
    { name: 'to', value: 'PLACE', help: 's3://BUCKET/PREFIX or pvc://CLAIM/FOLDER' },
    ...S3_FLAGS,
    { name: 'verify', help: '--verify=false skips the test restore' },
    ...WAIT_FLAGS,
    OUTPUT_FLAG,
  ],
  permissions: 'create and get raftbackups; list raftbackupschedules',
  run,
}

/** With the timestamp appended, the name reaches a RaftBackup's limit of 55 characters. */
const STEM_LENGTH_MAX = 39

async function run(invocation: Invocation): Promise<number> {
  const { api, name, flags, output } = invocation
  const timeoutMs = waitMsOf(flags)
  refuseStrayS3Flags(flags, 'to')
  const cluster = await findCluster(api, name)
  if (cluster.spec.replicas === 0) {
    throw new Failure(
      'refused',
      `${cluster.metadata.name} is hibernated: set spec.replicas to wake it first`,
    )
  }
  const location = await locationOf(cluster, invocation)
  const time = new Date(api.nowMs())
    .toISOString()
    .slice(0, 19)
    .replaceAll(/[-:]/g, '')
    .replace('T', '-')
  const object = await api.create<KubeObject>(RAFT_BACKUPS, {
    apiVersion: apiVersionOf(RAFT_BACKUPS),
    kind: RAFT_BACKUPS.kind,
    metadata: {
      name: flags.text('name') ?? `${cluster.metadata.name.slice(0, STEM_LENGTH_MAX)}-${time}`,
    },
    spec: {
      clusterRef: { name: cluster.metadata.name },
      location,
      verify: flags.text('verify') !== 'false',
    },
  })
  const format = flags.text('output')
  if (format === undefined)
    await output.lines([`raftbackup.raftbase.io/${object.metadata.name} created`])
  const awaited = { type: RAFT_BACKUPS, object, read: readRaftBackup, stepOf }
  const backup =
    timeoutMs === undefined ? undefined : await waitFor(invocation, { ...awaited, timeoutMs })
  if (format !== undefined) await output.data(backup ?? object, format)
  if (backup === undefined) return EXIT_CLEAN
  if (!isGood(backup)) {
    const { verdict, message } = backup.status
    throw new Failure(
      'refused',
      `RaftBackup ${backup.metadata.name} has failed: ${verdict}: ${message}`,
    )
  }
  if (format === undefined) await output.lines(summaryOf(backup))
  return EXIT_CLEAN
}

/** Returns undefined to use the RaftCluster's location. */
async function locationOf(
  cluster: RaftCluster,
  { api, flags }: Invocation,
): Promise<BackupLocation | undefined> {
  const to = flags.text('to')
  const accepted = 's3://BUCKET/PREFIX or pvc://CLAIM/FOLDER'
  if (to !== undefined) {
    const place = placeOf(to, flags)
    if (place === undefined) throw new Failure('usage', `--to is "${to}": give ${accepted}`)
    const { s3, pvc } = place.root
    const folder = place.path.replace(/\/+$/, '') || undefined
    if (s3 !== undefined) return { s3: { ...s3, ...defined({ prefix: folder }) } }
    return { pvc: { ...pvc!, ...defined({ subPath: folder }) } }
  }
  if (cluster.spec.backup !== undefined) return undefined
  const { name } = cluster.metadata
  const schedules = await referringTo(api, RAFT_BACKUP_SCHEDULES, name)
  const locations = schedules.flatMap(({ spec }) => spec.location ?? [])
  const count = new Set(locations.map((one) => JSON.stringify(one))).size
  if (count === 1) return locations[0]
  const why = count === 0 ? 'no schedule with a location' : 'schedules with different locations'
  throw new Failure('usage', `${name} has no spec.backup, and ${why}: give --to ${accepted}`)
}

function stepOf({ status: { phase, message } }: RaftBackup): string | undefined {
  if (phase === undefined) return 'waiting for the operator'
  if (phase !== 'Pending' && phase !== 'Running') return undefined
  return message ? `${phase}: ${message}` : phase
}

function summaryOf({ status }: RaftBackup): string[] {
  const rows = Object.entries({
    Verdict: status.verdict,
    File: status.url,
    Size: status.size,
    Revision: status.revision,
    Duration: status.duration,
    'SHA-256': status.sha256,
  })
  return tableOf(
    rows.flatMap(([label, value]) => (value === undefined ? [] : [[`${label}:`, String(value)]])),
  )
}
