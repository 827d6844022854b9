// Puts through REST, in turns with release 0.1.0, which comes out of the repository's history.

import { checkOutRelease } from '../../../support/released.ts'
import { raftbase, type System } from '../cluster/systems.ts'
import { RestConnection, restPuts, RestWitness } from '../generator/rest.ts'
import { START_SECONDS } from './life.ts'
import { type Scene, startAll, turnsSeconds } from './scene.ts'
import { figure, perSecond, steadyTurns } from './steady.ts'

/** As the image of that release starts a member. */
const RELEASE = {
  name: 'raftbase 0.1.0',
  nodeFlags: ['--max-semi-space-size=2', '--heap-growing-percent=100', '--expose-gc'],
  environment: { MALLOC_ARENA_MAX: '1' },
}

export const REST_SCENE: Scene = {
  keys: ['rest'],
  estimateSeconds: (settings) => START_SECONDS + 3 + turnsSeconds(settings),
  async run(stage) {
    const release = await checkOutRelease('0.1.0')
    if (release === undefined) throw new Error('release 0.1.0 is missing: git fetch --unshallow')
    const sides = [raftbase(), raftbase({ ...RELEASE, program: release.program })].map((base) => {
      const keys = stage.newKeys()
      const system: System = { ...base, witness: ({ api }) => new RestWitness(api, keys) }
      return { keys, system }
    })
    const systems = sides.map(({ system }) => system)
    try {
      const outcome = await stage.onFresh(systems, {}, async (clusters) => {
        await startAll(clusters)
        const running = clusters.map((cluster, i) => ({ cluster, keys: sides[i]!.keys }))
        return steadyTurns(stage, running, {
          workload: ({ keys }) => restPuts(keys),
          load: { connections: 256, connect: ({ ports }) => new RestConnection(ports.api) },
          samples: figure('rest', perSecond),
        })
      })
      return { ...outcome, other: systems[1]!.description }
    } finally {
      await release.remove()
    }
  },
}
