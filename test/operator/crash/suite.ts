// The harness of the crash suite: at each change the operator makes, something goes wrong, and every time the same end.
// CI tries a fixed sample of the points and the nightly run all; SEEDS widens the search.

import { describe, expect, test } from 'vitest'
import { defined } from '../../../lib/defined.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { phaseTold, replicasOf, STATEFUL_SET } from './scene.ts'
import { tagsOf } from './sim-kubernetes.ts'
import { type Accident, World, type WorldOptions } from './world.ts'
import { seeds } from '../../support/seeds.ts'

const POINTS_MAX = 600
/** At least this often, where not every point is tried: the shortest lives have some 30 changes. */
const EVERY_MAX = 45
/** Of one test: every point of a long scenario takes minutes. */
const TIMEOUT_MS = IS_NIGHTLY ? 1_200_000 : 600_000

export type Scenario = (world: World) => Promise<void>
export type NamedScenario = readonly [
  name: string,
  spec: WorldOptions['spec'],
  scenario: Scenario,
  /** One in so many points is tried; all of them at night. */
  stride: number,
]

interface Trouble {
  readonly accident: Omit<Accident, 'effect'>
  readonly operators?: 1 | 2
  readonly turnPercent?: number
  /** How much rarer than a plain crash it is tried where not every point is. */
  readonly rarity: number
}

const TROUBLES: readonly (readonly [name: string, trouble: Trouble])[] = [
  ['it is killed before each change', { accident: { operator: 'diesBefore' }, rarity: 1 }],
  ['it is killed after each change', { accident: { operator: 'diesAfter' }, rarity: 1 }],
  ['the answer to each change is lost', { accident: { operator: 'hearsNothing' }, rarity: 9 }],
  [
    'one of two is killed after each change while the other acts',
    { accident: { operator: 'diesAfter' }, operators: 2, rarity: 9 },
  ],
  [
    'it is killed after each change, and everything is seen late',
    { accident: { operator: 'diesAfter' }, turnPercent: 25, rarity: 9 },
  ],
  [
    'a pod is lost after each change',
    { accident: { operator: 'goesOn', losesPod: true }, rarity: 9 },
  ],
  [
    'a pod is lost, and it is killed, after each change',
    { accident: { operator: 'diesAfter', losesPod: true }, rarity: 9 },
  ],
]

export const isHealthy = (world: World) => () =>
  world.status.phase === 'Healthy' && world.status.clusterId !== undefined

/** The members were told that their cluster runs, and the pods are labelled. */
export const isSettled = (world: World) => () => {
  const labels = world.kubernetes
    .pods()
    .map(({ metadata }) => (metadata['labels'] as Record<string, string>)['raftbase.io/role'])
  const set = world.store.find(STATEFUL_SET)
  return (
    isHealthy(world)() &&
    replicasOf(set) === replicasOf(world.cluster) &&
    world.status.operation === undefined &&
    phaseTold(world.store) === 'Running' &&
    labels.filter((label) => label === 'leader').length === 1 &&
    labels.every((label) => label !== undefined)
  )
}

export const isOfSize = (world: World, replicas: number) => () =>
  world.status.votingMembers === replicas &&
  world.status.members?.length === replicas &&
  replicasOf(world.cluster) === replicas &&
  world.kubernetes.pods().length === replicas &&
  isSettled(world)()

export const isAt = (world: World, version: string) => () =>
  tagsOf(world.kubernetes.pods()).join() === version &&
  world.status.updatedReplicas === world.kubernetes.pods().length &&
  isSettled(world)()

export function incarnationOf(world: World, name: string): number | undefined {
  return world.status.members?.find((member) => member.name === name)?.incarnation
}

export async function bootstrap(world: World): Promise<void> {
  world.createCluster()
  await world.until('the cluster is healthy', isSettled(world))
  world.invariants.checkSize()
}

export async function destroy(world: World): Promise<void> {
  world.deleteCluster()
  await world.until('the cluster is gone', () => world.cluster === undefined)
  await world.until('its objects are gone', () => world.kubernetes.pods().length === 0)
}

type Circumstances = Pick<WorldOptions, 'seed' | 'operators' | 'turnPercent'>
type CalmLife = Pick<World, 'effectCount' | 'points'>

/** The lives of one scenario. Up to its accident each is the same as the calm one, which so tells where accidents can happen. */
class Lives {
  readonly #spec: WorldOptions['spec']
  readonly #scenario: Scenario
  readonly #stride: number
  readonly #calm = new Map<string, CalmLife>()

  constructor([_name, spec, scenario, stride]: NamedScenario) {
    this.#spec = spec
    this.#scenario = scenario
    this.#stride = stride
  }

  /** Without an accident; it is lived once for all tests of the scenario. */
  async calm(circumstances: Circumstances): Promise<CalmLife> {
    const { seed, operators = 1, turnPercent } = circumstances
    const key = [seed, operators, turnPercent].join()
    const { effectCount, points } = this.#calm.get(key) ?? (await this.#live(circumstances))
    this.#calm.set(key, { effectCount, points })
    return { effectCount, points }
  }

  /** Returns how many points there were. */
  async tryPoints(seed: number, { accident, rarity, ...others }: Trouble): Promise<number> {
    const calm = await this.calm({ seed, ...others })
    if (calm.effectCount > POINTS_MAX) throw new Error(`a life of more than ${POINTS_MAX} changes`)
    const isBefore = accident.operator === 'diesBefore'
    const points = isBefore ? calm.points.before : calm.points.after
    const every = IS_NIGHTLY ? 1 : Math.min(this.#stride * rarity, EVERY_MAX)
    // The two plain crashes are tried at other points than each other where not all are.
    const first = isBefore ? 1 : 1 + (every >> 1)
    let count = 0
    for (let effect = first; effect <= calm.effectCount; ) {
      if (points.has(effect)) {
        const world = await this.#live({ seed, ...others, accident: { ...accident, effect } })
        if (world.accidentCount === 0) throw new Error(world.explain('unlike the calm life'))
        count += world.accidentCount
      }
      // None where the change was refused: nothing had happened after which anybody could die. The next one is as good.
      effect += points.has(effect) ? every : 1
    }
    return count
  }

  async #live(options: Omit<WorldOptions, 'spec'>): Promise<World> {
    const world = new World({ ...options, ...defined({ spec: this.#spec }) })
    await this.#scenario(world)
    return world
  }
}

function livesOf(scenarios: readonly NamedScenario[]): readonly (readonly [string, Lives])[] {
  return scenarios.map((scenario) => [scenario[0], new Lives(scenario)])
}

/** Each scenario alone, with trouble at its changes, with two operators, with caches far behind. */
export function describeScenarios(scenarios: readonly NamedScenario[]): void {
  describe.each(livesOf(scenarios))('%s', { timeout: TIMEOUT_MS }, (_name, lives) => {
    test.each(seeds(3))('without a crash, seed %i', async (seed) => {
      expect((await lives.calm({ seed })).effectCount).toBeGreaterThan(0)
    })

    test.each(TROUBLES)('%s', async (what, trouble) => {
      let count = 0
      for (const seed of seeds(1)) count += await lives.tryPoints(seed, trouble)
      if (IS_NIGHTLY) console.info(`${count} points: ${what}`)
      expect(count).toBeGreaterThan(0)
    })

    test('with two operators that act at the same time', async () => {
      for (const seed of seeds(4)) {
        expect((await lives.calm({ seed, operators: 2 })).effectCount).toBeGreaterThan(0)
      }
    })

    test('with caches that are far behind', async () => {
      for (const seed of seeds(2)) {
        expect((await lives.calm({ seed, turnPercent: 25 })).effectCount).toBeGreaterThan(0)
      }
    })
  })
}

/** Each scenario alone, beside a second operator and with late caches; with every trouble at every change only in the long form. */
export function describeRareScenarios(scenarios: readonly NamedScenario[]): void {
  if (IS_NIGHTLY) describeScenarios(scenarios)
  describeCalmLives(livesOf(scenarios))
}

/** The same, and killed after some of its changes. */
export function describeSparseScenarios(scenarios: readonly NamedScenario[]): void {
  if (IS_NIGHTLY) {
    describeRareScenarios(scenarios)
    return
  }
  const all = livesOf(scenarios)
  describeCalmLives(all)
  const trouble = { accident: { operator: 'diesAfter' }, rarity: 1 } as const
  test.each(all)('%s, killed after some changes', { timeout: TIMEOUT_MS }, async (_name, lives) => {
    expect(await lives.tryPoints(1, trouble)).toBeGreaterThan(0)
  })
}

function describeCalmLives(all: ReturnType<typeof livesOf>): void {
  describe.each(all)('%s', (_name, lives) => {
    test.each([
      { seed: 1, operators: 1 },
      { seed: 2, operators: 2 },
      { seed: 3, operators: 1, turnPercent: 25 },
    ] as const)('%j', async (circumstances) => {
      expect((await lives.calm(circumstances)).effectCount).toBeGreaterThan(0)
    })
  })
}
