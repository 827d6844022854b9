# Backups of the RaftCluster demo of raftcluster.yaml: one now, and one every night. docs/backups.md has every field, and buckets.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: raftbase.io/v1alpha1
kind: RaftBackup
metadata:
  name: first
spec:
  clusterRef: {name: demo}
  location:
    pvc: {claimName: backups}
---
apiVersion: raftbase.io/v1alpha1
kind: RaftBackupSchedule
metadata:
  name: nightly
spec:
  clusterRef: {name: demo}
  schedule: "30 2 * * *"
  timeZone: Europe/Berlin
  retention:
    keepLast: 7
    keepDays: 14
  location:
    pvc: {claimName: backups}
