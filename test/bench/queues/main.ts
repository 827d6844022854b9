// Measures BullMQ with one producer process and several worker processes, after `make bundle`:
//
//   node test/bench/queues/main.ts [--sides .,durable,plain] [--shapes 1x1,8x1,8x20] [--rounds 5]
//
// A shape is PROCESSESxQUEUES, and each process works on every queue. A side is a kind of Redis or a
// bundled checkout. Durable Redis needs version 7.2, which REDIS_SERVER may name. The programs form
// raftbase's cluster by discovery, or with --connect they are clients of three separate members.

import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { TestProcess } from '../../support/test-process.ts'
import { inTurn, spread, sum } from '../compare/statistics.ts'
import type { Report, Settings } from './program.ts'
import { Servers } from './servers.ts'

/** The producer stays this far ahead of the workers. */
const BACKLOG = 2000
const POLL_MS = 200
const VOTERS = 3

const { values } = parseArgs({
  options: {
    sides: { type: 'string', default: '.,durable,plain' },
    shapes: { type: 'string', default: '1x1,8x1,8x20' },
    rounds: { type: 'string', default: '5' },
    connect: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '10' },
    'warm-up': { type: 'string', default: '30' },
    slots: { type: 'string', default: '40' },
  },
})

async function ask(program: TestProcess, allowedCount: number): Promise<Report> {
  program.child.send(allowedCount)
  const [report] = await once(program.child, 'message', { signal: AbortSignal.timeout(30_000) })
  return report as Report
}

/** Prints one run on new servers, and returns its jobs per second. */
async function measure(side: string, shape: string): Promise<number> {
  const [workerCount = 1, queueCount = 1] = shape.split('x').map(Number)
  const programCount = Math.max(1 + workerCount, VOTERS)
  await using servers = new Servers()
  const hasServers = values.connect || side === 'plain' || side === 'durable'
  const targets = await (hasServers
    ? servers.start(side)
    : servers.planInstances(side, programCount))
  const names = Array.from({ length: queueCount }, (_, i) => `${shape}-${i}`)
  const concurrency = Math.ceil(Number(values.slots) / queueCount)
  const programs = Array.from({ length: programCount }, (_, i) => {
    const settings: Settings = {
      target: targets[i % targets.length]!,
      names: i > workerCount ? [] : names,
      ...(i > 0 && { concurrency }),
    }
    const program = join(import.meta.dirname, 'program.ts')
    return servers.spawn(
      [process.execPath, ...process.execArgv, program, JSON.stringify(settings)],
      {
        stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
      },
    )
  })
  await Promise.all(programs.map((each) => each.until('the start', () => each.stdout !== '')))
  let now = { timeMs: 0, addedCount: 0, completedCount: 0, cpuUs: 0, counts: [0] }
  const poll = async (allowedCount: number) => {
    await sleep(POLL_MS)
    const reports = await Promise.all(programs.map((each) => ask(each, allowedCount)))
    const [addedCount = 0, ...counts] = reports.map(({ count }) => count)
    const cpuUs = sum(reports.map((report) => report.cpuUs))
    now = { timeMs: performance.now(), addedCount, completedCount: sum(counts), cpuUs, counts }
  }
  const run = async (seconds: string) => {
    const endMs = performance.now() + 1000 * Number(seconds)
    while (performance.now() < endMs) await poll(now.completedCount + BACKLOG)
    return now
  }
  const [first, last] = [await run(values['warm-up']), await run(values.seconds)]
  for (let polls = 0; polls === 0 || now.completedCount !== now.addedCount; polls++) {
    if (polls > 100) throw new Error(`${now.completedCount} of ${now.addedCount} jobs completed`)
    await poll(0)
  }
  const count = last.completedCount - first.completedCount
  const shares = last.counts
    .slice(0, workerCount)
    .map((each, i) => Math.round((100 * (each - first.counts[i]!)) / count))
  const perSecond = Math.round((1000 * count) / (last.timeMs - first.timeMs))
  const cpuUs = Math.round((last.cpuUs - first.cpuUs) / count)
  console.log(
    `${side} ${shape}: ${perSecond} jobs/s, ${cpuUs} µs of the programs' CPU for each, shares in % ${shares.join(' ')}`,
  )
  return perSecond
}

for (const shape of values.shapes.split(',')) {
  const sides = values.sides.split(',').map((name) => ({ name, rates: [] as number[] }))
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { name, rates } of inTurn(sides, round)) rates.push(await measure(name, shape))
  }
  for (const { name, rates } of sides.slice(1)) {
    const { median, min, max } = spread(rates.map((rate, i) => sides[0]!.rates[i]! / rate))
    console.log(
      `${shape}: ${median.toFixed(2)} times ${name} (${min.toFixed(2)} to ${max.toFixed(2)})`,
    )
  }
}
