apiVersion: raftbase.io/v1alpha1
kind: RaftBackup
metadata:
  name: demo-up-901d15
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: upgrade-backup
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
spec:
  clusterRef:
    name: demo
