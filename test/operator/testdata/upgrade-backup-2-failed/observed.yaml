story: a backup that has failed holds the version back
spec: { backup: { pvc: { claimName: backups } } }
edit: { version: 0.1.1 }
backups:
  beforeUpgrade: { metadata: { uid: a }, status: { phase: Failed, message: the bucket is full } }
