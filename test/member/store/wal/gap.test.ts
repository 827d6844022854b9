// A gap is a bug, so its report must be enough to find the cause.

import { expect, test } from 'vitest'
import { MemoryFileSystem } from '../../../../member/src/simulator/environment/memory-file-system.ts'
import { entry, openLog, saveEach } from '../../../support/log-harness.ts'

test('a gap is reported with the entries and with the end of the log', async () => {
  const { wal } = await openLog(new MemoryFileSystem())
  await expect(saveEach(wal, [entry(1, 1), entry(3, 2)])).rejects.toThrow(
    /save 2 of the entries 1\/1 3\/2 [^]*first: 3,[^]*lastIndex: 1,[^]*saveCount: 2,/,
  )
})
