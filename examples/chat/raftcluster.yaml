apiVersion: raftbase.io/v1alpha1
kind: RaftCluster
metadata:
  name: chat
spec:
  replicas: 3
  version: 0.8.0
  application:
    image: raftbase/chat:dev
    ports:
      - { name: http, port: 3000 }
  resources:
    requests: { cpu: 100m, memory: 512Mi }
    # The member uses half of this limit, which gives it a quota of 88Mi, and 128Mi for durable data.
    limits: { memory: 1Gi }
  storage:
    size: 1Gi
