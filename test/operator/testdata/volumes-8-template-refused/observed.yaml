story: a StatefulSet stays while the one that would take its place is refused
edit: { storage: { size: 16Gi }, scheduling: { priorityClassName: none } }
everyClaim: { request: 8Gi, capacity: 8Gi, createdAt: '2026-03-01T08:00:00Z' }
claim: { 0: { request: 16Gi, isEnlarged: true } }
statusEdit:
  operation: { type: ResizeStorage, step: Begin, toReplicas: 3, version: 0.1.0, startedAt: '2026-03-01T08:59:50Z' }
rejection: { what: update StatefulSet demo, message: a policy says no, held: [StatefulSet] }
