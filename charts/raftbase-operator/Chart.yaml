apiVersion: v2
name: raftbase-operator
description: Runs raftbase clusters on Kubernetes. One RaftCluster resource is one replicated store.
type: application
# `make version` copies both from package.json.
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"
keywords: [raftbase, raft, consensus, operator, database, key-value]
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Full Lifecycle
  artifacthub.io/prerelease: "true"
  artifacthub.io/containsSecurityUpdates: "false"
  artifacthub.io/images: |
    - name: operator
      image: raftbase/operator:0.8.0
    - name: member
      image: raftbase/member:0.8.0
  artifacthub.io/crds: |
    - kind: RaftCluster
      version: v1alpha1
      name: raftclusters.raftbase.io
      displayName: Raft cluster
      description: A replicated, versioned key space of 1 to 9 members
    - kind: RaftBackup
      version: v1alpha1
      name: raftbackups.raftbase.io
      displayName: Raft backup
      description: One verified backup of a cluster, in a bucket or on a volume
    - kind: RaftBackupSchedule
      version: v1alpha1
      name: raftbackupschedules.raftbase.io
      displayName: Raft backup schedule
      description: Backups at set times, and how long they are kept
  artifacthub.io/crdsExamples: |
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      metadata:
        name: demo
      spec:
        replicas: 3
        version: 0.8.0
        resources:
          limits: {memory: 1Gi}
        storage:
          size: 2Gi
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftBackup
      metadata:
        name: first
      spec:
        clusterRef: {name: demo}
        location:
          pvc: {claimName: backups}
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftBackupSchedule
      metadata:
        name: nightly
      spec:
        clusterRef: {name: demo}
        schedule: 30 2 * * *
        retention: {keepLast: 7}
        location:
          pvc: {claimName: backups}
