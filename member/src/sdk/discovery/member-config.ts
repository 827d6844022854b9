// Builds the configuration of the member that an instance runs while it has a seat. Discovery
// decides its name, addresses and certificates, and the program's options give the rest.

import { networkInterfaces } from 'node:os'
import { isLoopback, isOverlapping, type ListenAddress } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'
import type { TlsUse } from '../../config/tls-config.ts'
import {
  addressOf,
  PORT_OFFSETS,
  type Service,
  splitAddress,
  urlOf,
} from '../../server/discovery/addresses.ts'
import type { Listening } from '../../server/discovery/network.ts'
import type { InstanceTls } from '../../server/discovery/secret.ts'
import type { MemberSettings } from '../embed/settings.gen.ts'
import { invalid, type Seating } from './options.ts'

const REPLACED: readonly (readonly [options: RegExp, remedy: string])[] = [
  [/^(join|initialCluster\w*|trustDataDir|standalone)$/, 'it finds the other instances itself'],
  [
    /^((advertise\w+|client|peer)Url|apiAddr|listenClientHttpUrls)$/,
    'basePort and listenHost set the addresses',
  ],
  [/(File|[aA]utoTls|SanVerification)$|Cert(Auth|Allowed)/, 'secret or tls sets the certificates'],
]

/** Throws CONFIG_INVALID for an option that would have no effect, or would open a port to all. */
export function refuseReplaced(settings: MemberSettings): void {
  for (const [field, value] of Object.entries(settings)) {
    const remedy = REPLACED.find(([options]) => options.test(field))?.[1]
    if (value === undefined || value === false || remedy === undefined) continue
    throw invalid(field, `cannot be combined with discovery, where ${remedy}: remove it`)
  }
}

/** Returns the addresses for probes and metrics, except those that a member will need. */
export function probeAddresses(
  settings: Seating & Listening & { readonly config: MemberConfig },
  warn: (message: string) => void,
): readonly ListenAddress[] {
  const { config, basePort, host = '::' } = settings
  const lastPort = basePort + PORT_OFFSETS.api
  const { listenMetrics } = config.listenMetrics.length > 0 ? config : settings
  return listenMetrics.filter((address) => {
    const { port } = address
    if (port < basePort || port > lastPort || !isOverlapping(address, { host, port })) return true
    warn(
      `probes and metrics are not served on port ${port}, because the instance needs ${basePort} to ${lastPort}: give listenMetricsUrls or RAFTBASE_LISTEN_METRICS_URLS another port`,
    )
    return false
  })
}

interface Placement extends Listening {
  readonly name: string
  readonly dataDir: string
  readonly tls: InstanceTls
  /** The address under which discovery lists this instance. */
  readonly listedAs: string | undefined
}

export function seatConfig(base: MemberConfig, placement: Placement): MemberConfig {
  const { name, dataDir, tls, basePort, host = '::' } = placement
  const listen = (service: Service) => {
    const url = urlOf(addressOf(host, basePort), service)
    return { host, port: basePort + PORT_OFFSETS[service], isSecure: true, url }
  }
  const address = publishedAddress(placement)
  const use: TlsUse = {
    files: { authorities: 'ca', certificate: 'cert', key: 'key', revocations: undefined },
    inMemory: { ...tls },
    isSelfSigned: false,
    requiresCertificate: true,
    ignoresCommonNames: true,
    allowed: { commonNames: [], hostNames: [] },
  }
  return {
    ...base,
    name,
    dataDir,
    listenClient: [listen('client')],
    listenPeer: [listen('peer')],
    apiListen: listen('api'),
    advertiseClientUrls: [urlOf(address, 'client')],
    advertisePeerUrls: [urlOf(address, 'peer')],
    advertiseApiUrls: [urlOf(address, 'api')],
    initialCluster: [],
    initialClusterState: 'existing',
    tls: { ...base.tls, client: use, peer: use, checksPeerHosts: false },
  }
}

/**
 * Instances find each other without this address. It is for commands that follow the member list.
 * Many machines resolve their own name to a loopback address, which is of no use to others.
 */
function publishedAddress({ listedAs, host, basePort }: Placement): string {
  if (listedAs !== undefined && !isLoopback(splitAddress(listedAs).host)) return listedAs
  const own = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .find(({ internal, address }) => !internal && !/^(fe80:|169\.254\.)/.test(address))
  return addressOf(host ?? own?.address ?? '127.0.0.1', basePort)
}
