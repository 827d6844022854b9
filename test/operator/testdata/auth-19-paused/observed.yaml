story: a paused cluster keeps its users
spec:
  version: 0.2.0
  paused: true
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth:
  record: { uid: uid-of-record, isOurs: true, isBegun: true, root: none }
  asked: demo-0
  report: { isEnabled: false, revision: 1 }
