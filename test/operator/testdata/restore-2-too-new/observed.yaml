story: a file of a newer version is refused before anything is made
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
      state: Failed
      result: { result: failed, code: BACKUP_TOO_NEW, detail: the file is of a newer version, cure: use that version }
