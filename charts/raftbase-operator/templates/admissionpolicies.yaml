{{- /* These policies forbid the changes to a cluster's objects that the operator cannot undo. It reverts all others. */}}
{{- if .Values.admissionPolicies.enabled }}
{{- $name := include "operator.clusterWideName" . }}
{{- $operator := printf "system:serviceaccount:%s:%s" .Release.Namespace (include "operator.serviceAccountName" .) }}
{{- $policies := list "deletion-protection" "statefulsets" "scale" "autoscaled-voters" "autoscalers" "volumes" "pod-authors" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-deletion-protection
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-statefulsets
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
      expression: request.userInfo.username != {{ $operator | squote }}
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-scale
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
      expression: request.userInfo.username != {{ $operator | squote }}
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
# An autoscaler shows this refusal in its events and conditions.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-autoscaled-voters
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
# This policy only warns whoever applies the autoscaler.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-autoscalers
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-volumes
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
      expression: request.userInfo.username != {{ $operator | squote }}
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
# These fields give access to every Secret and ServiceAccount in the namespace, as creating a pod does.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-pod-authors
  labels:
    {{- include "operator.labels" . | nindent 4 }}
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
{{- range $policies }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-{{ . }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}-{{ . }}
  validationActions: [{{ eq . "autoscalers" | ternary "Warn" "Deny" }}]
  {{- if eq $.Values.rbac.scope "Namespaces" }}
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
            {{- toYaml $.Values.rbac.namespaces | nindent 12 }}
  {{- end }}
{{- end }}
{{- end }}
