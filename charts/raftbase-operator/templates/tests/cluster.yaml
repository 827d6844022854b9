{{- /*
For `helm test`, files/helm-test.mjs creates, writes, reads and deletes a single-member cluster. The test pod runs in the
release's namespace, where Helm looks for its output; the cluster may be in another one.
*/}}
{{- $name := printf "%s-test" (include "operator.name" .) }}
{{- $namespace := include "operator.testNamespace" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/part-of: raftbase
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  helm-test.mjs: |
    {{- .Files.Get "files/helm-test.mjs" | nindent 4 }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/part-of: raftbase
    # This label lets the pod through the members' NetworkPolicy.
    raftbase.io/client: "true"
    {{- with .Values.test.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    {{- with .Values.test.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    helm.sh/hook: test
    # The pod stays until the next test, because `helm test --logs` reads its output after it has ended.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: true
  enableServiceLinks: false
  activeDeadlineSeconds: {{ mul 4 .Values.test.timeoutSeconds }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "operator.podSecurityContext" . | nindent 4 }}
  containers:
    - name: test
      # The test uses the operator's image only for its Node.js.
      image: {{ include "operator.image" . | quote }}
      imagePullPolicy: {{ include "operator.pullPolicy" . }}
      command: [/nodejs/bin/node, /test/helm-test.mjs]
      env:
        - name: NODE_EXTRA_CA_CERTS
          value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
        - name: TEST_NAMESPACE
          value: {{ $namespace | quote }}
        - name: TEST_CLUSTER_VERSION
          value: {{ .Chart.AppVersion | quote }}
        - name: TEST_STORAGE_CLASS
          value: {{ .Values.test.storageClassName | quote }}
        - name: TEST_TIMEOUT_SECONDS
          value: {{ .Values.test.timeoutSeconds | quote }}
      resources:
        requests:
          cpu: 20m
          memory: 64Mi
        limits:
          memory: 256Mi
      securityContext:
        {{- include "operator.containerSecurityContext" . | nindent 8 }}
      volumeMounts:
        - name: test
          mountPath: /test
          readOnly: true
  {{- with .Values.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  volumes:
    - name: test
      configMap:
        name: {{ $name }}
