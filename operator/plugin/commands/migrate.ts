// `migrate` moves a running etcd into a RaftCluster, or back. `raftbase migrate --move` does the work
// in a Job, so that a closed laptop cannot leave the source fenced, and a killed pod is replaced.

import { EXIT_CLEAN, EXIT_FAILED, EXIT_USAGE } from '../../../lib/process/exit-codes.ts'
import { PASSWORD_KEY, ROOT_USER } from '../../src/api/auth.ts'
import { conditionOf } from '../../src/api/conditions.ts'
import type { KubeObject } from '../../src/api/kube-object.ts'
import { MANAGED_BY_LABEL } from '../../src/api/labels.ts'
import { withoutManualLink } from '../../src/api/manual-links.ts'
import { memberUrl, PORTS } from '../../src/api/names.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { apiVersionOf, JOBS, PODS, RAFT_CLUSTERS, SECRETS } from '../../src/api/resource-types.ts'
import {
  clusterAccess,
  mounted,
  runnerOf,
  toolLabels,
  toolPodOf,
} from '../../src/resources/tool-pod.ts'
import { VERSION } from '../../src/version.ts'
import { clusterOf, findCluster, podsOf } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import type { KubeApi } from '../kube/api.ts'
import { WAIT_FLAGS, waitFor, waitMsOf } from '../wait.ts'

export const MIGRATE: Command = {
  name: 'migrate',
  argument: '[NAME]',
  summary: 'Move a running etcd into a new cluster, or back',
  description:
    'Runs a Job that copies the keys, leases, users and roles of an etcd while its clients work, makes that ' +
    'etcd refuse writes, and switches. Deleting the Job before the switch cancels the move, and the source then serves as before.',
  examples: [
    'demo --from http://etcd-headless:2379 --etcd-secret etcd',
    'demo --from https://etcd-headless.db:2379 --etcd-tls-secret etcd-client',
    'demo --to http://etcd-headless:2379 --etcd-secret etcd',
  ],
  flags: [
    { name: 'from', value: 'URLS', help: 'client URLs of the etcd that moves into the cluster' },
    { name: 'to', value: 'URLS', help: 'client URLs of the etcd to move back to' },
    {
      name: 'etcd-secret',
      value: 'NAME',
      help: "Secret with the password of etcd's root, in etcd-root-password or password",
    },
    {
      name: 'etcd-tls-secret',
      value: 'NAME',
      help: "Secret with etcd's ca.crt, and if needed tls.crt and tls.key, or cert.pem and key.pem",
    },
    { name: 'overwrite', help: "undo other clients' writes to the target of an unfinished move" },
    { name: 'image', value: 'IMAGE', help: "raftbase's member image (default: that of the pods)" },
    ...WAIT_FLAGS,
  ],
  permissions: 'create and get jobs; list pods; get pods/log; get the Secrets that the flags name',
  run,
}

type Part = ReturnType<typeof mounted>

const CONTAINER = 'migrate'
const JOB_KEPT_SECONDS = 24 * 3600
/** Even with --wait=false, the Job is created only once the cluster serves. */
const SERVING_MS_MAX = 600_000
const RESULT_LINES_MAX = 50
/** For each flag of this command, the flags of the Job and the keys that a Secret may have for them. */
const SECRET_KEYS = {
  'etcd-secret': { 'password-file': ['etcd-root-password', PASSWORD_KEY] },
  'etcd-tls-secret': {
    cacert: ['ca.crt'],
    cert: ['tls.crt', 'cert.pem'],
    key: ['tls.key', 'key.pem'],
  },
} as const
/** The snapshot that holds etcd's users needs a temporary file. */
const SCRATCH: Part = {
  args: [],
  volumes: [{ name: 'scratch', emptyDir: {} }],
  volumeMounts: [{ name: 'scratch', mountPath: '/scratch' }],
}

async function run(invocation: Invocation): Promise<number> {
  const { api, name, flags, output } = invocation
  const timeoutMs = waitMsOf(flags)
  if ((flags.text('from') === undefined) === (flags.text('to') === undefined))
    throw new Failure('usage', 'give --from URLS to move in, or --to URLS to move back')
  const [etcdSide, ownSide] = flags.text('to') === undefined ? ['from', 'to'] : ['to', 'from']
  // Anyone who can read the Job would see the password.
  if (flags.text(etcdSide)!.includes('@'))
    throw new Failure('usage', `--${etcdSide} must not contain a login: give --etcd-secret instead`)
  const etcd = await etcdAccess(invocation)
  const object = { ...(await findCluster(api, name)) }
  const ready = { type: RAFT_CLUSTERS, object, read: clusterOf, stepOf: whyNotServing }
  const cluster = await waitFor(invocation, { ...ready, timeoutMs: timeoutMs ?? SERVING_MS_MAX })
  const { metadata, spec } = cluster
  const pods = await podsOf(api, metadata.name)
  const image = flags.text('image') ?? (spec.application === undefined ? pods[0]?.image : undefined)
  if (image === undefined)
    throw new Failure('usage', `no pod of ${metadata.name} runs the member image: give --image`)
  const own = clusterAccess(metadata.name, {
    hasTls: spec.tls?.client !== undefined,
    hasLogin: spec.auth?.enabled === true,
  })
  const args = [
    `--${etcdSide}=${flags.text(etcdSide)}`,
    `--${ownSide}=${pods.map((pod) => memberUrl(cluster, pod.name, PORTS.client)).join(',')}`,
    ...argumentsFor(etcdSide, etcd),
    ...argumentsFor(ownSide, own),
    ...(flags.isSet('overwrite') ? ['--overwrite'] : []),
  ]
  const parts = [...etcd, ...own, SCRATCH]
  const job = await api.create<KubeObject>(JOBS, jobOf(cluster, { image, args, parts }))
  await output.lines([`job.batch/${job.metadata.name} created`])
  return timeoutMs === undefined ? EXIT_CLEAN : follow(invocation, job, timeoutMs)
}

function whyNotServing({ spec, status }: RaftCluster): string | undefined {
  const types = ['QuorumAvailable', ...(spec.auth?.enabled ? ['AuthReady' as const] : [])] as const
  for (const type of types) {
    const condition = conditionOf(status.conditions, type)
    if (condition === undefined) return 'waiting for the operator'
    if (condition.status !== 'True')
      return `${condition.reason}: ${withoutManualLink(condition.message)}`
  }
  return undefined
}

/** Reads the Secrets, because a pod whose Secret is missing would wait for it silently. */
async function etcdAccess({ api, flags }: Invocation): Promise<readonly Part[]> {
  const parts: Part[] = []
  for (const [flag, keysByFlag] of Object.entries(SECRET_KEYS)) {
    const name = flags.text(flag)
    if (name === undefined) continue
    const { data = {} } = await api.get<{ readonly data?: object }>(SECRETS, name)
    const directory = `/etc/raftbase/${flag}`
    const choices = Object.entries<readonly string[]>(keysByFlag)
    const args = choices.flatMap(([own, keys]) => {
      const key = keys.find((one) => one in data)
      return key === undefined ? [] : [`--${own}=${directory}/${key}`]
    })
    if (args.length === 0) {
      const keys = choices.flatMap(([, some]) => some).join(', ')
      throw new Failure('refused', `--${flag} names Secret ${name}, which has none of ${keys}`)
    }
    if (flag === 'etcd-secret') args.push(`--user=${ROOT_USER}`)
    parts.push(mounted(flag, name, directory, args))
  }
  return parts
}

function argumentsFor(side: string, parts: readonly Part[]): string[] {
  return parts.flatMap(({ args }) => args.map((arg) => arg.replace('--', `--${side}-`)))
}

function jobOf(
  cluster: RaftCluster,
  order: { readonly image: string; readonly args: string[]; readonly parts: readonly Part[] },
): object {
  const { image, args, parts } = order
  const { name } = cluster.metadata
  const memberRepository = image.replace(/(:[^/@]+)?(@.*)?$/, '')
  const runner = { ...runnerOf(cluster, { memberRepository, version: VERSION }), image }
  const added = runner.platform?.podMetadata
  const labels = { ...toolLabels('raftbase-migrate', name), [MANAGED_BY_LABEL]: 'kubectl-raftbase' }
  const container = {
    name: CONTAINER,
    args: ['migrate', '--move', ...args],
    env: [{ name: 'TMPDIR', value: '/scratch' }],
    resources: cluster.spec.resources,
  }
  // With these exit codes the command has cleaned up. A killed one needs a successor for that.
  const values = [EXIT_FAILED, EXIT_USAGE]
  const onExitCodes = { containerName: CONTAINER, operator: 'In', values }
  return {
    apiVersion: apiVersionOf(JOBS),
    kind: JOBS.kind,
    metadata: { generateName: `${name}-migrate-`, labels },
    spec: {
      ttlSecondsAfterFinished: JOB_KEPT_SECONDS,
      podFailurePolicy: { rules: [{ action: 'FailJob', onExitCodes }] },
      template: {
        // The chart's network policy lets pods with this label reach members.
        metadata: {
          ...added,
          labels: { ...added?.labels, ...labels, 'raftbase.io/client': 'true' },
        },
        spec: toolPodOf(runner, container, parts),
      },
    },
  }
}

async function follow(invocation: Invocation, job: KubeObject, timeoutMs: number): Promise<number> {
  const { api, output } = invocation
  const { name } = job.metadata
  const outcome = await waitFor(invocation, {
    type: JOBS,
    object: job,
    timeoutMs,
    read: outcomeOf,
    stepOf: async (seen) => (seen ? undefined : (await lastLines(api, name, 1)).join('')),
  })
  const lines = await lastLines(api, name, RESULT_LINES_MAX)
  const isResult = /^(switched:|raftbase\b|warning:|the fence is lifted)/
  const at = lines.findIndex((line) => isResult.test(line))
  const result = lines.slice(at)
  if (outcome === 'Failed') {
    const log = `See "kubectl logs job/${name} ${api.where}".`
    throw new Failure('refused', ['the move has failed', ...result, log].join('\n'))
  }
  await output.lines(result)
  return EXIT_CLEAN
}

function outcomeOf({ status }: KubeObject): string | undefined {
  type Status = { readonly conditions?: readonly { type: string; status: string }[] } | undefined
  return (status as Status)?.conditions?.find(
    (one) => one.status === 'True' && ['Complete', 'Failed'].includes(one.type),
  )?.type
}

function createdAt({ metadata }: KubeObject): number {
  return Date.parse(metadata.creationTimestamp ?? '')
}

/** Returns the end of the newest pod's log, or why there is none. */
async function lastLines(api: KubeApi, job: string, tailLines: number): Promise<string[]> {
  const pods = await orFailure(api.list(PODS, { labelSelector: `job-name=${job}` }))
  if (isFailure(pods)) return [pods.message]
  const [pod] = pods.toSorted((left, right) => createdAt(right) - createdAt(left))
  if (pod === undefined)
    return [`the Job has no pod: see "kubectl describe job ${job} ${api.where}"`]
  const path = `${api.pathOf(PODS, pod.metadata.name)}/log`
  const log = await orFailure(api.bytes(path, { query: { container: CONTAINER, tailLines } }))
  if (isFailure(log)) return [log.message]
  return (log.toString().trimEnd() || `waiting for pod ${pod.metadata.name}`).split('\n')
}
