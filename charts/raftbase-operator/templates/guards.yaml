{{- /* This file renders nothing. It refuses invalid installations with a message. `lookup` sees the cluster at install and
  upgrade, and returns nothing when the templates are only rendered. */}}
{{- $me := printf "%s/%s" .Release.Namespace .Release.Name }}
{{- if and (eq .Values.rbac.scope "Namespaces") (not .Values.rbac.namespaces) }}
{{- fail "rbac.scope=Namespaces needs at least one namespace in rbac.namespaces" }}
{{- end }}
{{- if and (eq .Values.rbac.scope "Cluster") .Values.rbac.namespaces }}
{{- fail "rbac.namespaces goes with rbac.scope=Namespaces, and only with it" }}
{{- end }}
{{- if and (eq .Values.rbac.scope "Namespaces") .Values.test.namespace (not (has .Values.test.namespace .Values.rbac.namespaces)) }}
{{- fail (printf "test.namespace %q is not one of rbac.namespaces: the operator would not see the test's cluster" .Values.test.namespace) }}
{{- end }}
{{- range .Values.env }}
{{- if regexMatch "^RAFTBASE_OPERATOR_(MEMBER_IMAGE|WATCH_NAMESPACES|READ_NODES|DOCS_URL|LOG_LEVEL|METRICS_ADDR)$" .name }}
{{- fail (printf "env: the chart manages %s; remove it, and use memberImage, rbac, docsUrl or logLevel" .name) }}
{{- end }}
{{- end }}
{{- $others := dict }}
{{- with lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" "raftbase-operator" }}
{{- $_ := set $others "every namespace" . }}
{{- end }}
{{- if eq .Values.rbac.scope "Namespaces" }}
{{- range .Values.rbac.namespaces }}
{{- $namespace := . }}
{{- with lookup "rbac.authorization.k8s.io/v1" "Role" $namespace "raftbase-operator" }}
{{- $_ := set $others (printf "namespace %s" $namespace) . }}
{{- end }}
{{- end }}
{{- else }}
{{- range (dig "items" list (lookup "rbac.authorization.k8s.io/v1" "Role" "" "" | default dict)) }}
{{- if eq .metadata.name "raftbase-operator" }}
{{- $_ := set $others (printf "namespace %s" .metadata.namespace) . }}
{{- end }}
{{- end }}
{{- end }}
{{- range $where, $role := $others }}
{{- $annotations := $role.metadata.annotations | default dict }}
{{- $owner := printf "%s/%s" (get $annotations "meta.helm.sh/release-namespace") (get $annotations "meta.helm.sh/release-name") }}
{{- if ne $owner $me }}
{{- fail (printf "an operator of release %s already serves %s: two would act on the same RaftClusters. Uninstall it, or give each namespaces of its own with rbac.scope=Namespaces" $owner $where) }}
{{- end }}
{{- end }}
