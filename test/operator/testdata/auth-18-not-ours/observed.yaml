story: auth that the operator has not turned on is not turned off
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: false, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth: {}
