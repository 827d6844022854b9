// Renders the Deployment that runs `raftbase archive`. Unlike a StatefulSet, a Deployment replaces
// a pod whose node is unreachable, and two archivers at once do no harm.

import { defined } from '../../../lib/defined.ts'
import {
  ARCHIVER_CONTAINER,
  ARCHIVER_LABEL,
  ARCHIVER_PORT,
  archiveFolder,
  archiverName,
  locationOf,
} from '../api/archive.ts'
import { encryptionFlags } from '../api/backup.ts'
import type { BackupSpec } from '../api/crd-types.gen.ts'
import { fingerprint } from '../api/canonical.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { TEMPLATE_ANNOTATION } from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import {
  locationAccess,
  type LocationAccess,
  sharingClaim,
  withArchiveKey,
} from './backup-location.ts'
import { memoryLimitBytes } from './configuration.ts'
import { listenHostOf, memberEnvironment } from './member-arguments.ts'
import { childMeta, type RenderContext, RENDERER_REVISION, stamped } from './render.ts'
import { clusterAccess, runnerOf, toolLabels, toolPodOf } from './tool-pod.ts'

/** The default limit leaves the archiver this much beside an undo that holds a member's data. */
const OWN_MEBIBYTES = 256
/** Kubernetes' default would leave the archiver on a dead node for five minutes. */
const MOVE_AFTER_SECONDS = 30
const NODE_TAINTS = ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable']
const DESTINATION_ANNOTATION = 'raftbase.io/archive-destination'

interface ArchiverContext extends Pick<RenderContext, 'cluster' | 'options'> {
  readonly backup: BackupSpec
  readonly endpoints: readonly string[]
  readonly hasTls: boolean
  readonly hasLogin: boolean
  /** The pod is replaced when one of these changes. */
  readonly restartOn: readonly (string | undefined)[]
}

export function archiveAccess({ metadata }: RaftCluster, backup: BackupSpec): LocationAccess {
  const access = locationAccess(backup, archiveFolder(metadata), { readOnly: false })
  return withArchiveKey(access, backup.archive?.encryptionKeySecretRef)
}

/** Says whether the Deployment was rendered for this location and key. */
export function writesTo({ metadata }: KubeObject, backup: BackupSpec): boolean {
  return metadata.annotations?.[DESTINATION_ANNOTATION] === destinationOf(backup)
}

function destinationOf(backup: BackupSpec): string {
  return fingerprint([locationOf(backup), backup.archive?.encryptionKeySecretRef ?? {}])
}

export function buildArchiver(context: ArchiverContext): KubeObject {
  const { cluster, backup, restartOn } = context
  const { name } = cluster.metadata
  const { labels, annotations } = cluster.spec.podMetadata
  const matchLabels = { [ARCHIVER_LABEL]: name }
  const spec = podOf(context)
  const metadata = {
    labels: {
      ...labels,
      ...toolLabels('raftbase-archive', name),
      ...matchLabels,
      'raftbase.io/client': 'true',
    },
    annotations: { ...annotations, [TEMPLATE_ANNOTATION]: fingerprint([spec, restartOn.join()]) },
  }
  const own = childMeta(context, { name: archiverName(name), component: 'archive' })
  return stamped({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: {
      ...own,
      annotations: { ...own.annotations, [DESTINATION_ANNOTATION]: destinationOf(backup) },
    },
    spec: {
      replicas: 1,
      revisionHistoryLimit: 1,
      // The old pod frees its volume and quota at once, and the new one does not wait for its end.
      strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } },
      selector: { matchLabels },
      template: sharingClaim(backup, { metadata, spec }),
    },
  })
}

function podOf(context: ArchiverContext) {
  const { cluster, options, backup, endpoints } = context
  const { retention, interval, resources = defaultResources(cluster) } = backup.archive ?? {}
  const storage = archiveAccess(cluster, backup)
  const access = clusterAccess(cluster.metadata.name, context)
  const clientFlags = [`--endpoints=${endpoints.join(',')}`, ...access.flatMap(({ args }) => args)]
  const runner = runnerOf(cluster, { ...options, version: cluster.spec.version })
  const { tolerations = [] } = runner
  const probe = { httpGet: { path: '/healthz', port: 'status' }, timeoutSeconds: 5 }
  const container = {
    name: ARCHIVER_CONTAINER,
    args: [
      'archive',
      'run',
      ...storage.args,
      ...encryptionFlags(backup),
      // The command may take a bare "m" for mistyped months. In the CRD it always means minutes.
      ...(retention === undefined ? [] : [`--retention=${retention.replace(/m$/, 'min')}`]),
      ...(interval === undefined ? [] : [`--interval=${interval}`]),
      `--status-addr=${listenHostOf(RENDERER_REVISION)}:${ARCHIVER_PORT}`,
    ],
    env: [
      ...memberEnvironment({ ...cluster, spec: { ...cluster.spec, resources } }),
      ...(storage.env ?? []),
      ...[...clientFlags, ...successionFlags(context)].map(asVariable),
    ],
    ports: [{ name: 'status', containerPort: ARCHIVER_PORT, protocol: 'TCP' }],
    resources,
    livenessProbe: { ...probe, periodSeconds: 10, failureThreshold: 12 },
  }
  const moves = NODE_TAINTS.filter((key) => !tolerations.some((one) => one['key'] === key)).map(
    (key) => ({
      key,
      operator: 'Exists',
      effect: 'NoExecute',
      tolerationSeconds: MOVE_AFTER_SECONDS,
    }),
  )
  return {
    ...toolPodOf(runner, container, [storage, ...access]),
    restartPolicy: 'Always',
    // The archiver needs five seconds. As PID 1, it misses a signal that comes while Node.js starts.
    terminationGracePeriodSeconds: 10,
    tolerations: [...tolerations, ...moves],
    ...defined({ priorityClassName: cluster.spec.scheduling.priorityClassName }),
  }
}

/** These become variables, because an older image ignores those, but refuses an unknown flag. */
function successionFlags({ cluster, backup }: ArchiverContext): readonly string[] {
  if (backup.archive?.restoreOnCreate !== true) return []
  const predecessor = cluster.status.recovery?.previousClusterId
  return [
    '--continuable=true',
    ...(predecessor === undefined ? [] : [`--predecessor=${predecessor}`]),
  ]
}

/** Commands that `kubectl exec` starts inherit variables, so they reach the cluster too. */
function asVariable(flag: string) {
  const at = flag.indexOf('=')
  const name = flag.slice('--'.length, at).toUpperCase().replaceAll('-', '_')
  return { name: `RAFTBASE_${name}`, value: flag.slice(at + 1) }
}

/** The archiver has the limits that members have, because a ResourceQuota may demand them. */
function defaultResources(cluster: RaftCluster): Readonly<Record<string, unknown>> {
  const bytes = memoryLimitBytes(cluster)
  const limits = defined({
    cpu: cluster.spec.resources.limits?.['cpu'] === undefined ? undefined : '1',
    memory: bytes === undefined ? undefined : `${Math.ceil(bytes / 1024 ** 2) + OWN_MEBIBYTES}Mi`,
  })
  const requests = { cpu: '50m', memory: '128Mi' }
  return Object.keys(limits).length === 0 ? { requests } : { requests, limits }
}
