// From the command line to the scenes of a run, in the order in which their measures were named.

import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { REPOSITORY } from './cluster/systems.ts'
import { selectKeys } from './measures.ts'
import { GENERATOR_SCENE } from './scenes/generator.ts'
import { GROWTH_SCENES } from './scenes/growth.ts'
import { HOUSEKEEPING_SCENES } from './scenes/housekeeping.ts'
import { LIFE_SCENES } from './scenes/life.ts'
import type { Scene, Settings } from './scenes/scene.ts'
import { STEADY_SCENES } from './scenes/steady.ts'
import { WATCH_SCENE } from './scenes/watching.ts'

export const HELP = `usage: node test/bench/compare/main.ts [flags], or make bench ONLY=… PAIRS=… SECONDS=… MINUTES=…
  --only=P1,P12    these measures, in this order; also targets, growth, or one series
  --pairs=5        pairs of runs of each measure
  --seconds=2      length of each timed load
  --minutes=N      leave out what would not end within this time
  --estimate       say how long it would take, and run nothing
  --page           write page and charts from the results that are there, and run nothing
  --out=docs       the folder of benchmarks.md and benchmarks/
  --scale=0.01     smaller stores and shorter waits, to try the program; needs another --out`

export const SCENES: readonly Scene[] = [
  GENERATOR_SCENE,
  ...STEADY_SCENES,
  WATCH_SCENE,
  ...LIFE_SCENES,
  ...HOUSEKEEPING_SCENES,
  ...GROWTH_SCENES,
]

export interface Step {
  readonly scene: Scene
  /** Those of its measures that were asked for. */
  readonly keys: readonly string[]
}

export interface Plan {
  readonly action: 'run' | 'estimate' | 'page' | 'help'
  readonly steps: readonly Step[]
  readonly settings: Settings
  readonly minutes: number
  readonly out: string
}

const DOCS = resolve(REPOSITORY, 'docs')

/** A flag with an empty value is one that was not given: make passes them all. */
export function readPlan(args: readonly string[]): Plan {
  const text = { type: 'string', default: '' } as const
  const flag = { type: 'boolean' } as const
  const texts = { only: text, pairs: text, seconds: text, minutes: text, scale: text, out: text }
  const { values } = parseArgs({
    args: [...args],
    options: { ...texts, estimate: flag, page: flag, help: flag },
  })
  const number = (name: keyof typeof texts, usual: number, range: readonly [number, number]) => {
    if (values[name] === '') return usual
    const value = Number(values[name])
    const isWhole = name !== 'pairs' || Number.isInteger(value)
    if (isWhole && value >= range[0] && value <= range[1]) return value
    const kind = name === 'pairs' ? 'a whole number' : 'a number'
    throw new Error(`${name} is '${values[name]}': give ${kind} from ${range[0]} to ${range[1]}`)
  }
  const settings = {
    pairs: number('pairs', 5, [1, 100]),
    seconds: number('seconds', 2, [0.05, 30]),
    scale: number('scale', 1, [0.001, 1]),
  }
  const out = values.out === '' ? DOCS : resolve(values.out)
  if (settings.scale !== 1 && out === DOCS) {
    throw new Error(
      'figures of a trial with --scale do not belong in docs/: name a folder in --out',
    )
  }
  const keys = selectKeys(values.only)
  const scenes = new Set(keys.map((key) => SCENES.find((scene) => scene.keys.includes(key))!))
  return {
    action: (['help', 'page', 'estimate'] as const).find((name) => values[name]) ?? 'run',
    steps: [...scenes].map((scene) => {
      return { scene, keys: scene.keys.filter((key) => keys.includes(key)) }
    }),
    settings,
    minutes: number('minutes', Infinity, [0.1, 10_000]),
    out,
  }
}
