story: a larger size enlarges the first claim, and no other
spec: { storage: { size: 16Gi } }
everyClaim: { request: 8Gi, capacity: 8Gi }
