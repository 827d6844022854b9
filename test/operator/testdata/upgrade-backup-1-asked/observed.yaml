story: another version makes a RaftBackup, and leaves the template
spec: { backup: { pvc: { claimName: backups } } }
edit: { version: 0.1.1 }
