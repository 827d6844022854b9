story: a new password in the Secret is announced in the record, then set
spec:
  version: 0.2.0
  tls: { client: { source: SelfManaged } }
  auth: { enabled: true, rootCredentialsSecretRef: { name: demo-root } }
everyPod: { isSecure: true }
everyMember: { version: 0.2.0, featureLevel: 1, knownFeatureLevel: 1 }
auth:
  record: { uid: uid-of-record, isOurs: true, isBegun: true, root: other }
  asked: demo-0
  report: { isEnabled: true, revision: 6, operator: accepted, root: rejected }
