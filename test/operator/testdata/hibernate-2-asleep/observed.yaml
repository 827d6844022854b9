story: a cluster that hibernates has no problem
edit: { replicas: 0 }
statusEdit: { hibernatedReplicas: 3 }
podCount: 0
claim: { 0: {}, 1: {}, 2: {} }
