{{- /* The scrape targets and alerts for the Prometheus operator. The rules are in files/alerts.yaml. */}}
{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.podMonitors.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "operator.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- with $monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "operator.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: health
      interval: {{ $monitoring.podMonitors.interval }}
      # `namespace` and `name` are those of a RaftCluster, not of this pod.
      honorLabels: true
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "operator.name" . }}-members
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- with $monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if eq .Values.rbac.scope "Cluster" }}
    any: true
    {{- else }}
    matchNames:
      {{- toYaml .Values.rbac.namespaces | nindent 6 }}
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase
    matchExpressions:
      - { key: raftbase.io/cluster, operator: Exists }
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $monitoring.podMonitors.interval }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_raftbase_io_cluster]
          targetLabel: raftbase_cluster
{{- end }}
{{- if $monitoring.alerts.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "operator.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- with $monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $docs := .Values.docsUrl | default "docs" | trimSuffix "/" }}
  {{- .Files.Get "files/alerts.yaml" | replace "runbook_url: docs/" (printf "runbook_url: %s/" $docs) | nindent 2 }}
{{- end }}
