{{- /* Grafana's sidecar loads the ConfigMaps that have its label. */}}
{{- if .Values.monitoring.dashboards.enabled }}
{{- $root := . }}
{{- range $name := list "cluster" "fleet" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "operator.name" $root }}-dashboard-{{ $name }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "operator.labels" $root | nindent 4 }}
    {{- toYaml $root.Values.monitoring.dashboards.labels | nindent 4 }}
  {{- with $root.Values.monitoring.dashboards.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  raftbase-{{ $name }}.json: |
    {{- $root.Files.Get (printf "files/dashboards/%s.json" $name) | nindent 4 }}
{{- end }}
{{- end }}
