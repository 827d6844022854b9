story: a larger size enlarges the first claim, and no other
edit: { storage: { size: 16Gi } }
everyClaim: { request: 8Gi, capacity: 8Gi, createdAt: '2026-03-01T08:00:00Z' }
