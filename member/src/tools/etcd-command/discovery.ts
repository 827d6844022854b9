// Builds the initial cluster from the SRV records that --discovery-srv names. Records carry no
// member names, so every initial member derives the same placeholders from them, and with those the
// same IDs. Each member publishes its real name once the cluster runs.

import { splitInitialCluster } from '../../../../lib/contracts/membership-file.ts'
import { type Parsed, parseBoolean, splitList } from '../../../../lib/config/typed-text.ts'
import { START_PHRASES } from '../../config/etcd-phrases.ts'
import { findStore, isUnstartedRestore } from '../../server/boot/etcd-data.ts'
import { hostOf, isSecureUrl, parseAdvertiseUrl } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'
import { CLUSTER_MEMBERS_MAX, NAME_LENGTH_MAX } from '../../config/limits.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import { readMetadata, RESTORED_FILE } from '../../store/wal/metadata.ts'
import { type Dns, isAbsence, retry } from './dns.ts'
import { DISCOVERY_FLAGS } from './flags.ts'
import { type Findings, type Given, invalidValue } from './given.ts'
import type { Settings } from './translation.ts'

interface DiscoveryOptions {
  readonly given: Given
  readonly isInitialized: boolean
  readonly dataDir: string
  readonly dns: Dns
  readonly found: Findings
}

interface Query {
  readonly domain: string
  /** This is empty, or a dash and the value of --discovery-srv-name. */
  readonly suffix: string
  readonly advertised: readonly string[]
}

interface Records {
  /** These are sorted. */
  readonly urls: readonly string[]
  /** The error of the query for one of the two names. If it is set, `urls` may be incomplete. */
  readonly failure: string | undefined
}

const ADVERTISED = 'initial-advertise-peer-urls'
const SERVICES = [
  ['https', '_etcd-server-ssl'],
  ['http', '_etcd-server'],
] as const

/** Returns the settings with the members from DNS, or undefined if there are none to use. */
export async function discover(
  settings: Settings,
  options: DiscoveryOptions,
): Promise<Settings | undefined> {
  const { given, isInitialized, dns, found } = options
  // `etcdctl member add` and `raftbase member add` print a list, which users add to their existing
  // flags.
  const joinsByList =
    settings.has('initial-cluster') && settings.get('initial-cluster-state') === 'existing'
  const knowsCluster = isInitialized || joinsByList
  checkFlags({ given, knowsCluster, found })
  const { text: domain = '', field } = given.get('discovery-srv') ?? {}
  if (domain === '' || found.problems.length > 0) return undefined
  const name = given.get('discovery-srv-name')?.text ?? ''
  const advertised = splitList(settings.get(ADVERTISED) ?? 'http://localhost:2380')
    .map(parseAdvertiseUrl)
    .flatMap((url) => (url.ok ? [url.value] : []))
  const query = { domain, suffix: name === '' ? '' : `-${name}`, advertised }
  if (await isRestoredAlone(options.dataDir)) await refuseSplitRestore(query, options)
  if (knowsCluster) return undefined
  // A lone initial member has no peer to compare its list with, so the other records get time to
  // appear.
  const members = await retry(
    () => findMembers(query, dns),
    dns.retryForMs,
    ({ urls, failure }) => urls.length > 1 && failure === undefined,
  )
  if (!members.ok) {
    found.problems.push(`${field}: ${START_PHRASES.badCluster}: ${members.reason}`)
    return undefined
  }
  const { urls, own, failure } = members.value
  if (failure !== undefined) {
    const message = 'an SRV query failed, using the records of the other name'
    found.notices.push({ message, fields: { failure } })
  }
  if (urls.length === 1) {
    const message = 'the SRV records name no other member'
    found.notices.push({ message, fields: { domain } })
  }
  const list = urls.map((url) => `${url === own ? settings.get('name') : placeholder(url)}=${url}`)
  return new Map(settings).set('initial-cluster', list.join(',')).set(ADVERTISED, own)
}

/** Lists this member under its placeholder too, as the other initial members do. */
export function asDiscoveredInitialMember(config: MemberConfig): MemberConfig {
  if (config.initialClusterState !== 'new') return config
  const discoveredAs = placeholder(config.advertisePeerUrls[0]!)
  const initialCluster = config.initialCluster.map((member) =>
    member.name === config.name ? { ...member, name: discoveredAs } : member,
  )
  return { ...config, initialCluster, cluster: { ...config.cluster, discoveredAs } }
}

/** True if the directory has a restore for a cluster of one, which has never been started. */
async function isRestoredAlone(dataDir: string): Promise<boolean> {
  if (!isUnstartedRestore(dataDir)) return false
  try {
    const restored = await readMetadata(new DiskFileSystem(), findStore(dataDir)!, RESTORED_FILE)
    const initialMembers = splitInitialCluster(restored?.initialCluster ?? '')
    return new Set(initialMembers.map(({ name }) => name)).size === 1
  } catch {
    // The start reads the file again, and reports why it cannot be used.
    return false
  }
}

/** Members that were each restored alone would each accept writes behind the same DNS name. */
async function refuseSplitRestore(query: Query, options: DiscoveryOptions): Promise<void> {
  const { given, dns, found } = options
  const force = parseBoolean(given.get('force-new-cluster')?.text ?? '')
  if (force.ok && force.value) return
  const records = await retry(
    () => findRecords(query, dns),
    dns.retryForMs,
    ({ urls }) => urls.length > 1,
  )
  if (!records.ok) {
    const message = 'the member was restored as a cluster of one, and starts alone'
    found.notices.push({ message, fields: { error: records.reason } })
  } else if (records.value.urls.length > 1) {
    found.problems.push(
      `${given.get('discovery-srv')!.field}: the snapshot was restored for a cluster of one, but the SRV records name ${records.value.urls.join(',')}: restore it for each member into an empty data directory, with its --name and --initial-advertise-peer-urls and an --initial-cluster of all; or start only this member, once with --force-new-cluster`,
    )
  }
}

function checkFlags(options: { given: Given; knowsCluster: boolean; found: Findings }): void {
  const { given, knowsCluster, found } = options
  const cluster = given.get('initial-cluster')
  for (const { flag, text, field } of given.values()) {
    if (text === '' || !DISCOVERY_FLAGS.includes(flag.name)) continue
    if (knowsCluster) {
      const fields = { field, reason: 'the member knows its cluster already' }
      found.notices.push({ message: 'flag is ignored', fields })
    } else if (flag.support === 'refused') {
      found.problems.push(`${field} is not served by raftbase: ${flag.reason}`)
    } else if (!/^[\w.-]{1,254}$/.test(text)) {
      found.problems.push(invalidValue(text, field, 'write a DNS name'))
    } else if (cluster?.text) {
      if (flag.name !== 'discovery-srv') continue
      const remedy = `remove ${field} or ${cluster.field}`
      found.problems.push(`multiple discovery or bootstrap flags are set: ${remedy}`)
    } else if (!given.get('discovery-srv')?.text) {
      found.problems.push(`${field} needs --discovery-srv as well`)
    }
  }
}

async function findMembers(
  query: Query,
  dns: Dns,
): Promise<Parsed<Records & { readonly own: string }>> {
  const listed = await findRecords(query, dns)
  if (!listed.ok) return listed
  const { urls, failure } = listed.value
  if (urls.length === 1 && failure !== undefined) {
    const reason = `error querying DNS SRV records for ${failure}, so ${urls[0]} may not be the only member: repair DNS, or use --initial-cluster`
    return { ok: false, reason }
  }
  const own = await ownUrls(urls, query, dns)
  if (own.length === 1) return { ok: true, value: { urls, failure, own: own[0]! } }
  const reason =
    own.length === 0
      ? `cannot find local etcd member in SRV records: set --${ADVERTISED} to one of ${urls.join(',')}, or add a record for this member`
      : `several SRV records lead to this member: keep one of ${own.join(',')}`
  return { ok: false, reason }
}

/** A target that both services list gets the scheme of this member. */
async function findRecords(query: Query, dns: Dns): Promise<Parsed<Records>> {
  const ownScheme = query.advertised.some(isSecureUrl) ? 'https' : 'http'
  const urls = new Map<string, string>()
  const failures: string[] = []
  let failure: string | undefined
  for (const [scheme, prefix] of SERVICES) {
    const service = `${prefix}${query.suffix}._tcp.${query.domain}`
    const answer = await dns.targets(service)
    failures.push(`${service} (${answer.ok ? 'no target' : answer.reason})`)
    if (!answer.ok && !isAbsence(answer.reason)) failure = failures.at(-1)
    for (const { name, port } of answer.ok ? answer.value : []) {
      const host = name.replace(/\.$/, '')
      // RFC 2782: the target "." says that the service is not offered.
      if (host === '') continue
      const url = parseAdvertiseUrl(`${scheme}://${host}:${port}`)
      if (!url.ok) return { ok: false, reason: `${host}:${port} of ${service} ${url.reason}` }
      const key = placeholder(url.value)
      if (!urls.has(key) || scheme === ownScheme) urls.set(key, url.value)
    }
  }
  if (urls.size > CLUSTER_MEMBERS_MAX) {
    return { ok: false, reason: `the SRV records name more than ${CLUSTER_MEMBERS_MAX} members` }
  }
  if (urls.size > 0) return { ok: true, value: { urls: [...urls.values()].toSorted(), failure } }
  const remedy = 'add a record for each member, or use --initial-cluster'
  const reason = `error querying DNS SRV records for ${failures.join(' and ')}: ${remedy}`
  return { ok: false, reason }
}

/** Returns the URLs that this member advertises, or else those that resolve to the same address. */
async function ownUrls(
  urls: readonly string[],
  { advertised }: Query,
  dns: Dns,
): Promise<readonly string[]> {
  const same = urls.filter((url) => advertised.includes(url))
  if (same.length > 0) return same
  const endpointsOf = async (url: string): Promise<readonly string[]> => {
    const { protocol, port } = new URL(url)
    const answer = await dns.addresses(hostOf(url))
    return answer.ok ? answer.value.map((address) => `${protocol} ${address} ${port}`) : []
  }
  const own = (await Promise.all(advertised.map(endpointsOf))).flat()
  const listed = await Promise.all(urls.map(endpointsOf))
  return urls.filter((_, i) => listed[i]!.some((endpoint) => own.includes(endpoint)))
}

/** `http://a.example:2380` gives `srv-2380-a.example`. Ids follow from it, so it never changes. */
function placeholder(url: string): string {
  return url.replace(/^https?:\/\/(.*):(\d+)$/, 'srv-$2-$1').slice(0, NAME_LENGTH_MAX)
}
