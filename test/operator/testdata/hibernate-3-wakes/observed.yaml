story: it wakes with the members that it had, whatever size is asked for
edit: { replicas: 5 }
statusEdit: { hibernatedReplicas: 3 }
podCount: 0
claim: { 0: {}, 1: {}, 2: {} }
