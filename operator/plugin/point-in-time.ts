// Reads the flags with which `restore` names a point in an archive, and refuses a point that the
// status of the archived cluster shows to be out of reach.

import type { ArchivePoint } from '../../lib/contracts/archive-report.ts'
import { defined } from '../../lib/defined.ts'
import { isLatest, parsePointInTime, POINT_FORMS, showTime } from '../../lib/point-in-time.ts'
import { archiveFolder, hasStartedEmpty, locationOf } from '../src/api/archive.ts'
import type { ArchiveStatus, PointInTimeSpec, RestoreSpec } from '../src/api/crd-types.gen.ts'
import type { KubeObject } from '../src/api/kube-object.ts'
import type { RaftCluster } from '../src/api/raft-cluster.ts'
import { clusterOf } from './cluster.ts'
import { Failure } from './failure.ts'
import type { Flag, Flags } from './flags.ts'
import type { KubeApi } from './kube/api.ts'

export const POINT_FLAGS: readonly Flag[] = [
  { name: 'archive', value: 'CLUSTER', help: 'from the archive of this cluster; needs --to' },
  {
    name: 'to',
    value: 'POINT',
    help: 'a time, "10m ago", a revision or latest, in --archive or --from',
  },
  { name: 'timeline', value: 'NAME', help: 'timeline to restore, if the archive has several' },
  { name: 'key-secret', value: 'NAME', help: "Secret with the archive's encryption key in key" },
]

/** The API server reports its time in whole seconds. */
const CLOCK_SLACK_MS = 2000

/** Returns undefined for the restore of a backup. */
export async function pointOf(api: KubeApi, flags: Flags): Promise<PointInTimeSpec | undefined> {
  const [text, timeline, key] = ['to', 'timeline', 'key-secret'].map((name) => flags.text(name))
  const isGiven = (name: string) => flags.text(name) !== undefined
  if (text === undefined) {
    const stray = POINT_FLAGS.find(({ name }) => isGiven(name))
    if (stray === undefined) return undefined
    throw new Failure('usage', `--${stray.name} needs --to: give latest, ${POINT_FORMS}`)
  }
  if (['backup', 'latest', 'sha256'].some(isGiven) || /^https?:/.test(flags.text('from') ?? '')) {
    throw new Failure(
      'usage',
      '--to needs an archive: give --archive CLUSTER, or its s3:// or pvc:// folder as --from, and no --sha256',
    )
  }
  const rest = defined({
    timeline,
    encryptionKeySecretRef: key === undefined ? undefined : { name: key },
  })
  if (isLatest(text)) return { to: 'latest', ...rest }
  // Any response synchronizes `nowMs` with the API server's clock.
  await api.json('/version')
  const parsed = parsePointInTime(text, api.nowMs())
  if (!parsed.ok) {
    throw new Failure('usage', `--to "${text}" ${parsed.reason}; it takes latest, ${POINT_FORMS}`)
  }
  const point = parsed.value
  if (point.kind === 'revision') return { to: String(point.revision), ...rest }
  const to = showTime(point.timeMs)
  if (point.timeMs > api.nowMs() + CLOCK_SLACK_MS) {
    throw new Failure('refused', `--to ${to} is in the future: check its zone, or give --to latest`)
  }
  return { to, ...rest }
}

/** The key and the timeline default to those of the archived cluster. */
export function archiveOf(
  name: string,
  object: KubeObject | undefined,
  point: PointInTimeSpec,
): RestoreSpec {
  const remedy = `name an archive that it has left with --from s3://BUCKET/[PREFIX/]NAMESPACE/${name}/archive`
  if (object === undefined)
    throw new Failure('notFound', `there is no RaftCluster ${name}: ${remedy}`)
  const cluster = clusterOf(object)
  const { metadata, spec, status } = cluster
  if (spec.backup?.archive === undefined) {
    throw new Failure('refused', `${name} has no spec.backup.archive: ${remedy}`)
  }
  if (point.timeline === undefined && status.archive !== undefined)
    refuseMissing(point, status.archive)
  const { encryptionKeySecretRef } = spec.backup.archive
  const timeline =
    point.timeline ?? (point.to === 'latest' ? latestTimelineOf(cluster) : status.archive?.timeline)
  return defined({
    location: locationOf(spec.backup),
    object: archiveFolder(metadata),
    pointInTime: defined({ timeline, encryptionKeySecretRef, ...point }),
  })
}

export function otherHistoriesOf({ status }: RaftCluster): string | undefined {
  const others = status.archive?.otherHistories
  return others?.map(({ timeline, to }) => `${timeline} ends at ${show(to)}`).join(', ')
}

/** A cluster that was recreated by mistake must not pass its own history off as the lost one. */
function latestTimelineOf(cluster: RaftCluster): string | undefined {
  const { timeline, window, otherHistories = [] } = cluster.status.archive ?? {}
  if (!hasStartedEmpty(cluster)) return timeline
  const revision = window?.to.revision ?? 1
  if (otherHistories.some(({ to }) => to.revision > revision)) {
    throw new Failure(
      'refused',
      `${cluster.metadata.name} started empty beside an earlier history, so choose one with --timeline: its own, ${timeline}, is at revision ${revision}, and ${otherHistoriesOf(cluster)}`,
    )
  }
  // An older archiver reports no other history. Without a timeline, the restore's check finds it.
  return revision > 1 ? timeline : undefined
}

/** The status lags, so a point after the end of its window is left to the restore's check. */
function refuseMissing(
  { to }: PointInTimeSpec,
  { earliest, lastGap, timeline, url }: ArchiveStatus,
): void {
  if (to === 'latest') return
  const after = ({ revision, time }: ArchivePoint) =>
    Number.isNaN(Number(to)) ? Date.parse(String(to)) - Date.parse(time) : Number(to) - revision
  if (earliest !== undefined && after(earliest) < 0) {
    throw new Failure(
      'refused',
      `--to ${to} is before timeline ${timeline}, which begins at ${show(earliest)}: give a later point, or search all timelines with --from ${url}`,
    )
  }
  if (lastGap !== undefined && after(lastGap.from) > 0 && after(lastGap.to) < 0) {
    throw new Failure(
      'refused',
      `--to ${to} is in a gap of the archive: the nearest points are ${show(lastGap.from)} and ${show(lastGap.to)}`,
    )
  }
}

function show({ revision, time }: ArchivePoint): string {
  return `${time} (revision ${revision})`
}
