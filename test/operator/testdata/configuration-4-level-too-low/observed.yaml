story: compactAtQuota stays out of the file while an older member may still read it
spec: { server: { compactAtQuota: true } }
configEpoch: 4
everyMember: { featureLevel: 2, knownFeatureLevel: 2 }
