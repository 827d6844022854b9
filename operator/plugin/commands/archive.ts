// `archive` runs a command in the archiver's pod, because only that pod has the storage's
// credentials or volume.

import { spawnSync } from 'node:child_process'
import { posix } from 'node:path'
import { EXIT_CLEAN, EXIT_FAILED } from '../../../lib/process/exit-codes.ts'
import { ARCHIVER_CONTAINER, archiverName } from '../../src/api/archive.ts'
import { encryptionFlags } from '../../src/api/backup.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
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

export function archiverArguments({ metadata, spec, status }: RaftCluster, flags: Flags): string[] {
  const timeline = flags.text('hand-over')
  if (timeline !== undefined && flags.isSet('backups')) {
    throw new Failure('usage', 'give --backups or --hand-over, not both')
  }
  if (spec.backup === undefined || status.archive === undefined) {
    const remedy = 'set spec.backup.archive, and wait for the operator'
    throw new Failure('refused', `${metadata.name} has no archive: ${remedy}`)
  }
  // The operator, whose version may differ, says where it has mounted the credentials.
  const [location = '', ...access] = status.archive.undoFlags
    .replace('--archive=', '')
    .split(/ (?=--)/)
  const withoutKey = access.filter((flag) => !flag.startsWith('--encryption-key-file='))
  if (flags.isSet('backups')) return ['backup', 'list', posix.dirname(location), ...withoutKey]
  if (timeline === undefined) return ['archive', 'status', location, ...withoutKey]
  const choice = [...encryptionFlags(spec.backup), `--timeline=${timeline}`]
  return ['archive', 'hand-over', location, ...access, ...choice]
}
