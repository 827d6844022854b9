// Divides the file descriptors of the process among files, peers and clients, and fits the default
// limit on client connections to the memory. docs/configuration.md#connections has the rules.

import { totalmem } from 'node:os'
import { isMainThread } from 'node:worker_threads'
import type { MemberConfig } from '../config/config.ts'
import { PORT_CONNECTIONS_MIN } from '../config/limits.ts'
import { descriptorsMax } from '../metrics/descriptors.ts'
import { DEFAULT_TRANSPORT_LIMITS } from '../transport/peer-transport.ts'

/** These are for the log, snapshots, listening sockets, connections to peers and the runtime. */
const DESCRIPTORS_RESERVED = 96
/** Only Linux reports its limit. This is OPEN_MAX of macOS. */
const DESCRIPTORS_ASSUMED = 10_240
const PEER_CONNECTIONS_MIN = 32
/** An embedded member shares the process with its program and perhaps with other members. */
const EMBEDDED_SHARE = 1 / 4
/** Even a small container admits more connections than the 1,000 that clients of 0.2.0 rely on. */
const MEMORY_BYTES_MIN = 160 * 1024 * 1024

/** An idle connection costs the sum of what applies. docs/performance.md has the measurements. */
const CONNECTION_BYTES = 8 * 1024
const TLS_BYTES = 64 * 1024
const NODE_HTTP2_BYTES = 16 * 1024

export interface Resources {
  readonly descriptors: number
  /** The memory that idle connections may take. */
  readonly memoryBytes: number
}

export interface ConnectionPlan {
  /** The limit of all ports for clients and probes together. */
  readonly clientsMax: number
  /** What raises `clientsMax`. */
  readonly cure: string
  /** The limit of each port for clients on unfinished TLS handshakes. */
  readonly handshakesMax: number
  /** The limit of each peer port. */
  readonly peersMax: number
}

export function systemResources(): Resources {
  const share = isMainThread ? 1 : EMBEDDED_SHARE
  const memoryBytes = Math.min(process.constrainedMemory() || totalmem(), totalmem())
  return {
    descriptors: Math.floor(share * (descriptorsMax() ?? DESCRIPTORS_ASSUMED)),
    memoryBytes: Math.max(MEMORY_BYTES_MIN, memoryBytes / 8),
  }
}

export function planConnections(config: MemberConfig, resources: Resources): ConnectionPlan {
  const { listenClient, listenClientHttp, listenMetrics, listenPeer, apiListen } = config
  const { descriptors, memoryBytes } = resources
  const peersMax = Math.min(
    DEFAULT_TRANSPORT_LIMITS.maxConnections,
    Math.max(PEER_CONNECTIONS_MIN, Math.floor(descriptors / 8)),
  )
  const ports = [listenClient, listenClientHttp, listenMetrics, apiListen ?? []].flat()
  // When one port has reached the limit, each of the others can still add its minimum.
  const beyondLimit = (ports.length - 1) * PORT_CONNECTIONS_MIN
  const possible = descriptors - DESCRIPTORS_RESERVED - listenPeer.length * peersMax - beyondLimit
  const wanted = config.clientConnectionsMax ?? Math.floor(memoryBytes / connectionBytes(config))
  const clientsMax = Math.max(PORT_CONNECTIONS_MIN, Math.min(possible, wanted))
  // Thousands of clients may reconnect at once, but silent ones must not fill the whole limit.
  const handshakesMax = Math.ceil(clientsMax / 2 / Math.max(1, ports.length))
  const limits = { clientsMax, handshakesMax, peersMax }
  if (possible < wanted) {
    return { ...limits, cure: 'raise the limit on open files (ulimit -n, LimitNOFILE=)' }
  }
  if (config.clientConnectionsMax === undefined) {
    return { ...limits, cure: 'give the member more memory, or set --max-client-connections' }
  }
  return { ...limits, cure: 'raise --max-client-connections' }
}

function connectionBytes({ tls, clientHttp2 }: MemberConfig): number {
  const tlsBytes = tls.client === undefined ? 0 : TLS_BYTES
  return CONNECTION_BYTES + tlsBytes + (clientHttp2 === 'node' ? NODE_HTTP2_BYTES : 0)
}
