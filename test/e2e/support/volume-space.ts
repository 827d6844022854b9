// kind's volumes are directories on the container engine's disk, so the members report that disk's
// free space as their own. On a nearly full disk, every RaftCluster is Degraded with the reason
// StorageNearFull, and every scenario times out while it waits for a healthy one.

import { LEFT_RATIO } from '../../../operator/src/api/space.ts'
import { onNode, workerNodes } from './nodes.ts'

const VOLUMES_DIRECTORY = '/var/local-path-provisioner'
const GIB = 2 ** 30
/** This allows for what the scenarios write after the images are loaded. */
const HEADROOM_BYTES = 2 * GIB

/**
 * Moves the volumes to a tmpfs if the disk is too full. A run that needs a disk fails instead:
 * a tmpfs does not survive a restart of its node, and its fsync takes no time.
 */
export async function ensureVolumeSpace({ needsDisk }: { needsDisk: boolean }): Promise<void> {
  const workers = await workerNodes()
  // All nodes share one disk, which may be in a virtual machine.
  const usage = await onNode(workers[0]!, ['stat', '--file-system', '--format=%b %a %S', '/var'])
  const [blocks, freeBlocks, blockBytes] = usage.split(' ').map(Number) as [number, number, number]
  const missingBytes = (blocks * LEFT_RATIO.begins - freeBlocks) * blockBytes + HEADROOM_BYTES
  if (missingBytes <= 0) return

  const problem =
    "The container engine's disk is so full that every RaftCluster would report StorageNearFull. " +
    `Free at least ${Math.ceil(missingBytes / GIB)} GiB. An interrupted run leaves its cluster ` +
    'behind, and `kind get clusters` lists those.'
  if (needsDisk) throw new Error(problem)
  console.warn(`!!! LEFT OUT: volumes on disk; this run keeps them in memory. ${problem}`)
  for (const worker of workers) {
    await onNode(worker, ['mkdir', '--parents', VOLUMES_DIRECTORY])
    await onNode(worker, [
      'mount',
      '--types=tmpfs',
      '--options=size=2g',
      'tmpfs',
      VOLUMES_DIRECTORY,
    ])
  }
}
