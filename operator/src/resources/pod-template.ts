// Builds a member's pod: a container that meets the restricted Pod Security level, its own volume,
// and membership.json. Everything that differs between members comes from the pod's name, through
// the environment.

import { defined } from '../../../lib/defined.ts'
import { programOfVoters } from '../api/application.ts'
import { leafName } from '../api/certificates.ts'
import { HOST_LABEL, ZONE_LABEL } from '../api/kube-node.ts'
import {
  ASSIGNED_IDS_ANNOTATION,
  clusterLabels,
  RENDERER_ANNOTATION,
  selectorLabels,
} from '../api/labels.ts'
import { configName, DATA_VOLUME, membershipName, PORTS } from '../api/names.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { PRE_STOP, withApplication } from './application.ts'
import {
  CERTIFICATE_DIRECTORIES,
  CONFIG_DIRECTORY,
  listenHostOf,
  memberArguments,
  memberEnvironment,
  MEMBERSHIP_DIRECTORY,
} from './member-arguments.ts'
import {
  containerSecurityOf,
  type OwnContainer,
  podAccountName,
  podSecurityOf,
  withAdditions,
  withoutNodeOptions,
} from './platform.ts'
import {
  CONFIG_FILE_RENDERER,
  LOCAL_IMAGES_RENDERER,
  PRE_STOP_RENDERER,
  REQUESTS_RENDERER,
  type TemplateContext,
  ZONES_RENDERER,
} from './render.ts'

type Json = Readonly<Record<string, unknown>>

/** Without a CPU request, a member on a busy node misses heartbeats and loses its leader. */
const DEFAULT_REQUESTS = { cpu: '100m', memory: '128Mi' } as const
/** The leadership transfer, draining and flushing take at most ten seconds. */
const TERMINATION_GRACE_SECONDS = 60

/** The member's group must be able to read the keys. */
const SECRET_MODE = 0o440

export const MEMBER_CONTAINER = 'member'

export function buildPodTemplate(context: TemplateContext): Json {
  return withApplication(memberTemplate(context), context.cluster.spec, context.renderer)
}

function memberTemplate(context: TemplateContext): Json {
  const { cluster, renderer } = context
  const hasFile = renderer >= CONFIG_FILE_RENDERER
  const { pod, podMetadata, serviceAccount } = cluster.spec
  const isBesideProgram = cluster.spec.application?.plainVoters === true
  const { assignedIds } = context.options
  const { name } = cluster.metadata
  return {
    metadata: {
      labels: { ...podMetadata.labels, ...clusterLabels(name, 'member') },
      annotations: {
        ...podMetadata.annotations,
        'kubectl.kubernetes.io/default-container': MEMBER_CONTAINER,
        ...(hasFile ? { [RENDERER_ANNOTATION]: String(renderer) } : {}),
        ...optional(ASSIGNED_IDS_ANNOTATION, assignedIds),
      },
    },
    spec: withAdditions(pod && isBesideProgram ? withoutNodeOptions(pod) : pod, {
      serviceAccountName: podAccountName(cluster),
      automountServiceAccountToken: serviceAccount?.automountToken ?? false,
      // Variables of Services named raftbase-… would be read as settings.
      enableServiceLinks: false,
      terminationGracePeriodSeconds: TERMINATION_GRACE_SECONDS,
      securityContext: podSecurityOf(defined({ pod, assignedIds })),
      ...placeOf(cluster, { prefersZones: renderer >= ZONES_RENDERER }),
      ...spreadOf(cluster),
      containers: [memberContainer(context)],
      volumes: [
        { name: 'membership', configMap: { name: membershipName(name) } },
        ...(hasFile ? [{ name: 'config', configMap: { name: configName(name) } }] : []),
        ...certificateUses(cluster).map((use) => ({
          name: `${use}-tls`,
          secret: { secretName: leafName(name, use), defaultMode: SECRET_MODE },
        })),
      ],
    }),
  }
}

/** Returns the scheduling fields for a pod that uses a member's volume. */
export function placeOf(cluster: RaftCluster, { prefersZones = false } = {}): Json {
  const { scheduling, image } = cluster.spec
  return {
    ...(image.pullSecrets === undefined ? {} : { imagePullSecrets: image.pullSecrets }),
    ...optional('priorityClassName', scheduling.priorityClassName),
    ...optional('nodeSelector', scheduling.nodeSelector),
    ...optional('tolerations', scheduling.tolerations?.map(withExactTime)),
    ...affinityOf(cluster, prefersZones),
  }
}

export function imageOf({ cluster, options }: Pick<TemplateContext, 'cluster' | 'options'>): Json {
  const image = imageName(cluster, { ...options, version: cluster.spec.version })
  return { image, ...optional('imagePullPolicy', pullPolicyOf(cluster, { image })) }
}

/**
 * A checkout builds images named raftbase/NAME, which the user loads onto the nodes. A node that
 * lacks one would ask Docker Hub, where anybody could publish under that name. A cluster of an
 * earlier renderer may get them from a mirror, so upgrading the operator changes none of its pods.
 */
export function pullPolicyOf(
  { spec }: RaftCluster,
  { image, renderer = LOCAL_IMAGES_RENDERER }: { image: string; renderer?: number | undefined },
): RaftCluster['spec']['image']['pullPolicy'] {
  const isLocal = image.startsWith('raftbase/') && renderer >= LOCAL_IMAGES_RENDERER
  return spec.image.pullPolicy ?? (isLocal ? 'Never' : undefined)
}

function memberImageOf({ cluster, options, renderer }: TemplateContext): Json {
  const { spec } = cluster
  const image =
    programOfVoters(spec)?.image ?? imageName(cluster, { ...options, version: spec.version })
  return { image, ...optional('imagePullPolicy', pullPolicyOf(cluster, { image, renderer })) }
}

export function imageName(
  { spec }: RaftCluster,
  { memberRepository, version }: { readonly memberRepository: string; readonly version: string },
): string {
  const { repository = memberRepository, digests } = spec.image
  const digest = digests?.[version]
  return `${repository}:${version}${digest === undefined ? '' : `@${digest}`}`
}

/** A resource with a limit gets no default, because Kubernetes then requests the limit. */
function resourcesOf({ spec: { resources } }: RaftCluster, renderer: number) {
  const defaults = Object.entries(DEFAULT_REQUESTS).filter(
    ([name]) => resources.limits?.[name] === undefined,
  )
  if (renderer < REQUESTS_RENDERER || defaults.length === 0) return resources
  return { ...resources, requests: { ...Object.fromEntries(defaults), ...resources.requests } }
}

function memberContainer({ cluster, options, renderer }: TemplateContext): OwnContainer {
  const resources = resourcesOf(cluster, renderer)
  return {
    name: MEMBER_CONTAINER,
    ...memberImageOf({ cluster, options, renderer }),
    args: memberArguments(cluster, renderer, listenHostOf(renderer)),
    env: memberEnvironment(cluster),
    ports: Object.entries(PORTS).map(([name, containerPort]) => ({
      name,
      containerPort,
      protocol: 'TCP',
    })),
    ...(resources.requests === undefined && resources.limits === undefined ? {} : { resources }),
    // Startup reads the snapshot and log, which may take minutes. A parked member counts as
    // started.
    startupProbe: probe('/startupz', {
      periodSeconds: 5,
      failureThreshold: 360,
      timeoutSeconds: 5,
    }),
    // Liveness never depends on the quorum or the disk, because a restart would fix neither.
    livenessProbe: probe('/livez', { periodSeconds: 10, failureThreshold: 6, timeoutSeconds: 5 }),
    readinessProbe: probe('/readyz', { periodSeconds: 2, failureThreshold: 3, timeoutSeconds: 2 }),
    ...(renderer >= PRE_STOP_RENDERER ? { lifecycle: PRE_STOP } : {}),
    terminationMessagePath: '/dev/termination-log',
    terminationMessagePolicy: 'FallbackToLogsOnError',
    securityContext: containerSecurityOf(cluster.spec.pod?.containerSecurityContext),
    volumeMounts: [
      { name: DATA_VOLUME, mountPath: '/data' },
      { name: 'membership', mountPath: MEMBERSHIP_DIRECTORY, readOnly: true },
      ...(renderer >= CONFIG_FILE_RENDERER
        ? [{ name: 'config', mountPath: CONFIG_DIRECTORY, readOnly: true }]
        : []),
      ...certificateUses(cluster).map((use) => ({
        name: `${use}-tls`,
        mountPath: CERTIFICATE_DIRECTORIES[use],
        readOnly: true,
      })),
    ],
  }
}

/**
 * Users write the largest int64 to mean forever. JSON would round it up by one, and it would then
 * be read as no time at all.
 */
function withExactTime(toleration: Json): Json {
  const seconds = Number(toleration['tolerationSeconds'] ?? 0)
  if (seconds <= Number.MAX_SAFE_INTEGER) return toleration
  return { ...toleration, tolerationSeconds: Number.MAX_SAFE_INTEGER }
}

/** Lists the certificates that members need. */
function certificateUses({ spec }: RaftCluster): readonly ('peer' | 'server')[] {
  const { peer, client } = spec.tls ?? {}
  return [
    ...(peer === undefined ? [] : ['peer' as const]),
    ...(client === undefined ? [] : ['server' as const]),
  ]
}

function probe(path: string, numbers: Json): Json {
  return { httpGet: { path, port: 'metrics' }, ...numbers }
}

/** Returns the user's affinity, plus the terms that keep this cluster's members apart. */
function affinityOf({ metadata, spec }: RaftCluster, prefersZones: boolean): Json {
  const { antiAffinity, affinity } = spec.scheduling
  if (antiAffinity === 'None') return affinity === undefined ? {} : { affinity }
  const podAntiAffinity: Record<string, unknown> = { ...(affinity?.['podAntiAffinity'] as Json) }
  const add = (strength: 'required' | 'preferred', term: Json): void => {
    const field = `${strength}DuringSchedulingIgnoredDuringExecution`
    const terms = podAntiAffinity[field] ?? []
    // A value that is not a list is passed on, so that the API server rejects it with its own
    // message.
    podAntiAffinity[field] = Array.isArray(terms) ? [...terms, term] : terms
  }
  const apartBy = (topologyKey: string): Json => {
    return { labelSelector: { matchLabels: selectorLabels(metadata.name) }, topologyKey }
  }
  if (antiAffinity === 'Required') add('required', apartBy(HOST_LABEL))
  else add('preferred', { weight: 100, podAffinityTerm: apartBy(HOST_LABEL) })
  // Nodes fail more often than zones, so a node of its own matters more.
  if (prefersZones) add('preferred', { weight: 50, podAffinityTerm: apartBy(ZONE_LABEL) })
  return { affinity: { ...affinity, podAntiAffinity } }
}

function spreadOf({ metadata, spec }: RaftCluster): Json {
  const constraints = spec.scheduling.topologySpreadConstraints
  if (constraints === undefined || constraints.length === 0) return {}
  const labelSelector = { matchLabels: selectorLabels(metadata.name) }
  return {
    topologySpreadConstraints: constraints.map((constraint) => ({ ...constraint, labelSelector })),
  }
}

function optional(field: string, value: string | object | undefined): Json {
  return value === undefined ? {} : { [field]: value }
}
