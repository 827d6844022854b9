apiVersion: v2
name: raftbase-crds
description: The CustomResourceDefinitions of raftbase alone, for those who install and upgrade them apart from the operator.
type: application
# `make version` copies both from package.json.
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"
keywords: [raftbase, raft, crd]
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
