story: a lesser survivor does not take the place of the one that was accepted
leader: none
everyMember: { state: parked, knownFeatureLevel: 1, lastIndex: 4000 }
member: { 1: silent, 2: silent }
membership: Recovering
statusEdit:
  conditions:
    - { type: QuorumAvailable, status: 'False', reason: QuorumLost, message: '', lastTransitionTime: '2026-03-01T08:59:50Z' }
  recovery: { requestId: first, phase: Fencing, message: every member is told to stay out, startedAt: '2026-03-01T08:59:50Z', survivor: demo-1, term: 2, index: 5000 }
edit: { recovery: { requestId: first, acceptDataLoss: true } }
