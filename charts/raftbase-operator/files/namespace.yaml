# install.yaml starts with this namespace. Helm creates the namespace of a release itself.
apiVersion: v1
kind: Namespace
metadata:
  name: raftbase-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
