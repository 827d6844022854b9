story: a password that somebody has changed is reported, and not set back
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth:
  record: { uid: uid-of-record, isOurs: true, isBegun: true, root: same }
  asked: demo-0
  report: { isEnabled: true, revision: 6, operator: accepted, root: rejected }
