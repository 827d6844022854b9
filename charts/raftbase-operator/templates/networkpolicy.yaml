{{- /*
These policies need a network plugin that enforces them. The operator accepts metrics scrapes, and may connect to DNS, the API
server and members. In the listed namespaces, members accept peer traffic only from members, client traffic only from pods with
the label, and scrapes only from the monitoring sources. Probes come from the node itself, which no policy blocks.
*/}}
{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "operator.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    {{- if $policy.metricsFrom }}
    - from:
        {{- toYaml $policy.metricsFrom | nindent 8 }}
      ports:
        - { port: health, protocol: TCP }
    {{- else }}
    []
    {{- end }}
  egress:
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
    # No selector can match the API server, so this rule names only its ports.
    - ports:
        {{- range $policy.apiServerPorts }}
        - { port: {{ . }}, protocol: TCP }
        {{- end }}
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase
      ports:
        - { port: api, protocol: TCP }
        # The operator manages the users of spec.auth through this port.
        - { port: client, protocol: TCP }
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-archive
      ports:
        - { port: status, protocol: TCP }
    # An application's client pods report their status on this port.
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbase-clients
      ports:
        - { port: metrics, protocol: TCP }
{{- $root := . }}
{{- $namespaces := $policy.memberNamespaces }}
{{- if eq .Values.rbac.scope "Namespaces" }}
{{- $namespaces = .Values.rbac.namespaces }}
{{- end }}
{{- range $namespaces }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.name" $root }}-members
  namespace: {{ . }}
  labels:
    {{- include "operator.labels" $root | nindent 4 }}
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
        - { port: peer, protocol: TCP }
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ $root.Release.Namespace }}
          podSelector:
            matchLabels:
              {{- include "operator.selectorLabels" $root | nindent 14 }}
      ports:
        - { port: api, protocol: TCP }
        - { port: client, protocol: TCP }
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              raftbase.io/client: "true"
      ports:
        - { port: client, protocol: TCP }
        - { port: api, protocol: TCP }
    {{- with $policy.metricsFrom }}
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - { port: metrics, protocol: TCP }
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.name" $root }}-archivers
  namespace: {{ . }}
  labels:
    {{- include "operator.labels" $root | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbase-archive
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ $root.Release.Namespace }}
          podSelector:
            matchLabels:
              {{- include "operator.selectorLabels" $root | nindent 14 }}
        {{- with $policy.metricsFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - { port: status, protocol: TCP }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "operator.name" $root }}-clients
  namespace: {{ . }}
  labels:
    {{- include "operator.labels" $root | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbase-clients
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ $root.Release.Namespace }}
          podSelector:
            matchLabels:
              {{- include "operator.selectorLabels" $root | nindent 14 }}
      ports:
        - { port: metrics, protocol: TCP }
{{- end }}
{{- end }}
