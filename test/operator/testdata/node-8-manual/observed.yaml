story: without leave nothing is given up
spec: { selfHeal: { mode: Manual } }
status: { bootstrap: { replicas: 3, token: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002, startedAt: "2026-03-01T08:00:00Z", completedAt: "2026-03-01T08:00:00Z" }, clusterId: e464321922a4cee2, leader: { name: demo-0, raftId: "0", term: 2, since: "2026-03-01T08:00:00Z" }, members: [ { name: demo-0, role: Leader, healthy: true, incarnation: 1, lastTransitionTime: "2026-03-01T08:00:00Z" }, { name: demo-1, role: Follower, healthy: true, incarnation: 1, lastTransitionTime: "2026-03-01T08:00:00Z" }, { name: demo-2, role: Follower, healthy: false, incarnation: 1, lastTransitionTime: "2026-03-01T08:45:00Z" } ] }
pod: { 2: { node: null, ip: null, container: none, hasStarted: false, reason: Unschedulable, message: "0/2 nodes are available: 2 node(s) did not match PersistentVolume's node affinity" } }
claim: { 2: { stranded: node-2, strandedSince: "2026-03-01T08:45:00Z" } }
