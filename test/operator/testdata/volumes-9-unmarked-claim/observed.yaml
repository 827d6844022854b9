story: a StatefulSet stays that could not be made again over a claim without our mark
edit: { storage: { size: 16Gi } }
claim: { 1: { clusterUid: unknown } }
