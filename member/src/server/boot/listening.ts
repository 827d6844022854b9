// Opens the listeners for clients and probes: on a given port, on one that the kernel chooses, or
// on a Unix socket.

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { lstatSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { systemClock } from '../../../../lib/clock.ts'
import { socketError } from '../../../../lib/net/listen.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Registry } from '../../../../lib/telemetry/metrics.ts'
import type { HostPort } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'
import { ConnectionLimit } from '../../net/listener/connection-limit.ts'
import { Listener, type Service } from '../../net/listener/listener.ts'
import type { PeerNetwork } from '../../store/transport/peer-transport.ts'
import { planConnections, systemResources } from './connection-plan.ts'

/** Creates the limit that the ports share, and warns if the setting cannot be met. */
export function limitConnections(
  config: MemberConfig,
  { log, registry }: { readonly log: Pick<Logger, 'warn'>; readonly registry: Registry },
): ConnectionLimit {
  const { clientsMax, cure } = planConnections(config, systemResources())
  const { clientConnectionsMax: given = 0 } = config
  if (given > clientsMax) {
    const fields = { field: 'max-client-connections', given, limit: clientsMax, cure }
    log.warn(fields, 'too few file descriptors for the connection limit')
  }
  return new ConnectionLimit({ clientsMax, cure, log, registry, clock: systemClock })
}

/** Peer ports have their own limit, but report their refusals like the other ports. */
export function reportingDrops(network: PeerNetwork, connections: ConnectionLimit): PeerNetwork {
  return {
    ...network,
    createListener(options, handshakes) {
      connections.reportDrops(options.http, options.field)
      return network.createListener(options, handshakes)
    },
  }
}

/** `field` is the setting that has the address. Rejects with ADDRESS_IN_USE or CONFIG_INVALID. */
export async function listening(
  service: Service,
  address: HostPort,
  { field, log }: { readonly field: string; readonly log: Pick<Logger, 'info' | 'warn'> },
): Promise<Listener> {
  const { host, port, path } = address
  await removeAbandoned(address, field)
  const listener = new Listener({
    ...service,
    field,
    onAcceptError: (err) => log.warn({ err, field }, 'a connection could not be accepted'),
  })
  await listener.listen(address)
  if (path === undefined && port === 0) {
    log.info({ field, host, port: listener.address()?.port }, 'the kernel chose a port')
  }
  return listener
}

/** Adds the other addresses of `localhost`, because a client may come over IPv4 or IPv6. */
export async function listenOnAllOfLocalhost(
  listener: Listener,
  log: Pick<Logger, 'debug'>,
): Promise<void> {
  const { address: first, port } = listener.address()!
  // The machine may lack an address family, and one address is enough to serve.
  const skip = (err: unknown): void => log.debug({ err }, 'skipped an address of localhost')
  for (const { address: host } of (await lookup('localhost', { all: true }).catch(skip)) ?? []) {
    if (host !== first) await listener.listen({ host, port }).catch(skip)
  }
}

/**
 * Removes the socket that a killed member has left behind. Any other file stays, and so does a
 * socket that a process listens on.
 */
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
  // The kernel responds at once, so this needs no timeout.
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
