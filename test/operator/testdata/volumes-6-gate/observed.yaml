story: nobody moves while another member is away
spec: { storage: { size: 16Gi } }
child:
  StatefulSet: { metadata: { creationTimestamp: '2026-03-01T08:50:00Z' } }
everyClaim: { request: 8Gi, capacity: 8Gi, createdAt: '2026-03-01T08:00:00Z', isNotExpandable: true }
statusEdit:
  operation: { type: ResizeStorage, step: Begin, toReplicas: 3, version: 0.1.0, startedAt: '2026-03-01T08:59:50Z' }
member: { 2: silent }
