# An operator for two namespaces, one replica, without what is optional.
replicaCount: 1
rbac:
  scope: Namespaces
  namespaces: [prod, staging]
  aggregateRoles: false
crds:
  enabled: false
admissionPolicies:
  enabled: false
metrics:
  service:
    enabled: false
