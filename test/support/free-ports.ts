// For programs that cannot be told to choose a port themselves.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'

/** Linux gives 32768 to 60999 to outgoing connections, other systems higher ones. */
const PORT_MIN = 15_000
const PORT_MAX = 32_000
const PORT_RANGES = 8

/** Peer ports of the cluster in testdata/data-of-0.1.0.tar.gz: its members find each other there and nowhere else. */
export const PORTS_IN_DATA: readonly number[] = [24_380, 24_382, 24_384]

/** A member that is down, or has not started yet, does not hold its ports: nobody else may be given them meanwhile. */
const handedOut = new Set<number>()

/**
 * Ports that were free a moment ago, from below those that the system gives to outgoing connections: a member that is down
 * for a while must find its own free when it comes back. None is given out again before half of the range has been, and
 * processes of one run that work side by side draw from ranges of their own.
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
