// Renders what backup Jobs and the archiver share: a locked-down pod without a token that runs the
// member image, and reaches the members with the operator's certificate and password.

import { defined } from '../../../lib/defined.ts'
import { authRecordName, OPERATOR_USER, PASSWORD_KEY } from '../api/auth.ts'
import type { BackupRunner } from '../api/backup.ts'
import { leafName } from '../api/certificates.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { type LocationAccess, SECRET_MODE } from './backup-location.ts'
import { containerSecurityOf, jobPlatformOf, podSecurityOf, withAdditions } from './platform.ts'
import { imageName, pullPolicyOf } from './pod-template.ts'

type Json = Readonly<Record<string, unknown>>

const TLS_DIRECTORY = '/etc/raftbase/cluster-tls'
const AUTH_DIRECTORY = '/etc/raftbase/cluster-auth'

/**
 * Uses the running version, not the one that the spec requests. Images of 0.1 have no backup
 * command, so the operator's version replaces them.
 */
export function runnerOf(
  cluster: RaftCluster,
  options: { readonly memberRepository: string; readonly version: string },
): BackupRunner {
  const { spec, status } = cluster
  const platform = jobPlatformOf(cluster, status.assignedIds)
  // During a rolling upgrade the status lists every version that runs.
  const running = status.version?.split(', ').at(-1) ?? spec.version
  const version = /^0\.[01]\./.test(running) ? options.version : running
  const image = imageName(cluster, { ...options, version })
  return defined({
    image,
    pullPolicy: pullPolicyOf(cluster, { image, renderer: status.rendererRevision }),
    pullSecrets: spec.image.pullSecrets,
    nodeSelector: spec.scheduling.nodeSelector,
    // A time too large for JSON to hold exactly means forever, and so does an absent one.
    tolerations: spec.scheduling.tolerations?.map(({ tolerationSeconds, ...rest }) =>
      tolerationSeconds !== undefined && Number.isSafeInteger(tolerationSeconds)
        ? { ...rest, tolerationSeconds }
        : rest,
    ),
    platform: Object.keys(platform).length === 0 ? undefined : platform,
  })
}

export function toolLabels(tool: string, cluster: string): Readonly<Record<string, string>> {
  return {
    'app.kubernetes.io/name': tool,
    'app.kubernetes.io/instance': cluster,
    'app.kubernetes.io/part-of': 'raftbase',
    'app.kubernetes.io/managed-by': 'raftbase-operator',
  }
}

export function clusterAccess(
  cluster: string,
  { hasTls, hasLogin }: { readonly hasTls: boolean; readonly hasLogin: boolean },
): readonly LocationAccess[] {
  const tls = mounted('cluster-tls', leafName(cluster, 'operator'), TLS_DIRECTORY, [
    `--cacert=${TLS_DIRECTORY}/ca.crt`,
    `--cert=${TLS_DIRECTORY}/tls.crt`,
    `--key=${TLS_DIRECTORY}/tls.key`,
  ])
  const auth = mounted('cluster-auth', authRecordName(cluster), AUTH_DIRECTORY, [
    `--user=${OPERATOR_USER}`,
    `--password-file=${AUTH_DIRECTORY}/${PASSWORD_KEY}`,
  ])
  return [...(hasTls ? [tls] : []), ...(hasLogin ? [auth] : [])]
}

export function mounted(
  name: string,
  secretName: string,
  mountPath: string,
  args: readonly string[],
): LocationAccess {
  return {
    args,
    volumes: [{ name, secret: { secretName, optional: true, defaultMode: SECRET_MODE } }],
    volumeMounts: [{ name, mountPath, readOnly: true }],
  }
}

export function toolPodOf(
  runner: BackupRunner,
  { name, ...container }: Json,
  parts: readonly LocationAccess[],
): Json {
  const { platform = {} } = runner
  return withAdditions(platform.pod, {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurityOf(platform),
    ...defined({
      serviceAccountName: platform.serviceAccountName,
      imagePullSecrets: runner.pullSecrets,
      nodeSelector: runner.nodeSelector,
      tolerations: runner.tolerations,
    }),
    containers: [
      {
        name,
        image: runner.image,
        ...defined({ imagePullPolicy: runner.pullPolicy }),
        ...container,
        terminationMessagePath: '/dev/termination-log',
        terminationMessagePolicy: 'FallbackToLogsOnError',
        securityContext: containerSecurityOf(platform.pod?.containerSecurityContext),
        volumeMounts: parts.flatMap(({ volumeMounts }) => volumeMounts),
      },
    ],
    volumes: parts.flatMap(({ volumes }) => volumes),
  })
}
