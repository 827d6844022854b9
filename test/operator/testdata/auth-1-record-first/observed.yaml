story: the operator's own password is on record before any user is made, and an open cluster is not ready
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth:
  asked: demo-0
  report: { isEnabled: false, revision: 1 }
