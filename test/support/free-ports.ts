// Finds free ports for programs that cannot choose their own.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'

/** Linux uses 32768 to 60999 for outgoing connections, and other systems use higher ports. */
const PORT_MIN = 15_000
const PORT_MAX = 32_000
const PORT_RANGES = 8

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
  const rangeMin = PORT_MIN + (Number(process.env['VITEST_POOL_ID'] ?? 0) % PORT_RANGES) * rangeSize
  const servers: Server[] = []
  while (servers.length < count) {
    const port = randomInt(rangeMin, rangeMin + rangeSize)
    if (handedOut.has(port) || PORTS_IN_DATA.includes(port)) continue
    const server = createServer().listen(port, '127.0.0.1')
    try {
      await once(server, 'listening')
      handedOut.add(port)
      if (handedOut.size > rangeSize / 2) handedOut.delete(handedOut.values().next().value!)
      servers.push(server)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    }
  }
  const ports = servers.map((server) => (server.address() as { port: number }).port)
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return ports
}
