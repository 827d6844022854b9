// Locks and leadership of programs under simulated faults. Only the holder can write through a
// lock.

import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../lib/errors.ts'
import { SeededPrng } from '../../../lib/prng.ts'
import { Cluster } from '../../../member/src/sdk/cluster.ts'
import type { Held } from '../../../member/src/sdk/held-lock.ts'
import { Programs } from '../../../member/src/simulator/programs.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { seeds } from '../../support/seeds.ts'

const PROGRAMS = 3
const TTL_SECONDS = 2

interface Tally {
  done: number
  unknown: number
}

/** Reads and writes in two steps, which only a lock makes safe. */
async function increment({ kv }: Held, tally: Tally): Promise<void> {
  const { value } = await kv.get('count')
  try {
    await kv.put('count', Number(value ?? 0) + 1)
    tally.done++
  } catch (error) {
    if (!(error instanceof RaftbaseError)) throw error
    if (error.code === 'OUTCOME_UNKNOWN' || error.code === 'INTERNAL') tally.unknown++
  }
}

test.each(seeds(IS_NIGHTLY ? 4 : 1))(
  'no program writes through a lock that another program holds, seed %i',
  async (seed) => {
    const programs = new Programs(seed, { leases: true })
    const { world } = programs.cluster
    const prng = new SeededPrng(seed)
    const tally: Tally = { done: 0, unknown: 0 }
    const tokens: number[] = []
    const holders = new Set<Held>()
    let overlaps = 0
    const program = async (number: number): Promise<void> => {
      const cluster = new Cluster(programs.rpcClientOf(number, true), String(number))
      while (!programs.isOver) {
        try {
          await cluster.lock(
            'one',
            async (held) => {
              tokens.push(held.token)
              // With equal clock speeds, each holder learns in time that it may have lost the lock.
              if (!programs.cluster.plan.clocksDiffer) {
                overlaps += [...holders].filter(({ signal }) => !signal.aborted).length
              }
              holders.add(held)
              for (let left = prng.next(5); left > 0; left--) {
                // Some holders stall for longer than their lease lasts.
                await world.sleep(prng.next(10) === 0 ? 5000 : 1 + prng.next(200))
                await increment(held, tally)
              }
              holders.delete(held)
            },
            { ttlSeconds: TTL_SECONDS },
          )
        } catch (error) {
          if (!(error instanceof RaftbaseError)) throw error
          await world.sleep(500)
        }
      }
    }
    await programs.run(Array.from({ length: PROGRAMS }, (_, i) => () => program(i)))
    const cluster = new Cluster(programs.rpcClientOf(0), 'judge')
    const counted = await programs.settle(cluster.kv.get('count'), 'nothing can be read in the end')
    const count = Number(counted.value)
    expect(tally.done).toBeGreaterThan(0)
    expect(count).toBeGreaterThanOrEqual(tally.done)
    expect(count).toBeLessThanOrEqual(tally.done + tally.unknown)
    expect(new Set(tokens).size).toBe(tokens.length)
    expect({ overlaps }).toEqual({ overlaps: 0 })
  },
)
