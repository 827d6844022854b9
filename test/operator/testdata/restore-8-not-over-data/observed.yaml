story: volumes that have been used are never restored into
spec: { bootstrap: { restore: { url: 'https://example.org/demo.snap' } } }
status: none
children: none
pods: none
claims: all
restore: { jobs: [] }
