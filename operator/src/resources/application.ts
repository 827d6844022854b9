// Turns the pod of a plain member into one that runs the user's program, and builds the Service in
// front of that program.

import {
  APPLICATION_READY_PATH,
  MEMBER_ARGS_VARIABLE,
  READINESS_CHECK_VARIABLE,
} from '../../../lib/contracts/application.ts'
import { defined } from '../../../lib/defined.ts'
import { programOfVoters } from '../api/application.ts'
import type { ApplicationSpec, RaftClusterSpec } from '../api/crd-types.gen.ts'
import { canonicalJson, fingerprint } from '../api/canonical.ts'
import { clientSelectorLabels } from '../api/clients.ts'
import {
  APPLICATION_ANNOTATION,
  CLUSTER_LABEL,
  selectorLabels,
  VERSION_ANNOTATION,
} from '../api/labels.ts'
import { applicationServiceName } from '../api/names.ts'
import {
  type Builder,
  childMeta,
  PRE_STOP_RENDERER,
  type RenderContext,
  withoutDraining,
} from './render.ts'

type Json = Readonly<Record<string, unknown>>

type Container = Json & {
  readonly args: readonly string[]
  readonly env: readonly Json[]
  readonly ports: readonly Json[]
  readonly volumeMounts: readonly Json[]
  readonly startupProbe: Json
  readonly readinessProbe: Json
}

export type ProgramTemplate = {
  readonly metadata: { readonly labels: Json; readonly annotations: Json }
  readonly spec: {
    readonly containers: readonly [member: Container, ...others: Json[]]
    readonly volumes: readonly Json[]
    readonly topologySpreadConstraints?: readonly Json[]
  }
}

/** A deleted pod keeps serving this long, while the nodes take it out of the Services. */
export const PRE_STOP = { preStop: { sleep: { seconds: 2 } } }
/** A program's callers do not retry as a member's do, and busy nodes need several seconds. */
export const PROGRAM_PRE_STOP = { preStop: { sleep: { seconds: 10 } } }
/** The root file system is read-only, and most programs expect to write here. */
export const TMP_MOUNT = { name: 'raftbase-tmp', mountPath: '/tmp' }

export function withApplication(
  template: Json,
  clusterSpec: RaftClusterSpec,
  renderer: number,
): Json {
  const application = programOfVoters(clusterSpec)
  if (application === undefined) return template
  const { metadata, spec } = template as ProgramTemplate
  const [member, ...others] = spec.containers
  const hasTmp = member.volumeMounts.some(({ mountPath }) => /^\/tmp\/?$/.test(String(mountPath)))
  const volumeMounts = hasTmp ? member.volumeMounts : [...member.volumeMounts, TMP_MOUNT]
  return {
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, [VERSION_ANNOTATION]: clusterSpec.version },
    },
    spec: {
      ...spec,
      containers: [{ ...containerOf(member, application, renderer), volumeMounts }, ...others],
      volumes: hasTmp ? spec.volumes : [...spec.volumes, { name: TMP_MOUNT.name, emptyDir: {} }],
    },
  }
}

function containerOf(member: Container, application: ApplicationSpec, renderer: number): Json {
  const { command, args, ports = [] } = application
  const preStop = renderer >= PRE_STOP_RENDERER ? PROGRAM_PRE_STOP : PRE_STOP
  return defined({
    ...member,
    // The API server drops empty lists, which would look like drift.
    command: command?.length === 0 ? undefined : command,
    args: args?.length === 0 ? undefined : args,
    env: environmentOf(member, application),
    ports: [
      ...member.ports,
      ...ports.map(({ name, port }) => ({ name, containerPort: port, protocol: 'TCP' })),
    ],
    startupProbe: { ...member.startupProbe, periodSeconds: 1, failureThreshold: 1800 },
    readinessProbe: {
      ...member.readinessProbe,
      httpGet: { path: APPLICATION_READY_PATH, port: 'metrics' },
      periodSeconds: 1,
    },
    lifecycle: ports.length === 0 ? member['lifecycle'] : preStop,
  })
}

/** The flags come after POD_NAME, because they refer to it. */
function environmentOf(member: Container, { ports, readinessCheck }: ApplicationSpec): Json[] {
  const firstPort = ports?.[0]?.port.toString()
  const added = defined({
    PORT: firstPort,
    // The member's memory budget assumes this setting of the member image.
    MALLOC_ARENA_MAX: '1',
    [MEMBER_ARGS_VARIABLE]: JSON.stringify(member.args),
    [READINESS_CHECK_VARIABLE]:
      readinessCheck === undefined
        ? firstPort
        : `${readinessCheck.port}${readinessCheck.path ?? ''}`,
  })
  const given = new Set(member.env.map(({ name }) => name))
  const missing = Object.entries(added).filter(([name]) => !given.has(name))
  return [...member.env, ...missing.map(([name, value]) => ({ name, value }))]
}

/** The value is `FINGERPRINT JSON`, so that an edited one is recognized and ignored. */
export function applicationAnnotation({ application }: RaftClusterSpec): Record<string, string> {
  if (application === undefined) return {}
  const text = canonicalJson(application)
  return { [APPLICATION_ANNOTATION]: `${fingerprint(text)} ${text}` }
}

/** It is separate from the client Service, so that exposing the program never exposes the store. */
export const buildApplicationService: Builder = (context) => {
  const { metadata, spec } = context.cluster
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: childMeta(context, {
      name: applicationServiceName(metadata.name),
      component: 'application',
      labels: spec.services.application?.labels,
    }),
    spec: {
      type: 'ClusterIP',
      selector: { ...programSelector(context), ...withoutDraining(context) },
      ports: spec.application?.ports?.map(({ name, port }) => {
        // Old pods would not have a port that was renamed.
        return { name, port, protocol: 'TCP', targetPort: port }
      }),
    },
  }
}

function programSelector({ cluster, servedBy }: RenderContext): Readonly<Record<string, string>> {
  const { name } = cluster.metadata
  if (servedBy === undefined) return selectorLabels(name)
  if (servedBy === 'clients') return clientSelectorLabels(name)
  // Voters of every release have these labels, and the pods of Jobs and archivers lack the second.
  return { 'app.kubernetes.io/part-of': 'raftbase', [CLUSTER_LABEL]: name }
}
