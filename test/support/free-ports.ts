// Finds free ports for programs that cannot choose their own.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** Linux uses 32768 to 60999 for outgoing connections, and other systems use higher ports. */
const PORT_MIN = 15_000
const PORT_MAX = 32_000
const PORT_RANGES = 8
const OWN_RANGE = Number(process.env['VITEST_POOL_ID'] ?? 0) % PORT_RANGES

/** `raftbase dev` uses up to ten ports from each of these, plus its offset. */
export const DEV_PORTS = [2379, 3000, 8080]
const DEV_PORT_COUNT = 10
/**
 * The offsets from 6100 to 6650 keep the three groups apart from each other, below PORT_MIN, and
 * away from the ports that `fetch` and browsers refuse, such as 6000 and 10080.
 */
const OFFSET_MIN = 6100
const OFFSETS_PER_RANGE = 7
let offsetsTried = 0

/**
 * The peer ports of the cluster in testdata/data-of-0.1.0.tar.gz. Its members can only find each
 * other on these ports.
 */
export const PORTS_IN_DATA: readonly number[] = [24_380, 24_382, 24_384]

/**
 * A member that is down or not yet started does not hold its ports, so they must not be handed out
 * again in the meantime.
 */
const handedOut = new Set<number>()

/**
 * Returns ports that were free a moment ago. They are below the ephemeral range, so that a member
 * that was down finds its ports still free. A port is not reused until half of the range has been
 * handed out, and parallel workers of one run use separate ranges.
 */
export async function freePorts(count: number): Promise<number[]> {
  const rangeSize = Math.floor((PORT_MAX - PORT_MIN) / PORT_RANGES)
  const rangeMin = PORT_MIN + OWN_RANGE * rangeSize
  const ports: number[] = []
  while (ports.length < count) {
    const port = randomInt(rangeMin, rangeMin + rangeSize)
    if (handedOut.has(port) || PORTS_IN_DATA.includes(port)) continue
    handedOut.add(port)
    if (handedOut.size > rangeSize / 2) handedOut.delete(handedOut.values().next().value!)
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

/** Returns a `--port-offset` for `raftbase dev` whose ports are free and belong to this worker. */
export async function freePortOffset(): Promise<number> {
  for (let left = OFFSETS_PER_RANGE; left > 0; left--) {
    const slot = OWN_RANGE * OFFSETS_PER_RANGE + (offsetsTried++ % OFFSETS_PER_RANGE)
    const offset = OFFSET_MIN + slot * DEV_PORT_COUNT
    const ports = DEV_PORTS.flatMap((first) =>
      Array.from({ length: DEV_PORT_COUNT }, (_, i) => first + offset + i),
    )
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return offset
  }
  throw new Error('every port offset of this worker is in use: stop leftover runs of raftbase dev')
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false
    throw error
  }
  await once(server.close(), 'close')
  return true
}
