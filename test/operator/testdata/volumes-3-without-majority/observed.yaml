story: volumes grow without a majority
spec: { storage: { size: 16Gi } }
child:
  StatefulSet: { metadata: { creationTimestamp: '2026-03-01T08:50:00Z' } }
everyClaim: { request: 8Gi, capacity: 8Gi, createdAt: '2026-03-01T08:00:00Z' }
leader: none
member: { 1: silent, 2: silent }
