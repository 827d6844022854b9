story: the volume of the first member is made as the StatefulSet would
spec: { bootstrap: { restore: { url: 'https://example.org/demo.snap' } } }
status:
  bootstrap: { replicas: 1, token: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002, startedAt: '2026-03-01T08:59:50Z' }
  restore: { phase: Restoring, message: '', startedAt: '2026-03-01T08:59:50Z', source: 'https://example.org/demo.snap', sha256: abc, sizeBytes: 4096, revision: 7 }
children: none
pods: none
claims: none
restore: { jobs: [] }
