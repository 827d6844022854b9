story: a survivor that cannot recover is refused
leader: none
everyMember: { leaderlessSeconds: 90 }
spec: { replicas: 5 }
member: { 0: { lastIndex: 4000, applied: 4000 }, 2: silent, 3: silent, 4: silent }
statusEdit:
  conditions:
    - { type: QuorumAvailable, status: 'False', reason: QuorumLost, message: '', lastTransitionTime: '2026-03-01T08:59:50Z' }
edit: { recovery: { requestId: first, acceptDataLoss: true } }
