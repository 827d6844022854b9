apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-config
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: member
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: 30c8f1ff489638c3
  uid: uid-of-configmap-demo-config
  resourceVersion: "90"
data:
  member.json: |
    {
      "epoch": 5,
      "snapshot-log-bytes": 67108864,
      "compact-at-quota": true
    }
