story: a point in an archive is checked in scratch space, near the other pods of its claim
spec:
  bootstrap:
    restore:
      location: { pvc: { claimName: backups } }
      object: prod/demo/archive
      pointInTime: { to: latest, timeline: 0123456789abcdef-1, encryptionKeySecretRef: { name: keys } }
status: none
children: none
pods: none
claims: none
restore: { jobs: [] }
