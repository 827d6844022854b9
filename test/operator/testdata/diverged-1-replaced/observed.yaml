story: a member whose state differs from that of the majority is replaced like a damaged one
status: { bootstrap: { replicas: 3, token: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002, startedAt: "2026-03-01T08:00:00Z", completedAt: "2026-03-01T08:00:00Z" }, clusterId: e464321922a4cee2, operation: { type: Replace, step: RemoveMember, member: demo-2, volume: uid-of-claim-2, startedAt: "2026-03-01T08:59:50Z", stepStartedAt: "2026-03-01T08:59:50Z" } }
member: { 2: { state: parked, ready: false, alarms: [CORRUPT], dataDirectory: { state: Corrupt, code: STATE_DIVERGED, detail: its state differs } } }
