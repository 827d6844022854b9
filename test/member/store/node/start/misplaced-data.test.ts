// The search for a member's data next to a blank directory is bounded, however many entries there
// are.

import { expect, test } from 'vitest'
import { refuseMisplaced } from '../../../../../member/src/store/node/start/misplaced-data.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'

test('the search inspects a hundred entries of the directory', async () => {
  const fs = new MemoryFileSystem()
  await fs.makeDirectory('/home')
  for (let i = 0; i < 300; i++) await (await fs.open(`/home/d${i}`, 'create')).close()
  const seen = new Set<string>()
  fs.fault = ({ path }) => {
    if (path.startsWith('/home/d')) seen.add(path.split('/')[2]!)
    return undefined
  }
  await refuseMisplaced(fs, '/home', { clusterId: '1', memberId: '2' as MemberId, name: 'a' })
  expect(seen.size).toBe(100)
})
