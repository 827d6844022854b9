// Renders the output of `status`: the overall health, what to do, the facts, and the members.

import type { ArchiveStatus } from '../../src/api/crd-types.gen.ts'
import { conditionOf } from '../../src/api/conditions.ts'
import { withoutManualLink } from '../../src/api/manual-links.ts'
import { isMove } from '../../src/api/move.ts'
import { clientsName } from '../../src/api/names.ts'
import { bytesText } from '../../src/api/quantity.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import type { MemberPod } from '../cluster.ts'
import { counted, type Output, plainText, type Style, spanOf, tableOf, wrap } from '../output.ts'
import type { MemberOverview, Overview } from './overview.ts'
import { survivorTable } from './recovery.ts'
import type { Finding, OverallHealth } from './health.ts'
import { failingPodOf, isQuotaLow, mayHaveHistory } from './causes.ts'

const HEADLINES: Readonly<Record<OverallHealth, readonly [string, Style]>> = {
  Well: ['is healthy', 'green'],
  Busy: ['is busy', 'cyan'],
  Hibernated: ['is hibernated', 'blue'],
  NeedsAttention: ['needs attention', 'yellow'],
  NotServing: ['does not serve', 'red'],
  Unknown: ['is in an unknown state', 'yellow'],
}

const CLIENT_ROWS_MAX = 5

interface ScreenOptions {
  readonly cluster: RaftCluster
  readonly nowMs: number
  /** The flags to add to suggested commands. */
  readonly where: string
  readonly isVerbose: boolean
  readonly output: Pick<Output, 'paint' | 'width'>
}

export function screenOf(overview: Overview, options: ScreenOptions): string[] {
  const { output, nowMs, isVerbose } = options
  const { verdict, summary, findings, members, notes, status } = overview
  const [words, style] = HEADLINES[verdict]
  const headline = `${overview.name} in namespace ${overview.namespace} ${words}`
  const conditions = (status.conditions ?? []).map((one) => [
    one.type,
    one.status,
    one.reason,
    withoutManualLink(one.message),
  ])
  const blocks = [
    [`${output.paint('bold', output.paint(style, plainText(headline)))}: ${plainText(summary)}`],
    ...findingBlocks(findings, style, options),
    (status.notices ?? [])
      .filter(({ reason }) => isVerbose || reason !== 'RequestCompleted')
      .flatMap(({ reason, message }) => wrap(`${reason}: ${message}`, output.width - 2))
      .map((line) => output.paint('yellow', line)),
    nextSteps(overview, options),
    tableOf(factsOf(overview, options)),
    members.length === 0 ? [] : memberTable(members),
    clientTable(overview.clients, options),
    status.survivors?.length ? survivorTable(status.survivors, nowMs) : [],
    isVerbose ? tableOf([['CONDITION', 'STATUS', 'REASON', 'MESSAGE'], ...conditions]) : [],
    notes.flatMap((note) => wrap(note, output.width)).map((line) => output.paint('dim', line)),
  ]
  return blocks
    .filter((block) => block.length > 0)
    .flatMap((block, at) => (at === 0 ? block : ['', ...block]))
}

/**
 * To fit a screen, only the most important problem is shown in full, because its message may end
 * with the remedy. Each other one gets a single line.
 */
function findingBlocks(
  findings: readonly Finding[],
  style: Style,
  { output, isVerbose }: ScreenOptions,
): string[][] {
  const linesOf = ({ reason, message }: Finding, max: number) => {
    const lines = wrap(`${reason}: ${message}`, output.width - 2)
    const cut =
      isVerbose || lines.length <= max ? lines : [...lines.slice(0, max - 1), `${lines[max - 1]} …`]
    return cut.map((line) => output.paint(style, line))
  }
  const whole = findings.slice(0, isVerbose ? undefined : 1).map((finding) => {
    const { advice = '', see } = finding
    const remedy = wrap(`${advice}${see === undefined ? '' : ` (${see})`}`, output.width, '  ')
    return [...linesOf(finding, Number.POSITIVE_INFINITY), ...remedy]
  })
  const others = findings.slice(whole.length).flatMap((finding) => linesOf(finding, 1))
  return [...whole, others.length === 0 ? [] : ['Also (--verbose says what to do):', ...others]]
}

function nextSteps(overview: Overview, { where }: ScreenOptions): string[] {
  const { name, verdict, members, status } = overview
  const steps: string[] = []
  if (verdict === 'Hibernated') {
    steps.push(
      `kubectl scale raftcluster ${name} ${where} --replicas=${status.hibernatedReplicas ?? 3}`,
    )
  }
  if (verdict === 'NeedsAttention' || verdict === 'NotServing') {
    const unhealthy = members.find(
      ({ observed, pod }) => observed?.healthy === false && pod !== undefined,
    )
    if (unhealthy?.pod?.isRunning === false)
      steps.push(`kubectl describe pod ${unhealthy.name} ${where}`)
    if (unhealthy?.pod?.restarts)
      steps.push(`kubectl raftbase logs ${name} ${where} --previous --member ${unhealthy.name}`)
    if (unhealthy !== undefined)
      steps.push(`kubectl raftbase logs ${name} ${where} --level warn --since 1h`)
    const failing = failingPodOf(overview)
    if (failing !== undefined) {
      steps.push(`kubectl describe pod ${failing} ${where}`)
      steps.push(`kubectl logs ${failing} ${where} -c member   # add --previous after a crash`)
    }
    if (isQuotaLow(overview) && mayHaveHistory(overview))
      steps.push(`kubectl raftbase compact ${name} ${where}   # drops the history`)
    if (status.survivors?.length)
      steps.push(`kubectl raftbase recover ${name} ${where}   # only shows`)
    if (conditionOf(status.conditions, 'BackupHealthy')?.status === 'False') {
      steps.push(`kubectl get raftbackupschedules,raftbackups ${where}`)
    }
  }
  return steps.length === 0 ? [] : ['Next:', ...steps.map((step) => `  ${plainText(step)}`)]
}

function factsOf(
  { name, status, members }: Overview,
  { cluster: { spec }, nowMs, where }: ScreenOptions,
): string[][] {
  const ago = (time: string) => spanOf(nowMs - Date.parse(time))
  const { leader, operation, lastBackup, archive, version, rollbackVersion } = status
  const [newest] = members
    .flatMap(({ answer }) => answer ?? [])
    .toSorted((a, b) => (b.revision ?? 0) - (a.revision ?? 0))
  const facts = {
    Phase: status.phase && `${status.phase}, ${status.ready ?? 'none'} ready`,
    Operation:
      operation &&
      `${isMove(operation) ? 'Move' : operation.type}, ${operation.step}${operation.startedAt ? `, for ${ago(operation.startedAt)}` : ''}`,
    Leader:
      leader === undefined
        ? 'none'
        : `${leader.name}, term ${leader.term}, for ${ago(leader.since)}`,
    Zones: zonesOf(status),
    Version: listOf([
      version ?? spec.version,
      version !== undefined && version !== spec.version && `${spec.version} is requested`,
      rollbackVersion && `can roll back to ${rollbackVersion}`,
    ]),
    Image:
      spec.application &&
      listOf([spec.application.image, status.application?.failed && 'rolled back']),
    'Client pods': clientCountsOf(name, status),
    Data:
      newest?.revision !== undefined &&
      listOf([
        counted(newest.keyCount ?? 0, 'key'),
        `revision ${newest.revision}`,
        newest.liveBytes !== undefined &&
          `${bytesText(newest.liveBytes)} live, ${bytesText(newest.historyBytes ?? 0)} of history`,
        newest.quotaBytes !== undefined &&
          `${percentOf(newest.quotaUsedBytes ?? 0, newest.quotaBytes)} of a quota of ${bytesText(newest.quotaBytes)}`,
      ]),
    Backup:
      lastBackup === undefined
        ? 'none'
        : listOf([
            `${ago(lastBackup.completionTime)} ago`,
            `revision ${lastBackup.revision}`,
            lastBackup.verified ? 'verified' : 'not verified',
            lastBackup.name,
          ]),
    Archive: archive && listOf([archive.url, archive.timeline && `timeline ${archive.timeline}`]),
    Window: archive && windowOf(archive, `kubectl raftbase archive ${name} ${where}`),
    Security: securityOf(spec, status, nowMs),
    Clients:
      status.connection && `${status.connection.client} (etcd), ${status.connection.api} (REST)`,
  }
  return Object.entries(facts).flatMap(([label, text]) => (text ? [[`${label}:`, text]] : []))
}

function zonesOf({ placement, members = [] }: RaftCluster['status']): string | undefined {
  if (placement === undefined) return undefined
  const { zones } = placement
  return zones
    ? listOf(members.map(({ name }) => `${zones[name] ?? 'unknown'} (${name})`))
    : 'unknown'
}

function clientCountsOf(name: string, { application }: RaftCluster['status']): string | undefined {
  if (application?.clients === undefined) return undefined
  const { ready, replicas, updatedReplicas } = application.clients
  const updated = updatedReplicas < replicas && `${updatedReplicas} up to date`
  return listOf([`${ready} ready`, updated, `Deployment ${clientsName(name)}`])
}

function windowOf({ window, gapCount = 0 }: ArchiveStatus, command: string): string {
  if (window === undefined) return `none yet; \`${command}\` lists any earlier timelines`
  const { from, to } = window
  return listOf([
    `${from.time} to ${to.time}`,
    `revisions ${from.revision} to ${to.revision}`,
    gapCount > 0 && `after ${counted(gapCount, 'gap')}`,
  ])
}

function securityOf(
  { tls, auth }: RaftCluster['spec'],
  status: RaftCluster['status'],
  nowMs: number,
): string {
  const endsMs = (status.certificates ?? []).map(({ notAfter }) => Date.parse(notAfter) - nowMs)
  const leftMs = Math.min(...endsMs)
  return listOf([
    tls?.client === undefined
      ? 'no TLS for clients'
      : `${tls.client.mode === 'Mutual' ? 'mutual ' : ''}TLS for clients`,
    tls?.peer !== undefined && 'TLS between members',
    auth?.enabled === true && 'users',
    endsMs.length > 0 &&
      (leftMs > 0 ? `certificates valid for ${spanOf(leftMs)}` : 'a certificate has expired'),
  ])
}

function memberTable(members: readonly MemberOverview[]): string[] {
  const rows = members.map(({ name, observed, pod, answer }) => {
    const { diskBytes, diskFreeBytes = 0, role } = answer ?? {}
    const health =
      observed === undefined
        ? undefined
        : observed.healthy
          ? 'Healthy'
          : (observed.reason ?? 'NotReady')
    return [
      name,
      role === undefined ? observed?.role : role[0]!.toUpperCase() + role.slice(1),
      answer?.ready === false && health === 'Healthy' ? 'NotReady' : health,
      answer?.applied,
      observed?.lagEntries,
      diskBytes ? percentOf(diskBytes - diskFreeBytes, diskBytes) : undefined,
      answer?.version ?? observed?.version,
      pod?.state,
      pod?.restarts,
      pod?.node ?? observed?.node,
    ].map((cell) => String(cell ?? '-'))
  })
  const headings = [
    'MEMBER',
    'ROLE',
    'HEALTH',
    'APPLIED',
    'LAG',
    'DISK',
    'VERSION',
    'POD',
    'RESTARTS',
    'NODE',
  ]
  const isKnown = (_: string, column: number) => rows.some((row) => row[column] !== '-')
  return tableOf([headings, ...rows].map((row) => row.filter(isKnown)))
}

function clientTable(clients: readonly MemberPod[], { isVerbose }: ScreenOptions): string[] {
  if (clients.length === 0) return []
  const rows = clients
    .slice(0, isVerbose ? undefined : CLIENT_ROWS_MAX)
    .map(({ name, isReady, state, restarts, image = '-', node = '-' }) => {
      return [name, isReady ? 'Ready' : 'NotReady', image, state, String(restarts), node]
    })
  const more = clients.length - rows.length
  return [
    ...tableOf([['CLIENT', 'HEALTH', 'IMAGE', 'POD', 'RESTARTS', 'NODE'], ...rows]),
    ...(more === 0 ? [] : [`and ${more} more (--verbose lists all)`]),
  ]
}

function listOf(parts: readonly (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(', ')
}

function percentOf(part: number, whole: number): string {
  return `${Math.round((100 * part) / whole)}%`
}
