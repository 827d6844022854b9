story: a member that claims to lead without a majority does not lead
term: 6
leader: 0
member:
  1: { role: candidate, leader: null, term: 7, ready: false, notReadyReason: noLeader }
  2: { role: follower, leader: null, term: 7, ready: false, notReadyReason: noLeader }
electingSeconds: 6
