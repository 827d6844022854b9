---
# Source: raftbase-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raftbase-operator
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbase-operator
      app.kubernetes.io/instance: raftbase
  policyTypes: [Ingress, Egress]
  ingress:
    []
  egress:
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
    # No selector can match the API server, so this rule names only its ports.
    - ports:
        - { port: 8443, protocol: TCP }
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase
      ports:
        - { port: 8080, protocol: TCP } # api
        # The operator manages the users of spec.auth through this port.
        - { port: 2379, protocol: TCP } # client
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-archive
      ports:
        - { port: 8081, protocol: TCP } # status
    # An application's client pods report their status on this port.
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-clients
      ports:
        - { port: 2381, protocol: TCP } # metrics

---
# Source: raftbase-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raftbase-operator-members
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbase
    matchExpressions:
      - { key: raftbase.io/cluster, operator: Exists }
  policyTypes: [Ingress]
  ingress:
    # Members of another cluster in the namespace can connect, but the handshake refuses them.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase
            matchExpressions:
              - { key: raftbase.io/cluster, operator: Exists }
      ports:
        - { port: 2380, protocol: TCP } # peer
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: raftbase-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-operator
              app.kubernetes.io/instance: raftbase
      ports:
        - { port: 8080, protocol: TCP } # api
        - { port: 2379, protocol: TCP } # client
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              raftbase.io/client: "true"
      ports:
        - { port: 2379, protocol: TCP } # client
        - { port: 8080, protocol: TCP } # api

---
# Source: raftbase-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raftbase-operator-archivers
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbase-archive
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: raftbase-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-operator
              app.kubernetes.io/instance: raftbase
      ports:
        - { port: 8081, protocol: TCP } # status

---
# Source: raftbase-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raftbase-operator-clients
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbase-clients
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: raftbase-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-operator
              app.kubernetes.io/instance: raftbase
      ports:
        - { port: 2381, protocol: TCP } # metrics

---
# Source: raftbase-operator/templates/dashboards.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: raftbase-operator-dashboard-cluster
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    dashboards: "yes"
    grafana_dashboard: "1"
  annotations:
    folder: storage
data:
  raftbase-cluster.json: |
    (files/dashboards)
---
# Source: raftbase-operator/templates/dashboards.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: raftbase-operator-dashboard-fleet
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    dashboards: "yes"
    grafana_dashboard: "1"
  annotations:
    folder: storage
data:
  raftbase-fleet.json: |
    (files/dashboards)
---
# Source: raftbase-operator/templates/rbac.yaml
# Deleting a namespace deletes the Role above before the operator can remove the finalizers of its RaftClusters. Without this
# permission, the finalizers would block the deletion forever. An operator that has just started must also be able to find
# those RaftClusters. Their CRD shows whether they were deleted with it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: raftbase-system-raftbase-operator-namespace-deletion
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
rules:
  - apiGroups: [raftbase.io]
    resources: [raftclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get]
    resourceNames: [raftclusters.raftbase.io]

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: raftbase-system-raftbase-operator-view
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raftbase.io]
    resources:
      [raftclusters, raftbackups, raftbackupschedules, raftclusters/status, raftbackups/status, raftbackupschedules/status]
    verbs: [get, list, watch]
  - apiGroups: [raftbase.io]
    resources: [raftclusters/scale]
    verbs: [get]

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: raftbase-system-raftbase-operator-edit
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raftbase.io]
    resources: [raftclusters, raftbackups, raftbackupschedules]
    verbs: [create, update, patch, delete]
  - apiGroups: [raftbase.io]
    resources: [raftclusters/scale]
    verbs: [update, patch]

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: raftbase-system-raftbase-operator-admin
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raftbase.io]
    resources: [raftclusters, raftbackups, raftbackupschedules]
    verbs: [create, update, patch, delete, deletecollection]

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: raftbase-system-raftbase-operator-namespace-deletion
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: raftbase-system-raftbase-operator-namespace-deletion
subjects:
  - kind: ServiceAccount
    name: existing
    namespace: raftbase-system

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftbase-operator
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
rules:
  - apiGroups: [raftbase.io]
    resources: [raftclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [raftbase.io]
    resources: [raftclusters/status, raftclusters/finalizers]
    verbs: [get, patch, update]
  - apiGroups: [raftbase.io]
    resources: [raftbackups]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [raftbase.io]
    resources: [raftbackupschedules]
    verbs: [get, list, watch]
  - apiGroups: [raftbase.io]
    resources: [raftbackups/status, raftbackups/finalizers, raftbackupschedules/status]
    verbs: [get, patch, update]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [services, configmaps, serviceaccounts]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [cert-manager.io]
    resources: [issuers]
    verbs: [get]
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io, ""]
    resources: [events]
    verbs: [list, create, patch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]

---
# Source: raftbase-operator/templates/rbac.yaml
# The operator may access Secrets only in the listed namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftbase-operator-secrets
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch, delete]

---
# Source: raftbase-operator/templates/rbac.yaml
# Leader election needs a Lease in the operator's own namespace, and nothing else there.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftbase-operator-leader-election
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftbase-operator
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: raftbase-operator
subjects:
  - kind: ServiceAccount
    name: existing
    namespace: raftbase-system

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftbase-operator-secrets
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: raftbase-operator-secrets
subjects:
  - kind: ServiceAccount
    name: existing
    namespace: raftbase-system

---
# Source: raftbase-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftbase-operator-leader-election
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: raftbase-operator-leader-election
subjects:
  - kind: ServiceAccount
    name: existing
    namespace: raftbase-system

---
# Source: raftbase-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: raftbase-operator-metrics
  namespace: raftbase-system
  labels:
    team: storage
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  # The Service is headless, because each replica has its own metrics.
  clusterIP: None
  selector:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
  ports:
    - name: metrics
      port: 9090
      targetPort: health

---
# Source: raftbase-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: raftbase-operator
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase-operator
      app.kubernetes.io/instance: raftbase
  template:
    metadata:
      labels:
        team: storage
        app.kubernetes.io/name: raftbase-operator
        app.kubernetes.io/instance: raftbase
        app.kubernetes.io/version: "(version)"
        app.kubernetes.io/component: operator
        app.kubernetes.io/part-of: raftbase
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: raftbase-operator-(version)
      annotations:
        kubectl.kubernetes.io/default-container: operator
        example.org/scrape: "true"
    spec:
      serviceAccountName: existing
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets:
        - name: pull
      priorityClassName: system-cluster-critical
      # This is long enough to finish a reconcile, release the Lease and close the watches.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000680000
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - image: prepare:1
          name: prepare
      containers:
        - name: operator
          image: "example.org/team/raftbase-operator@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
          imagePullPolicy: Always
          env:
            - name: RAFTBASE_OPERATOR_MEMBER_IMAGE
              value: "example.org/team/raftbase-member"
            - name: RAFTBASE_OPERATOR_WATCH_NAMESPACES
              value: "prod"
            - name: RAFTBASE_OPERATOR_LOG_LEVEL
              value: "debug"
            - name: RAFTBASE_OPERATOR_WORKERS
              value: "8"
          envFrom:
            - configMapRef:
                name: settings
          volumeMounts:
            - mountPath: /files
              name: files
          ports:
            - name: health
              containerPort: 8080
          startupProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: "1"
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: false
        - env: []
          image: logs:1
          name: logs
      volumes:
        - emptyDir: {}
          name: files
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: dedicated
          operator: Exists
        - effect: NoExecute
          key: node.kubernetes.io/not-ready
          operator: Exists
          tolerationSeconds: 30
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 30
      affinity:
        nodeAffinity: {}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway

---
# Source: raftbase-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: raftbase-operator
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase-operator
      app.kubernetes.io/instance: raftbase
  podMetricsEndpoints:
    - port: health
      interval: 15s
      # `namespace` and `name` are those of a RaftCluster, not of this pod.
      honorLabels: true

---
# Source: raftbase-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: raftbase-operator-members
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    release: prometheus
spec:
  namespaceSelector:
    matchNames:
      - prod
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase
    matchExpressions:
      - { key: raftbase.io/cluster, operator: Exists }
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_raftbase_io_cluster]
          targetLabel: raftbase_cluster

---
# Source: raftbase-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: raftbase-operator
  namespace: raftbase-system
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
    release: prometheus
spec:
  # Alerts on the metrics of docs/reference/metrics.md, with the labels that this chart's PodMonitors give them. In the operator's metrics,
  # `namespace` and `name` identify a RaftCluster. In a member's metrics, `namespace`, `pod` and `raftbase_cluster` identify it.
  # The chart replaces `docs` in each runbook_url with its docsUrl.
  groups:
  - name: raftbase.clusters
    rules:
      - alert: RaftbaseNoQuorum
        expr: max by (namespace, name) (raftbase_operator_cluster_quorum_margin) < 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has lost its majority
          description: Writes and linearizable reads have stopped. Nothing is lost; bring members back.
          runbook_url: docs/alerts.md#raftbasenoquorum
      - alert: RaftbaseQuorumMarginZero
        # This applies only to clusters that can lose a member. A single-member cluster never has a margin.
        expr: >-
          max by (namespace, name) (raftbase_operator_cluster_quorum_margin) == 0
          and on (namespace, name)
          max by (namespace, name) (sum without (role) (raftbase_operator_cluster_members)) > 2
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot tolerate another failure
          description: Only a bare majority of the voters is healthy. One more failure stops writes.
          runbook_url: docs/alerts.md#raftbasequorummarginzero
      - alert: RaftbaseMemberDown
        expr: >-
          max by (namespace, name) (
            raftbase_operator_cluster_members{role=~"Parked|Unknown"}
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is not participating
          description: >-
            For five minutes a member has not answered, or is parked. `kubectl describe raftclusters -A` says which and why.
          runbook_url: docs/alerts.md#raftbasememberdown
      - alert: RaftbasePoorPlacement
        expr: max by (namespace, name) (raftbase_operator_cluster_placement_info{could_survive=~"Node|Zone"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: One node or zone can stop RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
          description: >-
            It holds a majority of the members, although there are other nodes. Move the member that the event PoorPlacement
            names, or set spec.selfHeal.moveMembers.
          runbook_url: docs/alerts.md#raftbasepoorplacement
      - alert: RaftbaseLearnerStuck
        expr: max by (namespace, name) (raftbase_operator_cluster_members{role=~"Learner|Joining"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A member of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} does not become a voter
          description: For half an hour it has been a learner, or its pod has not come up.
          runbook_url: docs/alerts.md#raftbaselearnerstuck
      - alert: RaftbaseOperationStalled
        expr: >-
          max by (namespace, name) (
            raftbase_operator_cluster_condition{type="Progressing", reason="Stalled"}
          ) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: An operation on RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is stalled
          description: One step takes longer than its deadline. The condition Progressing says which and why.
          runbook_url: docs/alerts.md#raftbaseoperationstalled
      - alert: RaftbaseCertificatesNotRenewed
        expr: >-
          max by (namespace, name) (
            raftbase_operator_cluster_condition{
              type="TLSReady",
              reason=~"Expiring|IssuerNotReady|CertificateInvalid|AuthorityDamaged|Forbidden|NameConflict"
            }
          ) > 0
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: Certificates of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot be renewed
          description: The current certificates work until they expire. The condition TLSReady names the cause.
          runbook_url: docs/alerts.md#raftbasecertificatesnotrenewed
      - alert: RaftbaseClusterCertificateExpiring
        # Every certificate is renewed at two thirds of its lifetime. The rule uses the dates of the certificate in use,
        # so it also fires while the operator is not reconciling the cluster.
        expr: >-
          (
            min by (namespace, name, role) (raftbase_operator_cluster_certificate_expiry_timestamp_seconds) - time()
          ) / (
            min by (namespace, name, role) (raftbase_operator_cluster_certificate_expiry_timestamp_seconds)
            - min by (namespace, name, role) (raftbase_operator_cluster_certificate_start_timestamp_seconds)
          ) < 0.1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The {{ $labels.role }} certificate of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is about to expire
          description: Less than a tenth of its lifetime is left. New connections fail once it expires.
          runbook_url: docs/alerts.md#raftbaseclustercertificateexpiring
      - alert: RaftbaseOldCAExpiring
        expr: >-
          max by (namespace, name) (
            raftbase_operator_cluster_condition{type="TLSReady", reason="OldCAExpiring"}
          ) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: An old CA certificate of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} expires soon
          description: Clients that have not read the renewed ca.crt will fail. The condition TLSReady gives the date.
          runbook_url: docs/alerts.md#raftbaseoldcaexpiring
      - alert: RaftbaseClientCertificateExpiring
        # The operator decides, because it knows which certificates it has only just renewed.
        expr: max by (namespace, name, user) (raftbase_operator_cluster_expiring_user_info) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: User {{ $labels.user }} of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} still uses a certificate that expires soon
          description: Its program cannot reconnect after the expiry. The notice ClientCertificateExpiring gives the date.
          runbook_url: docs/alerts.md#raftbaseclientcertificateexpiring
      - alert: RaftbaseBackupFailed
        expr: >-
          max by (namespace, name, reason) (
            raftbase_operator_cluster_backup_health_info{reason=~"BackupFailed|VerifyFailed|InvalidSchedule"}
          ) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The newest backup of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has failed
          description: The reason is {{ $labels.reason }}. The condition BackupHealthy names the cause and the remedy.
          runbook_url: docs/alerts.md#raftbasebackupfailed
      - alert: RaftbaseBackupLate
        # The second part detects a schedule that the operator does not run, and whose status therefore never changes.
        expr: >-
          max by (namespace, name) (raftbase_operator_cluster_backup_health_info{reason="Overdue"}) > 0
          or
          time() - min by (namespace, name) (raftbase_operator_cluster_next_backup_timestamp_seconds) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A scheduled backup of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is late
          description: A run was missed, or has not completed in time. `kubectl get raftbackups -A` says what it waits for.
          runbook_url: docs/alerts.md#raftbasebackuplate
      - alert: RaftbaseArchiveLate
        expr: >-
          max by (namespace, name) (
            raftbase_operator_cluster_condition{type="ArchiveHealthy", reason=~"ArchiveLate|ArchiverDown|ArchiveFailing|ArchiveUnsupported"}
          ) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The archive of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is late or failing
          description: Recent changes may be missing from it. The condition ArchiveHealthy names the cause and the remedy.
          runbook_url: docs/alerts.md#raftbasearchivelate
      - alert: RaftbaseArchiveGap
        expr: >-
          time() - max by (namespace, name) (raftbase_operator_cluster_archive_last_gap_timestamp_seconds) < 6 * 3600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The archive of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has a new gap
          description: The span in status.archive.lastGap cannot be restored.
          runbook_url: docs/alerts.md#raftbasearchivegap
      - alert: RaftbaseArchiveClockSkew
        expr: >-
          max by (namespace, name) (raftbase_operator_cluster_condition{type="ArchiveHealthy", reason="ClockSkew"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The clocks of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} and its archiver differ
          description: A restore to a time may miss by the difference. Synchronize the clocks of the nodes.
          runbook_url: docs/alerts.md#raftbasearchiveclockskew
  - name: raftbase.members
    rules:
      - alert: RaftbaseLeaderFlapping
        expr: max by (namespace, raftbase_cluster) (increase(raftbase_raft_leader_changes_total[10m])) > 4
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }} changes its leader often
          description: 'The leader changed {{ $value | humanize }} times in ten minutes. Disks, CPU or network are too slow for its timeouts.'
          runbook_url: docs/alerts.md#raftbaseleaderflapping
      - alert: RaftbaseNoLeader
        expr: max by (namespace, raftbase_cluster) (raftbase_raft_has_leader_bool) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No member of RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }} knows a leader
          description: The members' own metrics report no leader. Writes have stopped.
          runbook_url: docs/alerts.md#raftbasenoleader
      - alert: RaftbaseStateDiverged
        expr: max by (namespace, pod) (increase(raftbase_node_state_checks_total{result=~"diverged|disputed"}[1h])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.pod }} has diverged from its peers
          description: A member in the minority has stopped serving. Without a majority, writes have stopped.
          runbook_url: docs/alerts.md#raftbasestatediverged
      - alert: RaftbaseNoSpace
        expr: max by (namespace, pod) (raftbase_node_no_space_bool) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.pod }} rejects writes for lack of space
          description: Its disk is full, or the state has reached its quota. Reads still work.
          runbook_url: docs/alerts.md#raftbasenospace
      - alert: RaftbaseStorageNearFull
        expr: >-
          min by (namespace, pod) (raftbase_node_disk_free_bytes / raftbase_node_disk_size_bytes) < 0.15
          or
          min by (namespace, pod) (1 - raftbase_node_quota_used_bytes / raftbase_node_quota_bytes) < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The volume or the quota of member {{ $labels.namespace }}/{{ $labels.pod }} is nearly used up
          description: '{{ $value | humanizePercentage }} of it is left. Writes are rejected when it runs out.'
          runbook_url: docs/alerts.md#raftbasestoragenearfull
      - alert: RaftbaseDiskFsyncSlow
        expr: >-
          histogram_quantile(0.99, sum by (namespace, pod, le) (rate(raftbase_wal_flush_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of member {{ $labels.namespace }}/{{ $labels.pod }} is slow
          description: The 99th percentile of fsync latency is {{ $value | humanizeDuration }}.
          runbook_url: docs/alerts.md#raftbasediskfsyncslow
      - alert: RaftbaseMemberSlow
        # The average keeps a short recovery from restarting the wait.
        expr: max by (namespace, pod) (avg_over_time(raftbase_node_slow_bool[5m])) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.pod }} is much slower than its peers
          description: Its network or CPU delays the requests that pass through it.
          runbook_url: docs/alerts.md#raftbasememberslow
      - alert: RaftbaseCertificateExpiring
        # The operator renews a 90-day certificate after 60 days, so fewer than 14 days left means that renewal is blocked.
        # Only RaftbaseClusterCertificateExpiring covers certificates whose whole lifetime is not much longer than that.
        expr: >-
          min by (namespace, raftbase_cluster, pod, use) (raftbase_tls_certificate_expiry_seconds) - time() < 1209600
          unless on (namespace, raftbase_cluster)
          label_replace(
            raftbase_operator_cluster_certificate_expiry_timestamp_seconds{role=~"peer|server"}
            - raftbase_operator_cluster_certificate_start_timestamp_seconds < 3888000,
            "raftbase_cluster", "$1", "name", "(.+)"
          )
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.use }} certificate of member {{ $labels.namespace }}/{{ $labels.pod }} expires soon
          description: It is valid for {{ $value | humanizeDuration }} more, and should have been renewed by now.
          runbook_url: docs/alerts.md#raftbasecertificateexpiring
      - alert: RaftbaseBackupOverdue
        # This applies only to clusters that are backed up: a snapshot was read within the last week, but none for a day.
        # A schedule has its own times, and RaftbaseBackupLate covers it.
        expr: >-
          sum by (namespace, raftbase_cluster) (
            increase(raftbase_rest_requests_total{route="/v1/snapshot",result="2xx"}[25h])
            or increase(grpc_server_handled_total{grpc_method="Snapshot",grpc_code="OK"}[25h])
          ) == 0
          and
          sum by (namespace, raftbase_cluster) (
            increase(raftbase_rest_requests_total{route="/v1/snapshot",result="2xx"}[8d])
            or increase(grpc_server_handled_total{grpc_method="Snapshot",grpc_code="OK"}[8d])
          ) > 0
          unless on (namespace, raftbase_cluster)
          label_replace(raftbase_operator_cluster_backup_schedule_info, "raftbase_cluster", "$1", "name", "(.+)")
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: Nobody has taken a snapshot of RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }} for a day
          description: The last one is older than 25 hours, though there was one within the last week.
          runbook_url: docs/alerts.md#raftbasebackupoverdue
  - name: raftbase.programs
    rules:
      - alert: RaftbaseProgramArchiveLate
        # The instances take turns at archiving, so the wait must not depend on one of them.
        expr: >-
          max by (namespace, job) (raftbase_archive_lag_seconds) > 120
          or max by (namespace, job) (raftbase_archive_failing_tasks) > 0
          or max by (namespace, job) (raftbase_archive_needs_base) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The archive of the job {{ $labels.job }} is late or failing
          description: Recent changes may be missing from it. `npx raftbase status` in an instance names the cause and the remedy.
          runbook_url: docs/alerts.md#raftbaseprogramarchivelate
  - name: raftbase.operator
    rules:
      - alert: RaftbaseOperatorNotLeading
        expr: (max(raftbase_operator_leader) or vector(0)) < 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No raftbase operator is active
          description: Clusters keep running, but failed members are not replaced and RaftClusters are not reconciled.
          runbook_url: docs/alerts.md#raftbaseoperatornotleading
      - alert: RaftbaseWatchStale
        expr: max by (pod, kind) (raftbase_operator_informer_last_event_age_seconds) > 900
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The operator has received no updates for {{ $labels.kind }} objects for {{ $value | humanizeDuration }}
          description: Its cache may be stale. Check its log and the API server.
          runbook_url: docs/alerts.md#raftbasewatchstale
      - alert: RaftbaseStatusStale
        expr: max by (namespace, name) (raftbase_operator_cluster_status_overdue_seconds) > 300
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The status of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is out of date
          description: The operator has been unable to renew it for five minutes, so the alerts that read it may stay silent.
          runbook_url: docs/alerts.md#raftbasestatusstale
      - alert: RaftbaseOperatorQueueSlow
        expr: histogram_quantile(0.9, sum by (le) (rate(raftbase_operator_workqueue_latency_seconds_bucket[5m]))) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The raftbase operator cannot keep up with its clusters
          description: A tenth of the reconciles wait more than five seconds to start, so failures are noticed late.
          runbook_url: docs/alerts.md#raftbaseoperatorqueueslow
  

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-deletion-protection
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [raftbase.io]
        apiVersions: ["*"]
        resources: [raftclusters]
        operations: [DELETE]
  matchConditions:
    # Deleting a namespace deletes everything else in it, so a refusal here would only make that deletion hang.
    - name: not-with-its-namespace
      expression: >-
        !(request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller',
        'system:kube-controller-manager'])
  validations:
    - expression: >-
        !oldObject.spec.?deletionProtection.orValue(false)
        || oldObject.metadata.?annotations[?'raftbase.io/allow'].orValue('') == 'true'
      reason: Forbidden
      messageExpression: >-
        'spec.deletionProtection is true: to delete RaftCluster ' + oldObject.metadata.name + ', set it to false first'

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-statefulsets
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: ["*"]
        resources: [statefulsets]
        operations: [UPDATE]
    objectSelector:
      matchExpressions:
        - { key: raftbase.io/cluster, operator: Exists }
  matchConditions:
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:raftbase-system:existing'
  validations:
    - expression: >-
        object.spec == oldObject.spec
        || oldObject.metadata.?annotations[?'raftbase.io/allow'].orValue('') == 'true'
      reason: Forbidden
      messageExpression: >-
        'StatefulSet ' + oldObject.metadata.name + ' belongs to the RaftCluster of that name: change that instead. '
        + 'To restart its pods, run "kubectl raftbase restart ' + oldObject.metadata.name + '", or change '
        + 'kubectl.kubernetes.io/restartedAt in its spec.podMetadata.annotations'

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-scale
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: ["*"]
        resources: [statefulsets/scale]
        operations: [UPDATE]
  matchConditions:
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:raftbase-system:existing'
    # A Scale has no labels, so its selector identifies the owner.
    - name: ours
      expression: >-
        object.?status.?selector.orValue('').contains('raftbase.io/cluster=')
  validations:
    - expression: object.spec.?replicas.orValue(0) == oldObject.spec.?replicas.orValue(0)
      reason: Forbidden
      messageExpression: >-
        'StatefulSet ' + request.name + ' belongs to the RaftCluster of that name: set its spec.replicas instead. '
        + 'Aim an autoscaler at Deployment ' + request.name + '-clients, which spec.application.clients creates'

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
# An autoscaler shows this refusal in its events and conditions.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-autoscaled-voters
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [raftbase.io]
        apiVersions: ["*"]
        resources: [raftclusters/scale]
        operations: [UPDATE]
  matchConditions:
    # KEDA scales to and from zero itself, so it can still hibernate a cluster. It leaves the rest to this controller.
    # GKE runs the controller as system:vpa-recommender.
    - name: an-autoscaler
      expression: >-
        request.userInfo.username in ['system:serviceaccount:kube-system:horizontal-pod-autoscaler',
        'system:kube-controller-manager', 'system:vpa-recommender']
  validations:
    - expression: object.spec.?replicas.orValue(0) == oldObject.spec.?replicas.orValue(0)
      reason: Forbidden
      messageExpression: >-
        'RaftCluster ' + request.name + ' counts voters, which must not follow the load. '
        + 'Aim the autoscaler at Deployment ' + request.name + '-clients, which spec.application.clients creates'

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
# This policy only warns whoever applies the autoscaler.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-autoscalers
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [autoscaling, keda.sh]
        apiVersions: ["*"]
        resources: [horizontalpodautoscalers, scaledobjects]
        operations: [CREATE, UPDATE]
  validations:
    - expression: object.spec.?scaleTargetRef.?kind.orValue('') != 'RaftCluster'
      messageExpression: >-
        'RaftCluster ' + object.spec.scaleTargetRef.name + ' counts voters, which must not follow the load. '
        + 'Aim the autoscaler at Deployment ' + object.spec.scaleTargetRef.name + '-clients, which spec.application.clients creates'

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-volumes
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        resources: [persistentvolumeclaims, configmaps]
        operations: [DELETE]
    objectSelector:
      matchExpressions:
        - { key: raftbase.io/cluster, operator: Exists }
  matchConditions:
    - name: not-the-operator
      expression: request.userInfo.username != 'system:serviceaccount:raftbase-system:existing'
    # These users delete the dependents of deleted objects. The last applies where controllers have no accounts of their own.
    - name: not-a-collector
      expression: >-
        !(request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
  validations:
    - expression: oldObject.metadata.?annotations[?'raftbase.io/allow'].orValue('') == 'true'
      reason: Forbidden
      messageExpression: >-
        oldObject.metadata.name + ' belongs to RaftCluster ' + oldObject.metadata.labels['raftbase.io/cluster']
        + ' and may hold its data; if it is to be lost, annotate it with raftbase.io/allow=true first'

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
# These fields give access to every Secret and ServiceAccount in the namespace, as creating a pod does.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: raftbase-system-raftbase-operator-pod-authors
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [raftbase.io]
        apiVersions: ["*"]
        resources: [raftclusters]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: has-additions
      expression: >-
        has(object.spec.pod) || has(object.spec.serviceAccount)
        || object.spec.?tls.?client.?dnsNames.hasValue() || object.spec.?tls.?client.?ipAddresses.hasValue()
  variables:
    # A different image would run with the access that another user has granted.
    - name: changed
      expression: >-
        ['pod', 'serviceAccount', 'tls', 'image', 'application', 'podMetadata'].filter(field, field in object.spec
        && (oldObject == null || !(field in oldObject.spec) || object.spec[field] != oldObject.spec[field]))
  validations:
    - expression: >-
        size(variables.changed) == 0
        || authorizer.group('').resource('pods').namespace(request.namespace).check('create').allowed()
        || authorizer.group('apps').resource('deployments').namespace(request.namespace).check('create').allowed()
      reason: Forbidden
      messageExpression: >-
        'spec.' + variables.changed[0] + ': this RaftCluster adds to its pods or certificates, so setting the field needs '
        + 'the permission to create pods or Deployments in namespace ' + request.namespace

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-deletion-protection
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-deletion-protection
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-statefulsets
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-statefulsets
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-scale
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-scale
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-autoscaled-voters
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-autoscaled-voters
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-autoscalers
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-autoscalers
  validationActions: [Warn]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-volumes
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-volumes
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod

---
# Source: raftbase-operator/templates/admissionpolicies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: raftbase-system-raftbase-operator-pod-authors
  labels:
    app.kubernetes.io/name: raftbase-operator
    app.kubernetes.io/instance: raftbase
    app.kubernetes.io/version: "(version)"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: raftbase-operator-(version)
spec:
  policyName: raftbase-system-raftbase-operator-pod-authors
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            - prod
---
# Source: raftbase-operator/templates/tests/cluster.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: raftbase-operator-test
  namespace: raftbase-system
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
automountServiceAccountToken: false

---
# Source: raftbase-operator/templates/tests/cluster.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: raftbase-operator-test
  namespace: raftbase-system
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  helm-test.mjs: |
    (files/helm-test.mjs)
---
# Source: raftbase-operator/templates/tests/cluster.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftbase-operator-test
  namespace: prod
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - apiGroups: [raftbase.io]
    resources: [raftclusters]
    verbs: [create, get, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list]

---
# Source: raftbase-operator/templates/tests/cluster.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftbase-operator-test
  namespace: prod
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: raftbase-operator-test
subjects:
  - kind: ServiceAccount
    name: raftbase-operator-test
    namespace: raftbase-system

---
# Source: raftbase-operator/templates/tests/cluster.yaml
apiVersion: v1
kind: Pod
metadata:
  name: raftbase-operator-test
  namespace: raftbase-system
  labels:
    app.kubernetes.io/part-of: raftbase
    # This label lets the pod through the members' NetworkPolicy.
    raftbase.io/client: "true"
    sidecar.istio.io/inject: "false"
  annotations:
    linkerd.io/inject: disabled
    helm.sh/hook: test
    # The pod stays until the next test, because `helm test --logs` reads its output after it has ended.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  serviceAccountName: raftbase-operator-test
  automountServiceAccountToken: true
  enableServiceLinks: false
  activeDeadlineSeconds: 240
  imagePullSecrets:
    - name: pull
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000680000
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      # The test uses the operator's image only for its Node.js.
      image: "example.org/team/raftbase-operator@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
      imagePullPolicy: Always
      command: [/nodejs/bin/node, /test/helm-test.mjs]
      env:
        - name: NODE_EXTRA_CA_CERTS
          value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
        - name: TEST_NAMESPACE
          value: "prod"
        - name: TEST_CLUSTER_VERSION
          value: "(version)"
        - name: TEST_STORAGE_CLASS
          value: "fast"
        - name: TEST_TIMEOUT_SECONDS
          value: "60"
      resources:
        requests:
          cpu: 20m
          memory: 64Mi
        limits:
          memory: 256Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: false
      volumeMounts:
        - name: test
          mountPath: /test
          readOnly: true
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - key: dedicated
      operator: Exists
  volumes:
    - name: test
      configMap:
        name: raftbase-operator-test

