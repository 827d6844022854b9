# These RaftClusters use every section of the definition of 0.7.0.
apiVersion: raftbase.io/v1alpha1
kind: RaftCluster
metadata:
  name: everything
spec:
  replicas: 5
  version: 0.6.0
  paused: false
  deletionProtection: true
  clusterDomain: k8s.example.org
  image: {repository: example.org/member, pullSecrets: [{name: pull}]}
  storage: {size: 16Gi, storageClassName: fast}
  resources: {requests: {cpu: 1, example.org/gpu: "1"}, limits: {memory: 1Gi, example.org/gpu: 1}}
  scheduling: {antiAffinity: Required}
  podMetadata: {labels: {sidecar.istio.io/inject: "false"}}
  raft: {electionTimeout: 2s}
  server: {quotaBackendBytes: 240Mi}
  tls: {peer: {source: SelfManaged}, client: {source: SelfManaged}}
  auth: {enabled: true, rootCredentialsSecretRef: {name: root}}
  services: {client: {type: NodePort, annotations: {team: a}}, leader: {enabled: true}}
  disruption: {pdb: None}
  update: {backupBefore: Required}
  monitoring: {podMonitor: {enabled: true}}
  selfHeal: {mode: Manual}
  backup:
    s3: {bucket: backups, credentialsSecretRef: {name: keys}}
    archive: {resources: {requests: {cpu: 1}, limits: {cpu: 1500m}}}
  bootstrap: {restore: {backupRef: {name: first}}}
  recovery: {requestId: one, acceptDataLoss: true}
  serviceAccount: {automountToken: true}
  pod:
    initContainers: [{name: prepare, image: "example.org/prepare:1", resources: {requests: {cpu: 0}}}]
    sidecars: [{name: proxy, image: "example.org/proxy:1", resources: {limits: {cpu: ".5", memory: "1e9"}}}]
---
apiVersion: raftbase.io/v1alpha1
kind: RaftCluster
metadata:
  name: application
spec:
  version: 0.6.0
  application: {image: "example.org/jobs:1", ports: [{name: http, port: 3000}]}
  bootstrap:
    restore:
      location: {pvc: {claimName: backups}}
      object: prod/jobs/archive
      pointInTime: {to: "2027-01-31T14:05:00.5+01:00"}
