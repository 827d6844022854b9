story: a restore begins with a Job that checks the file of its RaftBackup, and nothing else
spec: { bootstrap: { restore: { backupRef: { name: nightly-1 } } } }
status: none
children: none
pods: none
claims: none
restore:
  jobs: []
  backup:
    metadata: { uid: a }
    status:
      phase: Completed
      location: { s3: { bucket: backups, credentialsSecretRef: { name: keys } } }
      object: prod/demo/nightly-1.snap
      sha256: abc
