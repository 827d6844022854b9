// Reserves a block of ports for one test cluster. The cluster listens on the block's first port for
// its whole life, so the kernel gives a block to one cluster only, across all processes. The other
// ports therefore stay free while their member is starting or stopped.

import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { systemPrng } from '../../../../lib/prng.ts'

export const HOST = '127.0.0.1'
/** The blocks lie below the ports that systems assign to outgoing connections and to port 0. */
const PORT_MIN = 11_000
const BLOCK_COUNT = 400
/** A block has its own port, and three for each of three members. */
const BLOCK_PORTS = 10

export interface PortBlock {
  readonly ports: readonly number[]
  release(): Promise<void>
}

export async function reservePorts(): Promise<PortBlock> {
  // A random start also keeps a forgotten client of an earlier cluster away from this one.
  const firstBlock = systemPrng().next(BLOCK_COUNT)
  for (let i = 0; i < BLOCK_COUNT; i++) {
    const first = PORT_MIN + ((firstBlock + i) % BLOCK_COUNT) * BLOCK_PORTS
    const claim = await maybeListen(first)
    if (claim === undefined) continue
    const ports = Array.from({ length: BLOCK_PORTS - 1 }, (_, offset) => first + 1 + offset)
    if (await areFree(ports)) return { ports, release: () => close(claim) }
    await close(claim)
  }
  const range = `${PORT_MIN} to ${PORT_MIN + BLOCK_COUNT * BLOCK_PORTS - 1}`
  const message = `the ports ${range} have no room for another test cluster: close the clusters of finished tests`
  throw new RaftbaseError('ADDRESS_IN_USE', message)
}

async function areFree(ports: readonly number[]): Promise<boolean> {
  for (const port of ports) {
    const probe = await maybeListen(port)
    if (probe === undefined) return false
    await close(probe)
  }
  return true
}

/** Returns undefined if the port is taken. */
async function maybeListen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy()).unref()
  try {
    // Without `exclusive`, the workers of node:cluster would share the port.
    await once(server.listen({ host: HOST, port, exclusive: true }), 'listening')
    return server
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined
    throw error
  }
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()))
}
