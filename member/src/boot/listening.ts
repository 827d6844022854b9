// Opens and closes the listeners for clients and probes: on a port, on one that the kernel chooses, or on a Unix socket.

import { once } from 'node:events'
import { lstatSync, rmSync } from 'node:fs'
import type { Server } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { listenError, listenHost, socketError } from '../../../lib/listen.ts'
import type { Logger } from '../../../lib/logger.ts'
import type { HostPort } from '../config/address.ts'

/** Connections that wait to be accepted: as many as Linux allows by default. With Node.js' 511 a burst leaves some half open. */
export const BACKLOG = 4096

/** `field` is the setting that has the address. Rejects with ADDRESS_IN_USE or CONFIG_INVALID. */
export async function listening(
  server: Server,
  address: HostPort,
  { field, log }: { readonly field: string; readonly log: Pick<Logger, 'info' | 'warn'> },
): Promise<Server> {
  const { host, port, path } = address
  await removeAbandoned(address, field)
  try {
    const place = path === undefined ? { host: listenHost(host), port } : { path }
    server.listen({ ...place, backlog: BACKLOG })
    await once(server, 'listening')
  } catch (error) {
    throw path === undefined
      ? listenError(error, { field, host, port })
      : socketError(error, { field, path })
  }
  warnOfAcceptErrors(server, { field, log })
  if (path === undefined && port === 0) {
    log.info(
      { field, host, port: (server.address() as AddressInfo).port },
      'the kernel chose a port',
    )
  }
  return server
}

/** Without a listener such an error would end the process. */
export function warnOfAcceptErrors(
  server: Server,
  { field, log }: { readonly field: string; readonly log: Pick<Logger, 'warn'> },
): void {
  server.on('error', (err) => log.warn({ err, field }, 'a connection could not be accepted'))
}

export function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve())
    server.closeAllConnections()
  })
}

/** A member that was killed leaves its socket behind. Any other file stays, and so does a socket that is listened on. */
export async function removeAbandoned({ path }: HostPort, field: string): Promise<void> {
  if (path === undefined) return
  try {
    const isSocket = lstatSync(path, { throwIfNoEntry: false })?.isSocket() === true
    if (isSocket && (await isRefusing(path))) rmSync(path, { force: true })
  } catch (error) {
    throw socketError(error, { field, path })
  }
}

async function isRefusing(path: string): Promise<boolean> {
  // The kernel answers at once.
  const probe = connect({ path })
  try {
    await once(probe, 'connect')
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'
  } finally {
    probe.destroy()
  }
}
