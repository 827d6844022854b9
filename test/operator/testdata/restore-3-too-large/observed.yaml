story: a file that a volume has no room for is refused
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
      result: { result: verified, location: 'https://example.org/demo.snap', sha256: abc, sizeBytes: 6442450944, revision: 7, authEnabled: false }
