// Scenarios of several stores that have the same archive. Each counterexample of
// test/system/models/archive.pml has one, which names its mutant.

import { currentTimelines, namedBy } from '../../../../member/src/server/archive/ancestry.ts'
import { handOver } from '../../../../member/src/server/archive/hand-over.ts'
import { Bucket } from './bucket.ts'
import type { Instance, InstanceSettings } from './instance.ts'
import type { Instances, Platform, Scenario } from './platform.ts'

const AT_ONCE_MS = 8000
const AFTER_SILENCE_MS = 45_000
/** It was made from production's manifest, so it has the same DNS name. */
const STAGING = { secrets: ['staging'] }

/** Groups of instances that see only their own group, and share a bucket. */
class Sites {
  readonly bucket = new Bucket()
  readonly #platform: Platform
  readonly #groups: Instances[] = []

  constructor(platform: Platform) {
    this.#platform = platform
    platform.lists = (asking) => this.#groups.find((group) => group.includes(asking)) ?? []
  }

  get histories(): string[] {
    return currentTimelines(this.bucket.contents.timelines).map(({ name }) => name)
  }

  get ownerCounts(): number[] {
    return this.bucket.contents.timelines.map((one) => namedBy(one, 'owner').length)
  }

  get fileNames(): string {
    return [...this.bucket.contents.files.keys()].join()
  }

  add(settings: Partial<InstanceSettings> = {}, count = settings.voterCount ?? 1): Instances {
    const usual = { names: ['app'], voterCount: 1, keepsDisk: true, bucket: () => this.bucket }
    this.#groups.push(this.#platform.add(count, { ...usual, ...settings }))
    return this.#groups.at(-1)!
  }

  async open(group: Instances, withinMs = AT_ONCE_MS): Promise<Instances> {
    await this.#platform.until('it opens', withinMs, () => group.every(({ isOpen }) => isOpen))
    await this.#platform.pass(1500)
    return group
  }

  /** The instances keep their addresses, so that no other group is asked at one of them. */
  async stop(group: Instances): Promise<void> {
    for (const one of group) one.terminate()
    await this.#platform.until('it stops', 10_000, () => group.every(({ life }) => !life))
    this.#platform.rules.allowRestore(0)
  }

  cutOff(group: readonly Instance[]): void {
    this.bucket.stateFor = (name) => (group.some((one) => one.name === name) ? 'away' : 'healthy')
  }

  /** Runs the first command in the group's warnings. */
  async followRemedy(group: Instances): Promise<void> {
    const { messages, life } = group.find((one) => /hand-over/.test(one.messages.join()))!
    const [, timeline] = /hand-over .*? --timeline ([\w-]+)/.exec(messages.join())!
    await handOver({ store: this.bucket.contents, keys: [], clock: life!.process }, timeline!)
  }

  /** Resolves with whether the group's cluster acknowledges a write within three seconds. */
  async acknowledges([first]: Instances): Promise<boolean> {
    const { acknowledged } = this.#platform.rules.clusters.get(first.report!.cluster!)!
    const before = acknowledged.length
    await this.#platform.pass(3000, () => acknowledged.length > before)
    return acknowledged.length > before
  }
}

function warns(group: Instances, reason: string): () => boolean {
  return () => group.some(({ warnings }) => warnings.has(`archive/${reason}`))
}

function isReplaced({ life }: Instance): boolean {
  return life!.route!.isReplaced === true
}

function restart(group: Instances): Instances {
  for (const one of group) one.start()
  return group
}

/** Production is cut off from the bucket until a successor serves. */
async function replaceSilent(platform: Platform, voterCount: number, successor = {}) {
  const sites = new Sites(platform)
  const old = await sites.open(sites.add({ voterCount }))
  sites.cutOff(old)
  platform.rules.allowRestore(2000)
  const next = await sites.open(sites.add(successor), AFTER_SILENCE_MS)
  sites.cutOff([])
  await platform.until('the old one warns', 10_000, warns(old, 'POINT_AMBIGUOUS'))
  return { sites, old, next }
}

export const OWNING = {
  // MUTANT_STRANGER_WRITES
  async 'a store with other data writes nothing until the archive is handed over'(platform) {
    const sites = new Sites(platform)
    const production = await sites.open(sites.add())
    const laptop = await sites.open(sites.add({ bucket: undefined }))
    await sites.stop(laptop)
    laptop[0].settings = { ...production[0].settings, ...STAGING }
    await sites.open(restart(laptop), 3000)
    await platform.until('it warns', AT_ONCE_MS, warns(laptop, 'ARCHIVE_IN_USE'))
    const [before] = sites.histories
    const isUntouched = [...sites.bucket.contents.files.keys()].every((one) =>
      one.startsWith(before!),
    )
    platform.expect('it writes nothing', isUntouched)
    platform.expect('it serves', await sites.acknowledges(laptop))
    await sites.followRemedy(laptop)
    await platform.until('production notices', 70_000, warns(production, 'POINT_AMBIGUOUS'))
    platform.expect('it has the archive', sites.histories.length === 1)
    platform.expect('the other is replaced', !sites.histories.includes(before!))
    await platform.pass(500)
    platform.expect('it stops', !(await sites.acknowledges(production)))
    platform.expect('it is marked for 0.6.0', /\.replaced/.test(sites.fileNames))
  },

  // MUTANT_LIES_IN_WAIT
  async 'another deployment does not take the archive in the gap of a deploy'(platform) {
    const sites = new Sites(platform)
    const production = await sites.open(sites.add())
    const staging = sites.add(STAGING)
    await platform.until('staging waits', AT_ONCE_MS, warns(staging, 'inUse'))
    await sites.stop(production)
    await platform.until('staging gives up', AT_ONCE_MS, warns(staging, 'notOurs'))
    platform.expect('it says why', /shares no secret/.test(staging[0].messages.join()))
    const { stepCount } = sites.bucket
    await platform.pass(AT_ONCE_MS)
    platform.expect('it makes no more requests', sites.bucket.stepCount === stepCount)
    await sites.stop(await sites.open(sites.add()))
    // After a disaster, the name and the secret may be gone too.
    await sites.open(sites.add({ names: ['rebuilt'], secrets: ['rebuilt'] }))
  },

  // MUTANT_DISK_ALWAYS_WINS
  async 'an old disk does not open beside its successor until a person chooses it'(platform) {
    const sites = new Sites(platform)
    const old = await sites.open(sites.add({ voterCount: 3 }))
    await sites.stop(old)
    await sites.stop(await sites.open(sites.add(platform.prng.next(2) === 0 ? STAGING : {})))
    const before = sites.fileNames
    restart(old)
    await platform.pass(12_000)
    platform.expect('it says why', warns(old, 'POINT_AMBIGUOUS')() && warns(old, 'replaced')())
    platform.expect('none opens', !old.some(({ isOpen }) => isOpen))
    for (const one of old) one.terminate()
    await platform.until('it stops at once', 4000, () => old.every(({ life }) => !life))
    platform.expect('it writes nothing', sites.fileNames === before)
    restart(old)
    await platform.pass(4000)
    await sites.followRemedy(old)
    await sites.open(old, 15_000)
    platform.expect('its new branch is the history', /^\w+-2$/.test(sites.histories.join()))
  },

  // MUTANT_RUNS_ON
  async 'a running store stops for a successor from its own deployment'(platform) {
    const { sites, old, next } = await replaceSilent(platform, 3)
    platform.expect('it acknowledges nothing', !(await sites.acknowledges(old)))
    platform.expect('its probes fail', old.every(isReplaced))
    platform.expect('its writes are archived', sites.histories.length === 2)
    await platform.until('the successor warns', 70_000, warns(next, 'POINT_AMBIGUOUS'))
    platform.expect('the successor serves', await sites.acknowledges(next))
    await sites.followRemedy(old)
    await platform.pass(70_000, () => old.every((one) => one.report!.archiving?.stage === 'open'))
    platform.expect('the chosen one serves', await sites.acknowledges(old))
    platform.expect('its probes pass again', !old.some(isReplaced))
    await platform.pass(70_000, () => next[0].report!.archiving?.verdict === 'replaced')
    await platform.pass(500)
    platform.expect('the other stops', !(await sites.acknowledges(next)))
    platform.expect('there is one history', sites.histories.length === 1)
    next[0].terminate()
    // Its program first waits up to five seconds for a refused write.
    await platform.until('it ends without waiting for the archive', 8000, () => !next[0].life)
  },

  // MUTANT_NAME_IS_PROOF, MUTANT_ANY_SUCCESSOR_STOPS and MUTANT_NO_FORK_MARK
  async 'a successor from another deployment stops no store, not even an idle one'(platform) {
    platform.thinkMs = 1e9
    const { sites, old } = await replaceSilent(platform, 1, STAGING)
    platform.expect('it serves', old[0].report!.archiving?.stage === 'open')
    await sites.stop(old)
    await sites.open(restart(old))
  },

  async 'green takes over under another name if it also has the secret of blue'(platform) {
    const sites = new Sites(platform)
    const blue = await sites.open(sites.add())
    const green = sites.add({ names: ['green'], secrets: ['second', 'first'] })
    await platform.pass(12_000)
    await sites.stop(blue)
    await platform.rules.checkWrites((await sites.open(green))[0].member!)
  },

  // MUTANT_FORGETS_FORMER_SECRET
  async 'a store with the former secret stops for a successor that has changed it'(platform) {
    const sites = new Sites(platform)
    const old = await sites.open(sites.add())
    sites.cutOff(old)
    platform.rules.allowRestore(2000)
    const next = await sites.open(sites.add(), AFTER_SILENCE_MS)
    await sites.stop(next)
    next[0].settings = { ...next[0].settings, secrets: ['second'] }
    await sites.open(restart(next))
    await platform.until('the former tag goes', 70_000, () => sites.ownerCounts.join() === '1,1')
    sites.cutOff([])
    await platform.until('the old one stops', 10_000, () => old.every(isReplaced))
  },

  async 'the remedy for an old disk without newer writes says so, and loses none'(platform) {
    const sites = new Sites(platform)
    const old = await sites.open(sites.add())
    await sites.stop(old)
    await sites.stop(await sites.open(sites.add()))
    await platform.until('it warns', AT_ONCE_MS, warns(restart(old), 'POINT_AMBIGUOUS'))
    platform.expect('it has compared', /has every write.* aside/.test(old[0].messages.join()))
    platform.destroy(...old)
    await platform.rules.checkWrites((await sites.open(sites.add()))[0].member!)
  },

  async 'the remedy for an old disk that served in an outage keeps its writes'(platform) {
    const sites = new Sites(platform)
    const old = await sites.open(sites.add())
    await sites.stop(old)
    await sites.stop(await sites.open(sites.add()))
    sites.cutOff(old)
    await sites.open(restart(old), 15_000)
    platform.expect('it serves', await sites.acknowledges(old))
    old[0].kill()
    sites.cutOff([])
    old[0].messages.length = 0
    old[0].warnings.clear()
    await platform.until('it warns', AT_ONCE_MS, warns(restart(old), 'POINT_AMBIGUOUS'))
    const loss = /lacks the writes that this store has acknowledged after revision \d+\. To keep/
    platform.expect('it names the loss', loss.test(old[0].messages.join()))
    await sites.followRemedy(old)
    await platform.rules.checkWrites((await sites.open(old, 15_000))[0].member!)
  },

  // MUTANT_IGNORES_PENDING_RESTORE and MUTANT_NO_LOOK_AFTER_FIRST_FILE
  async 'of a restore and a disk that returns at any moment of it, one serves'(platform) {
    const sites = new Sites(platform)
    const old = await sites.open(sites.add())
    await sites.stop(old)
    const next = sites.add()
    sites.bucket.stateFor = () => 'slow'
    await platform.until('it restores', AT_ONCE_MS, () => next[0].report?.archiveWait)
    await platform.pass(platform.prng.next(5000))
    restart(old)
    await platform.pass(AFTER_SILENCE_MS)
    platform.expect('exactly one has opened', old[0].isOpen !== next[0].isOpen)
  },

  // MUTANT_NO_LOOK_AFTER_CLAIM
  async 'of two restores that cannot see each other, one serves'(platform) {
    const sites = new Sites(platform)
    await sites.stop(await sites.open(sites.add()))
    const both = [sites.add()[0], sites.add()[0]]
    await platform.until('one opens', 120_000, () => both.some(({ isOpen }) => isOpen))
    await platform.pass(3000)
    platform.expect('the other waits', both.filter(({ report }) => report!.cluster).length === 1)
  },

  // MUTANT_ANY_DESCENDANT_WRITES
  async 'a restore that another has superseded begins no history'(platform) {
    const sites = new Sites(platform)
    await sites.stop(await sites.open(sites.add()))
    const laptop = sites.add()
    await platform.until('it has restored', AT_ONCE_MS, () => laptop[0].report?.awaitsBase)
    laptop[0].kill()
    await sites.open(sites.add(), AFTER_SILENCE_MS)
    await platform.until('it warns', AT_ONCE_MS, warns(restart(laptop), 'ARCHIVE_IN_USE'))
    platform.expect('there is one history', sites.histories.length === 1 && !laptop[0].isOpen)
  },

  async 'starts that are limited to 25 seconds restore after a crash'(platform) {
    const sites = new Sites(platform)
    platform.destroy(...(await sites.open(sites.add())))
    platform.rules.allowRestore(2000)
    const first = sites.add()
    await platform.pass(25_000)
    platform.expect('the first start waits', !first[0].report!.cluster)
    platform.destroy(...first)
    const second = sites.add()
    await platform.pass(7000)
    platform.expect('the second watches for a moment', !second[0].report!.cluster)
    await sites.open(second, 6000)
  },

  async 'a start after many restores makes as many requests as after a few'(platform) {
    const sites = new Sites(platform)
    const counts: number[] = []
    for (let restores = 0; restores < 16; restores++) {
      const before = sites.bucket.requestCount
      const group = await sites.open(sites.add())
      counts.push(sites.bucket.requestCount - before)
      await sites.stop(group)
      platform.destroy(...group)
    }
    // The index is extended at every second start, so each end of the series needs several.
    const [early, late] = [Math.max(...counts.slice(2, 6)), Math.max(...counts.slice(-4))]
    platform.expect(`${counts.join()} do not grow`, late <= early + 4)
    await platform.rules.checkWrites((await sites.open(sites.add()))[0].member!)
  },
} satisfies Record<string, Scenario>
