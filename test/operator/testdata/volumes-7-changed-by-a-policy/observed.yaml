story: claims that the present template has made stay, whatever class they were given
spec: { storage: { storageClassName: fast } }
child:
  StatefulSet: { metadata: { creationTimestamp: '2026-03-01T08:00:00Z' } }
everyClaim: { request: 8Gi, capacity: 8Gi, createdAt: '2026-03-01T08:00:00Z', storageClassName: slow }
