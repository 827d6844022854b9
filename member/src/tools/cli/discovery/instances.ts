// Asks every instance of a cluster that uses discovery for its report, once, and describes them.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import { describeSurvival } from '../../../../../lib/placement/survival.ts'
import { splitAddress, urlOf } from '../../../server/discovery/addresses.ts'
import { HttpsDiscovery } from '../../../server/discovery/network.ts'
import { problemsOf } from '../../../server/discovery/problems.ts'
import {
  type Contact,
  hasLeader,
  hasMajority,
  inCluster,
  isServing,
  type Report,
  reportsOf,
} from '../../../server/discovery/report.ts'
import { releaseOf, summaryOf } from '../../../server/discovery/summary.ts'
import type { ClientTls } from '../../../client/rest-client/credentials.ts'
import { renderTable } from '../output/table.ts'

export interface Instances {
  /** An instance that answers at several addresses appears once. */
  readonly contacts: readonly Contact[]
  readonly cluster: string | undefined
  /** The REST API URLs of the voters that serve or, if none does, of the members that run. */
  readonly endpoints: readonly string[]
  /** The states that need a person, with the most likely cause first. */
  readonly problems: readonly string[]
}

export function openNetwork({ ca, cert, key }: ClientTls): HttpsDiscovery {
  return new HttpsDiscovery({ ca: String(ca), cert: String(cert), key: String(key) })
}

/** Rejects if no instance answers, or if the instances belong to several clusters. */
export async function findInstances(names: readonly string[], tls: ClientTls): Promise<Instances> {
  const network = openNetwork(tls)
  const { contacts, unresolved } = await askAll(network, names).finally(() => network.close())
  if (reportsOf(contacts).length === 0) throw whyNoAnswer(contacts, names)
  const held = reportsOf(contacts).filter(({ isHeldBack }) => isHeldBack)
  const admitted = contacts.filter(({ report }) => !report?.isHeldBack)
  const all = reportsOf(admitted)
  const current = admitted.filter(({ report }) => !isSuperseded(report?.cluster, all))
  const cluster = reportsOf(current).find((report) => report.cluster)?.cluster
  const problems = problemsOf({ contacts: current, unresolved, isSurveyed: true, names, cluster })
  const split = problems.find(({ kind }) => kind === 'twoClusters')
  if (split !== undefined) throw new RaftbaseError('CLUSTER_MISMATCH', split.message)
  const running = current.filter(({ report }) => report?.member && report.cluster === cluster)
  const serving = running.filter(({ report }) => isServing(report))
  const endpoints = (serving.length > 0 ? serving : running).map((one) => urlOf(one.address, 'api'))
  const messages = [...problems.map(({ message }) => message), ...held.map(whyHeldBack)]
  return { contacts, cluster, endpoints, problems: messages }
}

function whyHeldBack({ program }: Report): string {
  return `${program} does not open, because it has data from elsewhere: read the warnings there`
}

/** Throws the most likely cause if no member runs. */
export function mustHaveEndpoints({ endpoints, problems }: Instances): readonly string[] {
  if (endpoints.length > 0) return endpoints
  throw new RaftbaseError('NOT_READY', problems[0]!)
}

async function askAll(network: HttpsDiscovery, names: readonly string[]) {
  const lookups = await Promise.all(names.map((name) => network.lookup(name)))
  const addresses = new Set(lookups.flat().toSorted())
  const ask = async (address: string): Promise<Contact> => {
    const answer = await network.ask(address, undefined)
    const [report, failure] = 'kind' in answer ? [undefined, answer] : [answer, undefined]
    return {
      address,
      report,
      failure,
      isListed: addresses.has(address),
      ageMs: 0,
      isStarting: false,
    }
  }
  const listed = await Promise.all(Array.from(addresses, ask))
  const referrals = new Set(reportsOf(listed).flatMap((report) => report.referrals))
  const referred = await Promise.all([...referrals].filter((one) => !addresses.has(one)).map(ask))
  const byInstance = Map.groupBy([...listed, ...referred], (one) => one.report?.id ?? one.address)
  const contacts = Array.from(byInstance.values(), ([first]) => first!)
  return { contacts, unresolved: names.filter((_, i) => lookups[i]!.length === 0) }
}

/** The instances of a cluster that was recovered follow in a moment, unless its majority is back. */
function isSuperseded(cluster: string | undefined, all: readonly Report[]): boolean {
  const its = inCluster(all, cluster)
  if (cluster === undefined || hasLeader(its) || hasMajority(its)) return false
  return all.some(({ predecessors }) => predecessors.includes(cluster))
}

function whyNoAnswer(contacts: readonly Contact[], names: readonly string[]): RaftbaseError {
  const untrusted = contacts.find(({ failure }) => failure?.kind === 'untrusted')
  if (untrusted !== undefined) {
    const message = `the instance at ${untrusted.address} has another secret or CA: give this command the RAFTBASE_SECRET or the certificates of the instances`
    return new RaftbaseError('CERTIFICATE_REFUSED', message)
  }
  const silent = contacts.map(({ address, failure }) => `${address} (${failure!.detail})`)
  const message =
    silent.length === 0
      ? `DNS has no address for ${names.map((name) => splitAddress(name).host).join(', ')}: start the instances, correct RAFTBASE_DISCOVER, or run this command in their network`
      : `no instance answers at ${silent.join(', ')}: start the instances, or correct RAFTBASE_DISCOVER and RAFTBASE_BASE_PORT`
  return new RaftbaseError('PEER_UNREACHABLE', message)
}

/** Returns the instances for `raftbase status`, as rows of JSON and as a table. */
export function describeInstances({ contacts, cluster }: Instances) {
  const rows = contacts.map((contact) => {
    const { address, report } = contact
    return {
      name: report?.program ?? null,
      address,
      role: report?.member?.role ?? (report?.cluster && !report.memberId ? 'client' : null),
      state: stateOf(contact, cluster),
      member: report?.memberId ? report.name : null,
      version: report ? releaseOf(report) : null,
      node: report?.node ?? null,
      zone: report?.zone ?? null,
    }
  })
  const cells = rows.map((row) => Object.values(row).map((value) => value ?? '-'))
  const headings = ['INSTANCE', 'ADDRESS', 'ROLE', 'STATE', 'MEMBER', 'VERSION', 'NODE', 'ZONE']
  return { rows, table: renderTable(headings, cells) }
}

/** Says what the cluster survives. */
export function describeCluster({ contacts, cluster }: Instances) {
  const summary = summaryOf(inCluster(reportsOf(contacts), cluster))
  const { voters, servingVoters, faultTolerance, survives } = summary
  if (servingVoters === 0) return { summary, sentence: 'No voter is in service.\n' }
  const sentence = `Voters in service: ${servingVoters} of ${voters}. The cluster ${describeSurvival(survives, faultTolerance)}.\n`
  return { summary, sentence }
}

function stateOf({ report, failure }: Contact, cluster: string | undefined): string {
  if (report === undefined) return failure?.kind === 'untrusted' ? 'other secret' : 'not answering'
  if (report.phase !== 'running') return 'stopping'
  if (report.isHeldBack) return 'data from elsewhere'
  if (cluster === undefined || report.cluster !== cluster) return 'waiting for a cluster'
  if (report.fitness === 'unfit') return 'member failing'
  if (report.memberId && !report.member) return 'member starting'
  if (report.member && report.member.leader === undefined) return 'no leader'
  return report.opening === 'waiting' ? 'opening' : 'running'
}
