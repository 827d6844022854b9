// Measures puts from etcd's own Go client. That client takes a large share of a small machine, so
// the members' CPU time per put says more about the store than the throughput does.

import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { findProgram } from '../../../support/tools.ts'
import type { Member } from '../cluster/cluster.ts'
import { REPOSITORY } from '../cluster/systems.ts'
import type { LoadResult } from '../generator/load.ts'
import type { Bench, Measure } from './bench.ts'

const COMMAND_MS_MAX = 600_000
/** The program cannot wait for two snapshots, so its loads last this much longer than others. */
const DURATION_FACTOR = 1.5

async function outputOf({ workspace }: Bench, command: readonly string[]): Promise<string> {
  const child = workspace.spawn(command, {
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: COMMAND_MS_MAX,
  })
  const [output, errors] = await Promise.all([
    text(child.stdout!),
    text(child.stderr!),
    once(child, 'exit'),
  ])
  if (child.exitCode === 0) return output
  throw new Error(
    `${command.join(' ')} exited with ${child.exitCode ?? child.signalCode}: ${errors.slice(-2000)}`,
  )
}

export const GO_CLIENT: Measure = {
  name: 'go-client',
  minutes: 4,
  figures: {
    perSecond: { title: 'Go client, puts of 4 KiB', unit: '/s' },
    cpuUs: { title: "Go client, members' CPU time per put", unit: 'µs' },
  },
  async run(bench) {
    const go = findProgram('go')
    if (go === undefined) throw new Error('go was not found: install Go and add it to the PATH')
    const program = join(bench.workspace.directory, 'go-load')
    await outputOf(bench, [
      go,
      '-C',
      join(REPOSITORY, 'test/system/clients/go'),
      'build',
      '-o',
      program,
      './load',
    ])
    const load = async (
      { clientUrl }: Member,
      seconds = DURATION_FACTOR * bench.settings.seconds,
    ) => JSON.parse(await outputOf(bench, [program, clientUrl, `${seconds}s`])) as LoadResult
    const clusters = await bench.startSides({}, async (cluster) => {
      await load(await cluster.leader(), bench.warmUpSeconds)
      return cluster
    })
    return bench.alternate(clusters, async (cluster) => {
      const run = await bench.observe(cluster, { writes: 'external', load })
      return { values: { perSecond: run.perSecond, cpuUs: run.cpuUsPerCall }, run }
    })
  },
}
