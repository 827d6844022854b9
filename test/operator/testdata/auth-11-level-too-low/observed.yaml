story: auth waits for the feature level, which rises as after any upgrade
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 0, knownFeatureLevel: 1 }
auth: {}
