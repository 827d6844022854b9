story: members whose names cannot be resolved say so, and not only that they find no leader
leader: none
electingSeconds: 60
member:
  0:
    peers:
      - { id: 8cd5ef1d62495d20, problem: "the name demo-1.demo-peer.prod.svc.cluster.local cannot be resolved: DNS does not know it (ENOTFOUND)" }
      - { id: 9cc5f106006fa1dc, problem: "the name demo-2.demo-peer.prod.svc.cluster.local cannot be resolved: DNS does not know it (ENOTFOUND)" }
pod:
  2: { container: waiting, reason: ImagePullBackOff, message: no such image }
