// Scenarios with a lost majority, and with crashes at each change to an instance's directory.

import { hasCode } from '../../../../lib/errors.ts'
import { METADATA_FILE, TOMBSTONE_FILE } from '../../../../member/src/store/wal/metadata.ts'
import type { Instance } from './instance.ts'
import type { Instances, Platform, Scenario } from './platform.ts'

/** Resolves with the two voters that are down, the survivor, and any clients. */
async function loseMajority(platform: Platform, count: number): Promise<Instances> {
  const all = await platform.grow(count)
  await platform.pass(1000)
  for (const instance of all.slice(0, 2)) instance.kill()
  await platform.until('no leader is known', 5000, () => !all[2].report!.member!.leader)
  await platform.pass(1100)
  return all
}

/** The instance loses power in one of its next `within` changes to the disk, and restarts. */
async function interrupt(
  platform: Platform,
  instance: Instance,
  { within, work }: { readonly within: number; readonly work?: () => Promise<unknown> },
): Promise<void> {
  const { prng } = platform
  instance.disk.arm({
    type: 'powerLoss',
    countdown: 1 + prng.next(within),
    keptOf256: prng.next(257),
  })
  await work?.()
  await platform.pass(1500, () => !instance.life)
  instance.disk.disarm()
  instance.start()
}

function expectSetAside(platform: Platform, { disk }: Instance, cluster: string): void {
  const fs = disk.fs.clone()
  fs.losePower('none')
  const names = fs.names(`${disk.root}/before-recovery-${cluster}/wal`)
  platform.expect('the old log is kept', names.length > 0)
}

export const RECOVERING = {
  async 'a lost majority waits for a person, and late voters join the recovery'(platform) {
    const [a, b, survivor, client] = await loseMajority(platform, 4)
    const { cluster } = survivor.report!
    await platform.until('it warns', 15_000, () => client.warnings.has('noMajority'))
    platform.expect('a client refuses', hasCode(await platform.orderRecovery(client), 'NOT_READY'))
    await platform.recover()
    await platform.settle(5000)
    for (const late of [a, b]) late.start()
    await platform.settle(5000)
    expectSetAside(platform, a, cluster!)
  },

  async 'a recovery takes the newest survivor'(platform) {
    const [a, b, c, behind] = await platform.grow(5, { voterCount: 5 })
    platform.cut([behind], 'peer')
    await platform.pass(1000)
    platform.destroy(a, b, c)
    await platform.pass(3500)
    platform.heal()
    await platform.recover()
    await platform.settle(5000)
  },

  async 'a stopping survivor refuses a recovery, and a busy one a second order'(platform) {
    const [, , survivor] = await loseMajority(platform, 3)
    survivor.terminate({ lingerMs: 5000 })
    platform.expect('it refuses', hasCode(await platform.orderRecovery(survivor), 'NOT_READY'))
    survivor.kill()
    survivor.start()
    await platform.until('its member runs', 3000, () => survivor.report?.member)
    const first = survivor.life!.agent!.recover(survivor.report!.cluster!)
    first.catch((error: unknown) => platform.world.fail(error))
    platform.expect('it refuses', hasCode(await platform.orderRecovery(survivor), 'NOT_READY'))
    await platform.settle(5000)
  },

  async 'a cluster with a leader refuses a recovery'(platform) {
    const [, follower] = await platform.grow(3)
    await platform.pass(200)
    platform.expect(
      'it refuses',
      hasCode(await platform.orderRecovery(follower), 'MEMBERSHIP_UNSAFE'),
    )
  },

  async 'a majority that returned unseen keeps its data after a recovery'(platform) {
    const [a, b, survivor] = await loseMajority(platform, 3)
    await platform.recover()
    platform.cut([a, b])
    for (const late of [a, b]) late.start()
    await platform.until('the old cluster serves', 8000, () => a.member?.isReady())
    platform.heal()
    const [blank] = platform.add(1)
    await platform.until('it warns', 10_000, () => a.warnings.has('twoClusters'))
    platform.expect(
      'a new instance follows the recovery',
      blank.report!.cluster === survivor.report!.cluster,
    )
  },

  async 'power fails during a recovery, and while a late voter follows it'(platform) {
    const [a, b, survivor] = await loseMajority(platform, 3)
    await interrupt(platform, survivor, { within: 60, work: () => platform.recover() })
    await platform.until('its member runs', 3000, () => survivor.report?.member)
    if (platform.rules.clusters.size === 1) await platform.recover()
    for (const late of [a, b]) {
      late.start()
      await interrupt(platform, late, { within: 40 })
    }
    await platform.settle(10_000)
  },

  async 'power fails while a member joins, and while another discards its data'(platform) {
    const [old] = await platform.grow(1, { voterCount: 1, keepsDisk: false })
    const [next] = platform.add(1, { keepsDisk: true })
    await interrupt(platform, next, { within: 35 })
    const { fs, root } = old.disk
    await platform.until('it is marked', 10_000, () => fs.names(root).includes(TOMBSTONE_FILE))
    platform.cut([old])
    await interrupt(platform, old, { within: 16 })
    await platform.pass(3000)
    platform.heal()
    await platform.settle(5000)
  },

  async 'a founder that was replaced before it started joins under a new name'(platform) {
    const [absent] = platform.add(3)
    absent.defect = 'start'
    await platform.until('two serve', 5000, () => absent.life!.route?.isServed)
    absent.kill()
    absent.defect = undefined
    platform.add(1)
    await platform.settle(20_000)
    absent.start()
    await platform.pass(2000)
    await platform.retire([platform.byRole[1]])
    await platform.settle(3000)
  },

  async 'a voter that lost its identity file returns under a new ID'(platform) {
    const [, damaged] = await platform.grow(3)
    await platform.pass(200)
    damaged.kill()
    damaged.disk.fs.lose(`${damaged.disk.root}/${METADATA_FILE}`)
    damaged.start()
    await platform.settle(20_000)
  },
} satisfies Record<string, Scenario>
