// The version stands in package.json, and `make version` writes every copy of it.

import { expect, test } from 'vitest'
import { outdatedCopies, readVersion } from '../../../.release/version.ts'
import { ROOT } from '../../support/documents.ts'

test('every copy has the version of package.json (make version writes them)', () => {
  expect([...outdatedCopies(ROOT, readVersion(ROOT)).keys()]).toEqual([])
})

test('a new version reaches each kind of copy, and no dependency in the lock file', () => {
  const corrected = outdatedCopies(ROOT, '9.8.7-rc.1')
  const counts = [...corrected].map(([path, text]) => [path, text.split('9.8.7-rc.1').length - 1])
  expect(Object.fromEntries(counts)).toMatchObject({
    'member/src/version.ts': 1,
    'operator/src/version.ts': 1,
    'package-lock.json': 2,
    'charts/raftbase-crds/Chart.yaml': 2,
    'charts/raftbase-operator/Chart.yaml': 5,
    'examples/counter/package.json': 1,
    'examples/job-queue/raftcluster.yaml': 1,
    'examples/raftcluster.yaml': 1,
  })
})
