story: a late backup is a problem of a cluster that is ready
backups:
  health:
    finding: { status: 'False', reason: Overdue, message: a run was missed }
    lastBackup: { name: nightly-1, completionTime: '2026-02-27T02:00:09Z', revision: 7, sizeBytes: 4096, verified: true, url: 's3://a/b' }
