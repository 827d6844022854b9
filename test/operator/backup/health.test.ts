// Tests what a recreated cluster says about the backups of its predecessor.

import { expect, test } from 'vitest'
import { readRaftBackup } from '../../../operator/src/api/backup.ts'
import { backupHealth } from '../../../operator/src/api/backup-health.ts'

test("an earlier cluster's backup is named, and does not count as this cluster's", () => {
  const backup = readRaftBackup({
    apiVersion: 'raftbase.io/v1alpha1',
    kind: 'RaftBackup',
    metadata: { name: 'first', namespace: 'prod', uid: 'a' },
    spec: { clusterRef: { name: 'shop' } },
    status: { phase: 'Completed', verified: true, clusterId: 'old', revision: 101 },
  })
  const message = expect.stringContaining('RaftBackup first holds revision 101 of an earlier')
  expect(backupHealth({ clusterId: 'new', backups: [backup], schedules: [] })).toEqual({
    finding: { status: 'Unknown', reason: 'NotConfigured', message },
  })
})
