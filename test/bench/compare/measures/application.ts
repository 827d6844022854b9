// Measures what a Node.js application gets from raftbase's library, and from Redis.

import { freePorts } from '../../../support/free-ports.ts'
import { IN_FLIGHT, type LoadName, SUBSCRIBERS, type Timed } from '../application/protocol.ts'
import { ask } from '../application/remote-program.ts'
import { MAIN_SIDES, SIDE_NAMES, type SideName } from '../application/side-names.ts'
import { type ProgramSide, startSide } from '../application/sides.ts'
import { Visitors } from '../application/visitors.ts'
import { checkNoElection, currentStatuses } from '../cluster/checks.ts'
import { cpuUsBetween, processCounters, quiet, threadCpuUs } from '../cluster/counters.ts'
import { formatNumber } from '../report/format.ts'
import type { Sample } from '../results.ts'
import { sum } from '../statistics.ts'
import type { Bench, Measure } from './bench.ts'

export const KEY_COUNT = 10_000
const USER_COUNT = 1000

interface Run {
  load(seconds: number): Promise<Timed>
  check?(): Promise<void>
}

export interface Experiment {
  readonly name: string
  readonly title: string
  readonly sides?: readonly SideName[]
  readonly programCount: 1 | 3
  /** Sets a side up once, and returns a function that prepares each of its runs. */
  setUp(side: ProgramSide, bench: Bench): Promise<() => Promise<Run>>
}

/** CPU time is counted until the side is idle again, and leaves out the checks. */
export async function observe(side: ProgramSide, run: Run, seconds: number): Promise<Sample> {
  const pids = side.processes.map(({ pid }) => pid!)
  const eventLoopsUs = () => sum(side.programs.map(({ pid }) => threadCpuUs(pid!, `${pid}`)))
  const statuses = () => currentStatuses(side.cluster?.members ?? [])
  const statusesBefore = await statuses()
  await quiet(pids)
  const before = pids.map(processCounters)
  const eventLoopsBeforeUs = eventLoopsUs()
  const timed = await run.load(seconds)
  const eventLoopUs = eventLoopsUs() - eventLoopsBeforeUs
  await quiet(pids)
  const cpuUs = sum(pids.map((pid, i) => cpuUsBetween(before[i]!, processCounters(pid))))
  checkNoElection(statusesBefore, await statuses())
  await run.check?.()
  const values = {
    perSecond: timed.calls / timed.seconds,
    eventLoopUs: eventLoopUs / timed.calls,
    cpuUs: cpuUs / timed.calls,
  }
  console.log(
    `  ${side.system.name.padEnd(8)} ${formatNumber(values.perSecond)}/s; ` +
      `event loop ${formatNumber(values.eventLoopUs)} µs; all CPU ${formatNumber(values.cpuUs)} µs`,
  )
  return { values }
}

function measureOf(experiment: Experiment): Measure {
  const { name, title, sides: possible = MAIN_SIDES } = experiment
  return {
    name,
    minutes: 2 * possible.length,
    figures: {
      perSecond: { title, unit: '/s' },
      eventLoopUs: { title: 'Event loop', unit: 'µs' },
      cpuUs: { title: 'All processes', unit: 'µs' },
    },
    async run(bench) {
      const names = possible.filter((each) => bench.application.sides.includes(each))
      const sides = []
      for (const each of names) {
        const side = await startSide(bench, each, experiment.programCount)
        const prepare = await experiment.setUp(side, bench)
        const warmUp = async () => (await prepare()).load(bench.warmUpSeconds)
        await bench.turns.repeatIfSpoiled(side, warmUp)
        sides.push({ ...side, prepare })
      }
      const samples = await bench.alternate(sides, async (side) =>
        observe(side, await side.prepare(), bench.settings.seconds),
      )
      return SIDE_NAMES.map((each) => samples[names.indexOf(each)] ?? [])
    },
  }
}

function oneProgram(name: LoadName, title: string): Experiment {
  return {
    name: `app-${name}`,
    title,
    programCount: 1,
    setUp({ programs }, bench) {
      const program = programs[0]!
      const keyCount = Math.max(IN_FLIGHT, bench.scaled(KEY_COUNT))
      return Promise.resolve(async () => {
        await ask(program, 'prepare', { name, keyCount })
        return {
          load: (seconds) => ask(program, 'run', seconds),
          check: () => ask(program, 'check', null),
        }
      })
    },
  }
}

export const EXPRESS: Experiment = {
  name: 'app-express',
  title: 'Express with sessions and a rate limit',
  programCount: 3,
  async setUp({ programs }, bench) {
    const ports = await freePorts(programs.length)
    await Promise.all(programs.map((program, i) => ask(program, 'listen', ports[i]!)))
    // Each run has new users, because a failed request leaves its count unknown.
    return async () => {
      const visitors = new Visitors(ports, bench.scaled(USER_COUNT))
      await visitors.logIn()
      return { load: (seconds) => visitors.browse(seconds) }
    }
  },
}

const EXPERIMENTS: readonly Experiment[] = [
  oneProgram('writes', 'Writes with a time to live'),
  oneProgram('reads', 'Reads'),
  oneProgram('counter', 'Increments of one key'),
  EXPRESS,
  // Redis stores no messages, so it has no durable variant of them.
  {
    ...oneProgram('messages', `Messages to ${SUBSCRIBERS} subscribers`),
    sides: ['connect', 'embedded', 'plain'],
  },
  {
    ...oneProgram('mirror', 'Reads from a mirror'),
    sides: ['connect', 'embedded', 'plain', 'cached', 'map'],
  },
  {
    ...oneProgram('jobs', 'BullMQ jobs added and completed'),
    sides: [...MAIN_SIDES, 'postgres'],
  },
]

/** The samples of these measures have one list per name of SIDE_NAMES, which may be empty. */
export const APPLICATION_MEASURES: readonly Measure[] = EXPERIMENTS.map(measureOf)
