{{- if .Values.metrics.service.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "operator.name" . }}-metrics
  namespace: {{ .Release.Namespace }}
  labels:
    {{- with .Values.metrics.service.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "operator.labels" . | nindent 4 }}
spec:
  # The Service is headless, because each replica has its own metrics.
  clusterIP: None
  selector:
    {{- include "operator.selectorLabels" . | nindent 4 }}
  ports:
    - name: metrics
      port: {{ .Values.metrics.service.port }}
      targetPort: health
{{- end }}
