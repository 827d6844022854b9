// The planned changes that platforms make. Each begins and ends with a settled cluster.

import type { Instance } from './instance.ts'
import type { Platform, Scenario } from './platform.ts'

const SETTLE_MS = 8000

/** A platform goes on as soon as the new programs open, whatever the seats are doing. */
export function ready(
  platform: Platform,
  started: readonly Instance[],
  withinMs = SETTLE_MS,
): Promise<void> {
  const isReady = () => started.every(({ isOpen }) => isOpen)
  return platform.until('the new instances open', withinMs, isReady)
}

export const DEPLOYS = {
  async 'each new instance starts before an old one stops'(platform) {
    for (const old of platform.shuffled(platform.running)) {
      await ready(platform, platform.add(1))
      await platform.retire([old])
    }
    await platform.settle(SETTLE_MS)
  },

  async 'each old instance stops before a new one starts'(platform) {
    for (const old of platform.shuffled(platform.running)) {
      await platform.stop([old])
      if (old.settings.keepsDisk) old.start()
      else platform.destroy(old)
      await ready(platform, old.life ? [old] : platform.add(1))
    }
    await platform.settle(SETTLE_MS)
  },

  async 'all new instances start before all old ones stop'(platform) {
    const { running } = platform
    await ready(platform, platform.add(running.length))
    await platform.retire(running)
    await platform.settle(SETTLE_MS)
  },

  async 'two instances are added, and two voters stop'(platform) {
    await ready(platform, platform.add(2))
    await platform.retire(platform.byRole.slice(0, 2))
    await platform.settle(SETTLE_MS)
  },

  async 'everything restarts at other addresses'(platform) {
    const { running, prng } = platform
    for (const instance of running) instance.terminate({ lingerMs: prng.next(400) })
    if (!platform.settings.keepsDisk) {
      await platform.pass(9000)
      const left = running.filter(({ life }) => life)
      platform.expect('the last copies stay', left.length > 0)
      platform.expect(
        'only voters stay',
        left.every(({ member }) => member?.isLearner === false),
      )
      for (const instance of left) instance.kill()
    }
    await platform.stop(running, 5000)
    for (const instance of platform.shuffled(running)) instance.start()
    await platform.settle(SETTLE_MS)
  },
} satisfies Record<string, Scenario>
