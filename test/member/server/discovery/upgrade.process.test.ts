// Instances of release 0.5.0 upgrade and roll back one at a time, while all of them write.
// deploys.process.test.ts has a rollback that replaces the data directories too.

import { expect, onTestFinished, test } from 'vitest'
import { checkOutRelease } from '../../../support/released.ts'
import { Platform } from './platform.ts'

test('instances of 0.5.0 upgrade, and roll back even after an automatic restore [nightly]', {
  timeout: 480_000,
}, async ({ skip }) => {
  const release = (await checkOutRelease('0.5.0')) ?? skip()
  onTestFinished(() => release.remove())
  const platform = new Platform()
  const current = { environment: { RAFTBASE_ARCHIVE: './archive' } }
  const earlier = { ...current, library: release.library }
  const restartEach = async (options: typeof current): Promise<void> => {
    for (const old of await platform.voters()) {
      await platform.stop([old])
      await platform.start([{ ...options, host: old.host, dataDir: old.dataDir }])
      await platform.voters()
    }
    await platform.expectNothingNoticed()
  }
  const loseAllDisks = async (): Promise<void> => {
    await platform.stop(platform.running)
    // The last voters refuse writes while they complete the archive.
    for (const { failures } of platform.all) failures.length = 0
    await platform.start([current, current, current])
    await platform.expectNothingLost()
  }

  await platform.start([earlier, earlier, earlier])
  await restartEach(current)
  await loseAllDisks()
  await restartEach(earlier)
  // The archive must catch up with the writes that 0.5.0 has not archived.
  await restartEach(current)
  await loseAllDisks()
  expect(platform.output.match(/It stopped in order/g)).toHaveLength(2)
})
