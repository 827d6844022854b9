apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-demo-0
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
  annotations:
    raftbase.io/cluster-uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
    raftbase.io/restored: abc
  namespace: prod
spec:
  accessModes:
    - ReadWriteOnce
  resources:
    requests:
      storage: 8Gi
  volumeMode: Filesystem
