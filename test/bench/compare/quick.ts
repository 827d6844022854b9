// For tuning: one load on three members of this working copy, with calls a second and CPU a call. It writes no file.
// `node test/bench/compare/quick.ts --help`

import { parseArgs } from 'node:util'
import { NODE_FLAGS } from '../../../member/src/cli/dev/members.ts'
import { checkHashes } from './cluster/checks.ts'
import { Cluster } from './cluster/cluster.ts'
import { observe, type Run, USUAL_LOAD } from './cluster/observe.ts'
import { BUNDLED, findEtcd, raftbase } from './cluster/systems.ts'
import { Workspace } from './cluster/workspace.ts'
import { messageOf } from './errors.ts'
import { Keys } from './generator/keys.ts'
import { batches, lists, puts, reads, updates, type Workload } from './generator/workloads.ts'
import { inTurn, sum } from './statistics.ts'

const HELP = `usage: quick.ts [put|read|serializable|txn|list]... [flags], after make bundle
  --seconds=2 --runs=1      length and number of runs, after one to warm up
  --in-flight=256           calls under way, on 4 connections to the leader
  --rate=N                  an open loop of N calls a second
  --flags='...'             for each member of raftbase
  --node-flags='...'        for its Node.js, after the usual ones: --cpu-prof --cpu-prof-dir=DIR
  --etcd                    in turns with etcd
  --other=DIR               in turns with the bundle of another working copy`

const WORKLOADS: Readonly<Record<string, (keys: Keys) => Workload>> = {
  put: puts,
  read: (keys) => reads(keys, { isSerializable: false }),
  serializable: (keys) => reads(keys, { isSerializable: true }),
  txn: updates,
  list: lists,
}

function describe(run: Run): string {
  const each = (value: number) => (value / run.acknowledged).toFixed(1)
  const members = run.members.toSorted((a, b) => Number(b.isLeader) - Number(a.isLeader))
  return [
    `${run.perSecond.toFixed(0)}/s`,
    `CPU ${run.cpuUsPerCall.toFixed(1)} us (${members.map(({ cpuUs }) => each(cpuUs)).join(' + ')})`,
    `p50 ${run.latencyMs.p50.toFixed(2)} p99 ${run.latencyMs.p99.toFixed(2)} ms`,
    `${sum(members.map(({ logFlushes }) => logFlushes))} flushes`,
    `${each(sum(members.map(({ dirtiedBytes }) => dirtiedBytes)))} B dirtied`,
    `${each(run.diskBytes ?? Number.NaN)} B to disk`,
    `leader ${members[0]!.residentMb.toFixed(0)} MB`,
    `generator ${run.generatorCpuUsPerCall.toFixed(1)} us`,
  ].join(', ')
}

function positive(name: string, text: string): number {
  if (Number(text) > 0 && Number.isFinite(Number(text))) return Number(text)
  throw new Error(`--${name}=${text} is not a number above zero`)
}

function words(text: string): string[] {
  return text.split(' ').filter((word) => word !== '')
}

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seconds: { type: 'string', default: '2' },
      runs: { type: 'string', default: '1' },
      'in-flight': { type: 'string' },
      rate: { type: 'string' },
      flags: { type: 'string', default: '' },
      'node-flags': { type: 'string', default: '' },
      etcd: { type: 'boolean' },
      other: { type: 'string' },
      help: { type: 'boolean' },
    },
  })
  const names = positionals.length > 0 ? positionals : ['put']
  const unknown = names.find((name) => !Object.hasOwn(WORKLOADS, name))
  if (unknown !== undefined) throw new Error(`there is no load '${unknown}'\n${HELP}`)
  const nodeFlags = [...NODE_FLAGS, ...words(values['node-flags'])]
  const systems = [raftbase({ nodeFlags, flags: words(values.flags) })]
  if (values.other !== undefined) {
    systems.push(raftbase({ name: 'other', program: `${values.other}/${BUNDLED}` }))
  }
  if (values.etcd === true) {
    const etcd = findEtcd(process.env)
    if (etcd === undefined) throw new Error('--etcd needs an etcd on the PATH or in ETCD')
    systems.push(etcd)
  }
  const { rate, 'in-flight': inFlight } = values
  return {
    names,
    systems,
    wantsHelp: values.help === true,
    runs: positive('runs', values.runs),
    seconds: positive('seconds', values.seconds),
    inFlight: inFlight === undefined ? undefined : Math.ceil(positive('in-flight', inFlight)),
    loop: rate === undefined ? {} : { perSecond: positive('rate', rate) },
  }
}

async function main(): Promise<void> {
  const { names, systems, wantsHelp, runs, seconds, inFlight, loop } = readArguments()
  if (wantsHelp) return console.log(HELP)
  const workspace = new Workspace().removeAtExit()
  const clusters = await Cluster.plan(workspace, systems)
  for (const cluster of clusters) await cluster.start()
  for (const name of names) {
    const valueBytes = name === 'list' ? 1024 : 256
    const sides = clusters.map((cluster) => {
      return { cluster, keys: new Keys({ name, count: 10_000, valueBytes }) }
    })
    const load = { ...USUAL_LOAD, ...loop, inFlight: inFlight ?? (name === 'list' ? 1 : 256) }
    for (const { cluster, keys } of sides) {
      await observe(cluster, {
        connections: 1,
        inFlight: 4,
        workload: batches(keys, 100),
        calls: 100,
      })
      await observe(cluster, { ...load, workload: WORKLOADS[name]!(keys), seconds })
    }
    for (let i = 0; i < runs; i++) {
      for (const { cluster, keys } of inTurn(sides, i)) {
        const run = await observe(cluster, { ...load, workload: WORKLOADS[name]!(keys), seconds })
        console.log(`${name} ${cluster.system.name}: ${describe(run)}`)
      }
    }
  }
  for (const cluster of clusters) {
    await checkHashes(cluster.members)
    // A profile is written at an orderly end.
    await cluster.remove(cluster.system.name === 'raftbase' ? 'SIGTERM' : 'SIGKILL')
  }
}

try {
  await main()
} catch (error) {
  console.error(messageOf(error))
  process.exit(1)
}
