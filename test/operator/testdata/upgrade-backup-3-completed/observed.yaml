story: the template names the version once the backup has completed
spec: { backup: { pvc: { claimName: backups } } }
edit: { version: 0.1.1 }
backups:
  beforeUpgrade: { metadata: { uid: a }, status: { phase: Completed } }
