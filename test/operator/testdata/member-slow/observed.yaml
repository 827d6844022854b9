story: a slow member is named in a notice, and the cluster stays ready
member:
  1: { isSlow: true }
