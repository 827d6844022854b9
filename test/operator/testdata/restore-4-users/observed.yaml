story: a file with users is refused without spec.auth
spec: { bootstrap: { restore: { url: 'https://example.org/demo.snap' } } }
status: none
children: none
pods: none
claims: none
restore:
  jobs:
    - name: demo-restore-check
      uid: a
      isOurs: true
      state: Complete
      result: { result: verified, location: 'https://example.org/demo.snap', sha256: abc, sizeBytes: 4096, revision: 7, authEnabled: true }
