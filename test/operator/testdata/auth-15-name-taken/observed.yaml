story: a Secret of somebody else under the record's name is left alone
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth:
  record: { uid: other, isOurs: false, isBegun: false, root: none }
  asked: demo-0
  report: { isEnabled: false, revision: 1 }
