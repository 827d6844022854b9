story: auth that somebody else has turned on with another password is left alone
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth:
  asked: demo-0
  report: { isEnabled: true, revision: 6, root: rejected }
