{{- if .Values.crds.enabled }}
{{- range list "raftbackups" "raftbackupschedules" "raftclusters" }}
{{- $crd := $.Files.Get (printf "files/%s.yaml" .) }}
{{- if not (contains "helm.sh/resource-policy: keep" $crd) }}
{{- fail (printf "files/%s.yaml is missing, or an uninstall would delete it and with it all %s" . .) }}
{{- end }}
---
{{ $crd }}
{{- end }}
{{- end }}
