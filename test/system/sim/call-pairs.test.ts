// Counts the round trips that each pair of calls takes in a simulated cluster, when a program makes
// them alternately without awaiting them.

import { expect, test } from 'vitest'
import type { Channel } from '../../../member/src/client/channel.ts'
import { Cluster } from '../../../member/src/sdk/cluster.ts'
import { Programs } from '../../../member/src/simulator/programs.ts'
import {
  type Calls,
  cacheCalls,
  keyCalls,
  limiterCalls,
  pairsOf,
  sessionCalls,
} from '../../support/call-pairs.ts'

const PLACEMENTS: Record<string, (i: number) => readonly [prefix: number, key: number]> = {
  'one key': () => [0, 0],
  'one prefix': (i) => [0, i % 7],
  'unrelated keys': (i) => [i, 0],
}
/** Up to eight of these run one after another on a key, with two or three calls each. */
const WITH_STEPS = new Set([
  'limiter addAndRenew',
  'limiter refund',
  'session touch',
  'session destroy',
])

/** Holds back each response until all requests in flight have theirs, which ends a round. */
function inRounds(channel: Channel): { count: number } {
  const send = channel.call.bind(channel)
  const rounds = { count: 0 }
  let end = Promise.withResolvers<void>()
  let inFlight = 0
  channel.call = async (...request) => {
    if (inFlight++ === 0) end = Promise.withResolvers()
    const reply = await send(...request)
    if (--inFlight === 0) {
      rounds.count++
      end.resolve()
    }
    await end.promise
    return reply
  }
  return rounds
}

test.each(
  Object.entries({ kv: keyCalls, cache: cacheCalls, limiter: limiterCalls, session: sessionCalls }),
)('no pair of %s calls takes a round for each call', async (group, callsOf) => {
  const programs = new Programs(1, { leases: true })
  for (const member of programs.cluster.members) member.start()
  const channel = programs.channelOf(0)
  const rounds = inRounds(channel)
  const cluster = new Cluster(programs.rpcClientOver(channel), 'program')
  await programs.settle(
    programs.cluster.world.sleep(10_000).then(() => cluster.kv.put('ready', '')),
    'no start',
  )
  const calls: Calls = callsOf(cluster)
  const slow: string[] = []
  for (const pair of pairsOf(calls)) {
    const [count, roundsMax] = pair.some((name) => WITH_STEPS.has(`${group} ${name}`))
      ? [140, 28]
      : [16, 3]
    for (const [placement, placeOf] of Object.entries(PLACEMENTS)) {
      rounds.count = 0
      const made = Array.from({ length: count }, (_, i) => {
        const [prefix, key] = placeOf(i)
        return calls[pair[i % 2]!]!(`${prefix}/${key}`, `${prefix}/`)
      })
      await programs.settle(Promise.all(made), 'no answer')
      if (rounds.count > roundsMax)
        slow.push(`${pair.join(' and ')} on ${placement}: ${rounds.count}`)
    }
  }
  expect(slow).toEqual([])
})
