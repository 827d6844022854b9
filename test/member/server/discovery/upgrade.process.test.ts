// Instances of a release upgrade and roll back one at a time, while all of them write.
// deploys.process.test.ts has a rollback that replaces the data directories too.

import { expect, onTestFinished, test } from 'vitest'
import { checkOutRelease } from '../../../support/released.ts'
import { Platform } from './platform.ts'

const CURRENT = { environment: { RAFTBASE_ARCHIVE: './archive' } }

async function restartEach(platform: Platform, options: typeof CURRENT): Promise<void> {
  for (const old of await platform.voters()) {
    await platform.stop([old])
    await platform.start([{ ...options, host: old.host, dataDir: old.dataDir }])
    await platform.voters()
  }
  await platform.expectNothingNoticed()
}

async function loseAllDisks(platform: Platform, options: typeof CURRENT): Promise<void> {
  await platform.stop(platform.running)
  // The last voters refuse writes while they complete the archive.
  for (const { failures } of platform.all) failures.length = 0
  await platform.start([options, options, options])
  await platform.expectNothingLost()
}

test.for(['0.5.0', '0.6.0', '0.7.0'] as const)(
  'instances of %s upgrade, and roll back even after an automatic restore [nightly]',
  { timeout: 480_000 },
  async (version, { skip }) => {
    const release = (await checkOutRelease(version)) ?? skip()
    onTestFinished(() => release.remove())
    const platform = new Platform()
    const earlier = { ...CURRENT, library: release.library }

    await platform.start([earlier, earlier, earlier])
    await restartEach(platform, CURRENT)
    await loseAllDisks(platform, CURRENT)
    await restartEach(platform, earlier)
    // The archive must catch up with the writes that 0.5.0 has not archived.
    await restartEach(platform, CURRENT)
    await loseAllDisks(platform, CURRENT)
    expect(platform.output.match(/It stopped in order/g)).toHaveLength(2)
  },
)

test.for(['0.6.0', '0.7.0'] as const)(
  "%s and today's version restore each other's archive [nightly]",
  {
    timeout: 480_000,
  },
  async (version, { skip }) => {
    const release = (await checkOutRelease(version)) ?? skip()
    onTestFinished(() => release.remove())
    const platform = new Platform()
    const earlier = { ...CURRENT, library: release.library }

    await platform.start([earlier, earlier, earlier])
    for (const options of [CURRENT, earlier, CURRENT]) {
      await platform.voters()
      await loseAllDisks(platform, options)
    }
    expect(platform.output.match(/It stopped in order/g)).toHaveLength(3)
  },
)
