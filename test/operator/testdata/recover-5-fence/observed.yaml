story: every member is told to stay out
leader: none
everyMember: { knownFeatureLevel: 1, leaderlessSeconds: 90 }
spec: { replicas: 5 }
member: { 0: { lastIndex: 4000, applied: 4000 }, 2: silent, 3: silent, 4: silent }
statusEdit:
  conditions:
    - { type: QuorumAvailable, status: 'False', reason: QuorumLost, message: '', lastTransitionTime: '2026-03-01T08:59:50Z' }
  recovery: { requestId: first, phase: Fencing, message: every member is told to stay out, startedAt: '2026-03-01T08:59:50Z', survivor: demo-1, term: 2, index: 5000 }
edit: { recovery: { requestId: first, acceptDataLoss: true } }
