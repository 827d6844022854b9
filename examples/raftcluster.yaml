apiVersion: raftbase.io/v1alpha1
kind: RaftCluster
metadata:
  name: demo
spec:
  replicas: 3
  version: 0.3.0
  # Requests keep a busy node from starving a member. Raise the memory as the data grows.
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  storage:
    size: 1Gi
  # History that is older goes; without this, all of it is kept until it fills the quota.
  server:
    autoCompaction: {mode: Periodic, retention: 1h}
  # Everything is encrypted, and everybody shows a certificate. The operator makes them and keeps them new; applications
  # find theirs in the Secret demo-client-tls.
  tls:
    peer:
      source: SelfManaged
    client:
      source: SelfManaged
