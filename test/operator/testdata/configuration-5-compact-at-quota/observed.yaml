story: compactAtQuota reaches the file once the feature level rules out older members
spec: { server: { compactAtQuota: true } }
configEpoch: 4
everyMember: { featureLevel: 3, knownFeatureLevel: 3 }
