story: a member whose file system does not grow is restarted
spec: { storage: { size: 16Gi } }
child:
  StatefulSet: { metadata: { creationTimestamp: '2026-03-01T08:50:00Z' } }
everyClaim: { request: 16Gi, capacity: 16Gi }
everyPod: { createdAt: '2026-03-01T08:00:00Z' }
claim: { 1: { capacity: 8Gi, isEnlarged: true, fileSystemPendingSince: '2026-03-01T08:55:00Z' } }
statusEdit:
  operation: { type: ResizeStorage, step: Begin, toReplicas: 3, version: 0.1.0, startedAt: '2026-03-01T08:59:50Z' }
