// Scenarios on a careless platform, mostly without disks. It goes on as soon as a new program has
// opened, may send no signal, and never waits for healthy voters. Its programs crash and start slowly.

import { pick } from '../../../../member/src/simulator/plan.ts'
import { DISCOVERY_FOLDER, RECORD_FILE } from '../../../../member/src/store/wal/metadata.ts'
import { ready } from './deploys.ts'
import type { Instance } from './instance.ts'
import type { Platform, Scenario } from './platform.ts'

const NO_DISKS = { keepsDisk: false }
/** This covers a voter that is silent, and still listed. */
const OPEN_MS = 30_000

const votes = ({ rules }: Platform, { report }: Instance): boolean =>
  rules.confState.voters.includes(report!.memberId!)

/** Sends SIGKILL. The address refuses connections for `refusesMs`, and is silent afterwards. */
function kill(platform: Platform, instance: Instance, refusesMs = 0): void {
  instance.kill()
  platform.after(refusesMs, () => platform.destroy(instance))
}

function addUnlisted(platform: Platform, count: number): Instance[] {
  const hidden = platform.add(count)
  platform.lists = () => platform.instances.filter((one) => !hidden.includes(one))
  return hidden
}

async function expectIntact(platform: Platform): Promise<void> {
  await platform.settle(OPEN_MS)
  platform.expect('there is one cluster', platform.rules.clusters.size === 1)
}

/** Keeps up to `surge` new instances starting, and ends an old one for each that opens. */
async function roll(platform: Platform, surge: number, end: (old: Instance) => void) {
  const old = platform.shuffled(platform.running)
  const starting: Instance[] = []
  while (old.length > 0) {
    starting.push(...platform.add(Math.min(surge, old.length) - starting.length))
    const opened = (): number => starting.findIndex(({ isOpen }) => isOpen)
    await platform.until('a new instance opens', OPEN_MS, () => opened() >= 0)
    starting.splice(opened(), 1)
    end(old.pop()!)
  }
}

async function stopFirst(platform: Platform, graceMs: number, startMs: number): Promise<void> {
  for (const old of platform.shuffled(await platform.grow(3, NO_DISKS))) {
    old.terminate({ graceMs })
    await platform.retire([old], graceMs + 1)
    platform.add(1, { startMs })
    await platform.pass(2000)
  }
  await platform.pass(startMs)
  await expectIntact(platform)
}

/** Resolves with a stopped instance whose data looks as if it was written without discovery. */
async function withImportedData(platform: Platform): Promise<Instance> {
  const [one] = await platform.grow(1, { ...NO_DISKS, voterCount: 1 })
  one.kill()
  one.address = undefined
  one.disk.fs.lose(`${one.disk.root}/${DISCOVERY_FOLDER}/${RECORD_FILE}`)
  return one
}

export const ACCIDENTS = {
  async 'a new instance does not open while a voter is frozen'(platform) {
    const [, frozen] = await platform.grow(3, { keepsDisk: false })
    frozen.life!.process.pause()
    const [next] = platform.add(1)
    await platform.pass(10_000)
    platform.expect('it waits', next.report!.opening === 'waiting')
    frozen.life!.process.resume()
    await platform.settle(5000)
  },

  async 'random deploys without signals'(platform) {
    const { prng } = platform
    const voterCount = pick(prng, [3, 3, 3, 5])
    platform.add(voterCount + pick(prng, [0, 0, 1, 4]), { ...NO_DISKS, voterCount })
    await platform.settle(OPEN_MS)
    platform.dns = { ...platform.dns, staleMs: pick(prng, [0, 1000, 8000]) }
    const ends: readonly ((old: Instance) => void)[] = [
      (old) => kill(platform, old, pick(prng, [0, 3000])),
      (old) => platform.destroy(old),
      (old) => {
        old.terminate()
        platform.after(prng.next(600), () => platform.destroy(old))
      },
    ]
    for (let i = 0; i < 2; i++) await roll(platform, 1, (old) => pick(prng, ends)(old))
    await expectIntact(platform)
  },

  async 'new instances that start together open in turn, and each has an old one killed'(platform) {
    await platform.grow(3, NO_DISKS)
    await roll(platform, 3, (old) => platform.after(300, () => kill(platform, old)))
    await platform.pass(400)
    await expectIntact(platform)
  },

  async 'spares take over from voters that are killed a second apart'(platform) {
    const old = await platform.grow(3, NO_DISKS)
    await ready(platform, platform.add(3))
    for (const one of platform.shuffled(old)) {
      kill(platform, one)
      await platform.pass(1000)
    }
    await expectIntact(platform)
  },

  async 'a deploy without signals gives each instance a new volume'(platform) {
    await platform.grow(3)
    await roll(platform, 1, (old) => kill(platform, old))
    await expectIntact(platform)
  },

  async 'the newest instances copy the store before they open, and the others do not'(platform) {
    const old = await platform.grow(3, NO_DISKS)
    const further = platform.add(1)
    await ready(platform, further)
    const spares = platform.add(3)
    await ready(platform, spares)
    platform.expect(
      'three have a copy',
      spares.every(({ report }) => report!.member?.position.index),
    )
    platform.expect('the oldest has none', !further[0].member)
    await platform.retire(further)
    const { copyCount } = platform.rules
    platform.rules.isPlanned = true
    await platform.retire(old, 2000)
    platform.expect('the handover copies nothing', platform.rules.copyCount === copyCount)
    await expectIntact(platform)
  },

  async 'a killed voter is replaced at once, even if its successor dies too'(platform) {
    const [leader, dead, , spare] = await platform.grow(4, NO_DISKS)
    dead.kill()
    await platform.until('the spare votes', 1000, () => votes(platform, spare))
    spare.kill()
    await platform.pass(3000)
    platform.expect('the cluster serves', leader.member!.isReady())
  },

  async 'an instance that gets no copy says so, and opens after a minute'(platform) {
    await platform.grow(1, { ...NO_DISKS, voterCount: 1 })
    platform.thinkMs = 10_000
    const [next] = platform.add(1)
    platform.cut([next], 'peer')
    await platform.pass(55_000)
    platform.expect('it waits', !next.isOpen && next.warnings.has('opening/seats'))
    await ready(platform, [next])
    platform.expect('it warns', next.warnings.has('openedUnprepared'))
  },

  'the last copy stays for a successor that starts slowly': (platform) =>
    stopFirst(platform, 60_000, 40_000),

  'a cluster shrinks before its majority is killed': (platform) =>
    stopFirst(platform, 10_000, 14_000),

  async 'programs that all crash end at once, and continue with their files'(platform) {
    const all = await platform.grow(3, { ...NO_DISKS, hasLongGrace: true })
    await platform.pass(1000)
    for (const instance of all) instance.terminate({ cause: 'exit' })
    await platform.stop(all, 3000)
    for (const instance of all) instance.start()
    await expectIntact(platform)
  },

  async 'a release that keeps crashing is rolled back'(platform) {
    const { prng } = platform
    const bad = await platform.grow(3, NO_DISKS)
    await platform.pass(1000)
    const crashLoop = (one: Instance): void => {
      if (!platform.instances.includes(one)) return
      if (one.isOpen) one.terminate({ cause: 'exit', graceMs: 60_000 })
      else if (prng.next(100) === 0) one.start()
      platform.after(50, () => crashLoop(one))
    }
    for (const one of bad) crashLoop(one)
    await platform.pass(5000)
    for (const one of platform.shuffled(bad)) {
      await ready(platform, platform.add(1), 90_000)
      await platform.pass(prng.next(5000))
      platform.destroy(one)
    }
    await expectIntact(platform)
  },

  async 'a job that DNS does not list takes no seat'(platform) {
    await platform.grow(2, NO_DISKS)
    const job = addUnlisted(platform, 1)
    await ready(platform, job)
    await platform.pass(2000)
    platform.expect('one votes', platform.rules.confState.voters.length === 1)
    await platform.retire(job, 2000)
  },

  async 'an unlisted instance does not open beside a vacant seat'(platform) {
    const [, old] = await platform.grow(3)
    await platform.retire([old])
    // The new instance may get the old address, which the others must no longer find in DNS.
    await platform.pass(2100)
    const [next] = addUnlisted(platform, 1)
    await platform.pass(8000)
    platform.expect('it waits', !next!.isOpen && next!.warnings.has('opening/listing'))
    platform.lists = undefined
    await expectIntact(platform)
  },

  async 'unlisted instances take over when all listed ones stop'(platform) {
    const old = await platform.grow(3, NO_DISKS)
    await ready(platform, addUnlisted(platform, 3))
    await platform.retire(old, 3000)
    await expectIntact(platform)
  },

  async 'a job does not get the only copy while all instances restart'(platform) {
    const all = await platform.grow(3, NO_DISKS)
    const job = addUnlisted(platform, 1)
    await ready(platform, job)
    await platform.stop(all, 10_001)
    platform.destroy(...job)
    for (const instance of all) instance.start()
    await expectIntact(platform)
  },

  async 'an instance with the data of another cluster does not open, and hinders nobody'(platform) {
    const [foreign] = await platform.grow(1, { voterCount: 1 })
    await platform.stop([foreign])
    await platform.grow(1)
    foreign.start()
    await ready(platform, platform.add(1))
    await platform.pass(2000)
    platform.expect('it waits', !foreign.member && foreign.warnings.has('foreignData'))
  },

  async 'data from an image waits while the cluster is cut off, and then is refused'(platform) {
    const image = await withImportedData(platform)
    await platform.grow(1)
    platform.cut([image])
    image.start()
    await platform.pass(10_000)
    platform.expect('it waits', !image.member && image.warnings.has('importedData'))
    platform.heal()
    await platform.until('it is refused', 5000, () => image.warnings.has('foreignData'))
  },

  async 'copies from one image start one member, also while DNS lists nothing'(platform) {
    const image = await withImportedData(platform)
    const copies = addUnlisted(platform, 3)
    for (const { disk } of copies) disk.exchange(image.disk.fs)
    await platform.pass(6000)
    platform.lists = undefined
    await platform.pass(3000)
    const open = copies.filter(({ isOpen }) => isOpen)
    platform.expect('one opens', open.length === 1)
    platform.destroy(...open)
    await platform.pass(6000)
    platform.expect('no outdated copy starts', !copies.some(({ member }) => member))
  },

  async 'an instance joins once DNS stops listing another application'(platform) {
    const [own, other] = platform.add(2, { voterCount: 1 })
    platform.lists = (asking) => [asking]
    await ready(platform, [own, other])
    const [late] = platform.add(1)
    platform.lists = (asking) => (asking === late ? platform.instances : [asking])
    await platform.pass(1000)
    platform.lists = (asking) => (asking === other ? [other] : [own, late])
    await ready(platform, [late], OPEN_MS)
    platform.expect('it has joined its own', late.report!.cluster === own.report!.cluster)
  },
} satisfies Record<string, Scenario>
