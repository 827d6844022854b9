# Every value differs from its default.
replicaCount: 3
image:
  repository: example.org/team/raftbase-operator
  tag: 0.2.0-custom
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
memberImage:
  repository: example.org/team/raftbase-member
imagePullSecrets:
  - name: pull
crds:
  enabled: false
rbac:
  scope: Namespaces
  namespaces: [prod]
  nodes: false
  secrets:
    enabled: true
    namespaces: [prod]
  certManager: true
  monitoring: true
  aggregateRoles: true
serviceAccount:
  create: false
  name: existing
  annotations:
    example.org/role: none
admissionPolicies:
  enabled: true
logLevel: debug
metrics:
  service:
    enabled: true
    port: 9090
    labels: {team: storage}
monitoring:
  labels:
    release: prometheus
  podMonitors:
    enabled: true
    interval: 15s
  alerts:
    enabled: true
  dashboards:
    enabled: true
    labels:
      dashboards: "yes"
    annotations:
      folder: storage
networkPolicy:
  enabled: true
  metricsFrom: []
  apiServerPorts: [8443]
  memberNamespaces: []
podDisruptionBudget:
  enabled: false
resources:
  requests:
    cpu: "1"
env: [{name: RAFTBASE_OPERATOR_WORKERS, value: "8"}]
envFrom: [{configMapRef: {name: settings}}]
volumes: [{name: files, emptyDir: {}}]
volumeMounts: [{name: files, mountPath: /files}]
initContainers: [{name: prepare, image: "prepare:1"}]
sidecars: [{name: logs, image: "logs:1", env: []}]
podSecurityContext: {runAsUser: 1000680000}
containerSecurityContext: {readOnlyRootFilesystem: false}
podLabels:
  team: storage
podAnnotations:
  example.org/scrape: "true"
nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - key: dedicated
    operator: Exists
affinity:
  nodeAffinity: {}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
priorityClassName: system-cluster-critical
test:
  namespace: prod
  storageClassName: fast
  timeoutSeconds: 60
  podLabels: {sidecar.istio.io/inject: "false"}
  podAnnotations: {linkerd.io/inject: disabled}
