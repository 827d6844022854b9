story: the StatefulSet is deleted without its pods for a new claim template
edit: { storage: { size: 16Gi } }
everyClaim: { request: 8Gi, capacity: 8Gi, createdAt: '2026-03-01T08:00:00Z' }
claim: { 0: { request: 16Gi, isEnlarged: true } }
statusEdit:
  operation: { type: ResizeStorage, step: Begin, toReplicas: 3, version: 0.1.0, startedAt: '2026-03-01T08:59:50Z' }
