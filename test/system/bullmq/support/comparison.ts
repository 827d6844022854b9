// Plays a sequence on two stores in lockstep, under a `Date` that only the sequence moves. It finds
// the first step after which they differ, and reduces the sequence to the steps that this needs.

import { mock } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { Player, type Store } from './player.ts'
import { GRAIN_MS, QUEUES, type Sequence, START_MS, type Step } from './sequences.ts'

/** Opens two empty stores: the control, and the one under test. */
export type OpenStores = () => Promise<readonly [Store, Store]>

export interface Difference {
  /** The steps that were played. The last one shows the difference. */
  readonly sequence: Sequence
  readonly calls: readonly string[]
  readonly fields: readonly string[]
}

function differingFields(expected: unknown, actual: unknown, path: string): string[] {
  if (isDeepStrictEqual(expected, actual)) return []
  if (!(expected instanceof Object && actual?.constructor === expected.constructor)) {
    return [`${path}: expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}`]
  }
  return [...new Set([expected, actual].flatMap(Object.keys))].flatMap((key) =>
    differingFields(Reflect.get(expected, key), Reflect.get(actual, key), `${path}.${key}`),
  )
}

async function playOnAll(players: readonly Player[], step: Step) {
  mock.timers.tick(2)
  if (step.call !== 'test.advance') return Promise.all(players.map((each) => each.play(step)))
  const ms = step.args[0] as number
  for (const queue of QUEUES)
    await playOnAll(players, { queue, call: 'program.renewLocksButOne', args: [ms + GRAIN_MS] })
  mock.timers.tick(ms)
  for (const { store } of players) await store.advance?.(ms)
  // Only raftbase honours an expired lock until its job is recovered, so that happens at once. On
  // Redis it takes two checks: one marks the active jobs, and the next recovers them.
  const stalled = players.map((): unknown[] => [])
  for (const queue of [...QUEUES, ...QUEUES]) {
    await sleep(3)
    const checks = await playOnAll(players, {
      queue,
      call: 'backend.moveStalledJobsToWait',
      args: [],
    })
    for (const [index, check] of checks.entries()) stalled[index]!.push(check!.result)
  }
  return stalled.map((ids) => ({
    text: `${ms} ms pass`,
    result: ids.flat().map(String).toSorted(),
  }))
}

export async function compare(
  open: OpenStores,
  sequence: Sequence,
): Promise<Difference | undefined> {
  using timers = mock.timers
  timers.enable({ apis: ['Date'], now: START_MS })
  const stores = await open()
  await using control = new Player(stores[0], sequence.workerOptions)
  await using tested = new Player(stores[1], sequence.workerOptions)
  await Promise.all([control.ready(), tested.ready()])
  const calls = [`workers have ${JSON.stringify(sequence.workerOptions)}`]
  for (const [index, step] of sequence.steps.entries()) {
    const [expected, actual] = await playOnAll([control, tested], step)
    if (expected === undefined) continue
    calls.push(expected.text)
    const fields = differingFields(expected.result, actual?.result, 'result')
    if (!/\.(get(?!NextJob)|is)/.test(step.call)) {
      const views = await Promise.all([control.observe(step.call), tested.observe(step.call)])
      fields.push(...differingFields(...views, 'queues'))
    }
    // Redis schedules a promoted job again at the next upsert, and is then no longer a control.
    if (control.isCorrupt && !tested.isCorrupt) break
    if (fields.length === 0) continue
    return { sequence: { ...sequence, steps: sequence.steps.slice(0, index + 1) }, calls, fields }
  }
  return undefined
}

/** Removes ever smaller runs of steps, as long as the same call still shows a difference. */
export async function reduce(
  open: OpenStores,
  found: Difference,
  timeoutMs: number,
): Promise<Difference> {
  const signal = AbortSignal.timeout(timeoutMs)
  const { call } = found.sequence.steps.at(-1)!
  let best = found
  for (let count = found.sequence.steps.length >> 1; count > 0; count >>= 1) {
    for (let end = best.sequence.steps.length - 1; end >= count && !signal.aborted; end -= count) {
      const steps = best.sequence.steps.toSpliced(end - count, count)
      const next = await compare(open, { ...best.sequence, steps })
      if (next?.sequence.steps.at(-1)!.call === call) best = next
    }
  }
  return best
}
