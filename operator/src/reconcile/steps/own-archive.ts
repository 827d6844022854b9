// Implements `spec.backup.archive.restoreOnCreate`. A new cluster is planned as if its spec asked
// for a restore of its own archive, until the restore's check reports that there is no archive.
// The status then latches an ordinary bootstrap, so the archive is consulted only once.

import { defined } from '../../../../lib/defined.ts'
import { archiveFolder, locationOf, restoresOnCreate } from '../../api/archive.ts'
import { type Facts, gatherFacts } from '../facts/facts.ts'
import { restoreOf } from './restore.ts'

export function withOwnArchive(facts: Facts): Facts {
  const { cluster, observed, history } = facts
  const { spec, status, metadata } = cluster
  if (!restoresOnCreate(spec) || status.clusterId !== undefined) return facts
  const isBegun = hasBegunRestore(facts)
  if (history !== 'none' && !isBegun) return facts
  const { encryptionKeySecretRef } = spec.backup?.archive ?? {}
  const restore = defined({
    location: locationOf(spec.backup),
    object: archiveFolder(metadata),
    pointInTime: defined({ to: 'latest', encryptionKeySecretRef }),
  })
  const asked = { ...cluster, spec: { ...spec, bootstrap: { restore } } }
  const restoring = gatherFacts({ ...observed, cluster: asked, isRestoreImplied: true })
  return !isBegun && restoreOf(restoring).isArchiveEmpty === true ? facts : restoring
}

/** Each of these records can be lost, and a restore must then not become an empty cluster. */
function hasBegunRestore({ cluster, recorded, observed, token }: Facts): boolean {
  return (
    cluster.status.restore?.sha256 !== undefined ||
    recorded?.restored === true ||
    observed.claims.some((claim) => claim.clusterUid === token && claim.restoredFrom !== undefined)
  )
}
