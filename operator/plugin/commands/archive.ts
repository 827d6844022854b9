// `archive` runs a command in the archiver's pod, because only that pod has the storage's
// credentials or volume.

import { spawnSync } from 'node:child_process'
import { posix } from 'node:path'
import { EXIT_CLEAN, EXIT_FAILED } from '../../../lib/process/exit-codes.ts'
import { ARCHIVER_CONTAINER, archiveFolder, archiverName } from '../../src/api/archive.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import {
  encryptionFlags,
  locationAccess,
  withArchiveKey,
} from '../../src/resources/backup-location.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure } from '../failure.ts'
import type { Flags } from '../flags.ts'
import { connectionFlags } from '../kube/connection.ts'

const TIMEOUT_MS = 600_000

export const ARCHIVE: Command = {
  name: 'archive',
  argument: '[NAME]',
  summary: "Show a cluster's archive, or choose the history that goes on",
  description:
    'Shows the timelines of the archive, with the spans that can be restored and their gaps. ' +
    "It works through the archiver's pod, which must be running.",
  examples: ['demo', 'demo --backups', 'demo --hand-over 3f9c0d27a1b84e65-1'],
  flags: [
    { name: 'backups', help: "list the cluster's snapshot files beside the archive instead" },
    {
      name: 'hand-over',
      value: 'TIMELINE',
      help: 'let this timeline go on; the others count as replaced, and expire',
    },
  ],
  permissions: 'get deployments; get and list pods; get and create pods/exec',
  run,
}

async function run({ api, name, flags }: Invocation): Promise<number> {
  const cluster = await findCluster(api, name)
  const archiver = `deployment/${archiverName(cluster.metadata.name)}`
  const target = [archiver, `--namespace=${api.namespace}`, `--container=${ARCHIVER_CONTAINER}`]
  const command = ['raftbase', ...archiverArguments(cluster, flags)]
  const args = ['exec', ...connectionFlags(flags), ...target, '--', ...command]
  const { error, status } = spawnSync('kubectl', args, { stdio: 'inherit', timeout: TIMEOUT_MS })
  if (error === undefined) return status === 0 ? EXIT_CLEAN : EXIT_FAILED
  throw new Failure('broken', `the command in ${archiver} did not finish: ${error.message}`)
}

export function archiverArguments({ metadata, spec }: RaftCluster, flags: Flags): string[] {
  const timeline = flags.text('hand-over')
  if (timeline !== undefined && flags.isSet('backups')) {
    throw new Failure('usage', 'give --backups or --hand-over, not both')
  }
  const { backup } = spec
  if (backup?.archive === undefined) {
    throw new Failure('refused', `${metadata.name} has no archive: set spec.backup.archive`)
  }
  const folder = archiveFolder(metadata)
  const accessTo = (path: string) => locationAccess(backup, path, { readOnly: false })
  if (flags.isSet('backups')) return ['backup', 'list', ...accessTo(posix.dirname(folder)).args]
  if (timeline === undefined) return ['archive', 'status', ...accessTo(folder).args]
  const { args } = withArchiveKey(accessTo(folder), backup.archive.encryptionKeySecretRef)
  return ['archive', 'hand-over', ...args, ...encryptionFlags(backup), `--timeline=${timeline}`]
}
