// Scenarios in which seats spread over nodes and zones.

import type { Instance, InstanceSettings } from './instance.ts'
import type { Platform, Scenario } from './platform.ts'

/** Seats move for their placement after ten seconds in which no instance has come or gone. */
const SPREAD_MS = 14_000

/** `a1` is node 1 of zone a, and `1` is a node without a zone. */
async function growAt(platform: Platform, nodes: string, settings?: Partial<InstanceSettings>) {
  for (const node of nodes.split(' ')) {
    platform.add(1, { ...settings, place: { node, zone: node.match(/[a-z]/)?.[0] } })
  }
  await platform.settle(8000)
}

function votingNodes({ running, rules }: Platform): string {
  const votes = ({ report }: Instance) => rules.confState.voters.includes(report!.memberId!)
  const nodes = running.filter(votes).map(({ settings }) => settings.place?.node ?? '?')
  return nodes.toSorted().join(' ')
}

async function expectVoters(platform: Platform, nodes: RegExp, copyCount?: number): Promise<void> {
  await platform.pass(SPREAD_MS)
  await platform.settle(0)
  platform.expect(`${votingNodes(platform)} matches ${nodes}`, nodes.test(votingNodes(platform)))
  if (copyCount) platform.expect('no other seat has moved', platform.rules.copyCount === copyCount)
}

export const SPREADING = {
  async 'seats spread over nodes and then zones, and move only for a gain'(platform) {
    await growAt(platform, 'a1 a1 a1')
    platform.rules.isPlanned = true
    await growAt(platform, 'a2')
    await expectVoters(platform, /a1 a1 a1/, 3)
    await growAt(platform, 'b1')
    await platform.pass(5000)
    platform.expect('no seat moves during a deploy', platform.rules.copyCount === 3)
    await expectVoters(platform, /a1 a2 b1/, 5)
    await growAt(platform, 'c1')
    await expectVoters(platform, /a. b1 c1/, 6)
  },

  async 'six instances without disks on three nodes survive the loss of one'(platform) {
    await growAt(platform, '1 1 2', { keepsDisk: false })
    await growAt(platform, '2 3 3')
    await expectVoters(platform, /1 2 3/)
    platform.destroy(...platform.running.filter(({ settings }) => settings.place!.node === '1'))
    await platform.settle(5000)
  },

  async 'no seat leaves a volume for its placement'(platform) {
    await growAt(platform, '1 1 2')
    await growAt(platform, '3', { keepsDisk: false })
    await expectVoters(platform, /1 1 2/, 3)
  },

  async 'no seat moves for its placement while a voter is missing'(platform) {
    await growAt(platform, '1 1 1')
    await growAt(platform, '2 3')
    await platform.pass(5000)
    platform.cut([platform.byRole[1]], 'peer')
    await platform.pass(10_000)
    platform.expect('no seat has moved', platform.rules.copyCount === 3)
    platform.heal()
    await expectVoters(platform, /1 2 3/)
  },

  async 'an instance that ends at any moment of a move costs no majority'(platform) {
    const { prng, rules } = platform
    await growAt(platform, '1 1 1', { keepsDisk: prng.next(2) === 0 })
    await growAt(platform, '2 3 4')
    const before = rules.confState
    await platform.until('a move begins', SPREAD_MS, () => rules.confState !== before)
    await platform.pass(prng.next(1200))
    const victim = platform.running[prng.next(6)]!
    if (prng.next(2) === 0) platform.destroy(victim)
    else await platform.retire([victim])
    const isSpread = () => new Set(votingNodes(platform).split(' ')).size === 3
    await platform.until('the seats spread', 60_000, () => platform.isSettled && isSpread())
    await platform.settle(0)
  },
} satisfies Record<string, Scenario>
