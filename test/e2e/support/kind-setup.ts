// Runs once before the Kubernetes scenarios and once after. It builds both images from their
// Dockerfiles, loads them into a cluster, and installs the chart with Helm. Both Vitest projects
// request this setup. The first performs it, and tears it down at the end of the run.
//
//   E2E_CLUSTER=current     uses the kubeconfig's cluster instead of a temporary kind cluster
//   E2E_LOAD_IMAGE=COMMAND  loads the given images onto the nodes of the current cluster;
//                           without it, the nodes must have them or be able to pull them
//   E2E_KIND_IMAGE=IMAGE    replaces kind's default node image
//   E2E_KUBERNETES=1.30     fails unless the API server and every kubelet have this minor version
//   E2E_STORAGE_CLASS=NAME  names a class of the current cluster that is not its default and
//                           cannot expand volumes
//   E2E_KEEP=1              keeps the cluster and the release for inspection

import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCommand } from '../../support/command.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { BAD_CHAT_DOCKERFILE, BAD_CHAT_IMAGE, CHAT_IMAGE } from './chat-deploys.ts'
import { printOperator } from './diagnostics.ts'
import { JOB_QUEUE_DOCKERFILES, JOB_QUEUE_IMAGES } from './job-queue-images.ts'
import { apply, kubectl } from './kubectl.ts'
import { fence, SUBNETS } from './nodes.ts'
import { applyCrd, installOperator, uninstallOperator } from './operator-release.ts'
import { PREVIOUS, withPreviousSources } from './previous-release.ts'
import { namespaceOf, RUN, type Scenario, SCENARIOS } from './run.ts'
import { ensureVolumeSpace } from './volume-space.ts'

const ROOT = join(import.meta.dirname, '..', '..', '..')
const KIND_CONFIG = JSON.stringify({
  kind: 'Cluster',
  apiVersion: 'kind.x-k8s.io/v1alpha4',
  nodes: [{ role: 'control-plane' }, { role: 'worker' }, { role: 'worker' }, { role: 'worker' }],
  networking: SUBNETS,
  // The default is a minute, but scenarios wait for changed Secrets and ConfigMaps to arrive.
  kubeadmConfigPatches: [JSON.stringify({ kind: 'KubeletConfiguration', syncFrequency: '10s' })],
})

type Undo = () => Promise<void>

/** This state is global to the process, because each project loads the module again. */
const shared = globalThis as { raftbaseKindSetup?: Promise<Undo> }

export async function setup(): Promise<Undo | void> {
  if (shared.raftbaseKindSetup !== undefined) {
    await shared.raftbaseKindSetup
    return
  }
  shared.raftbaseKindSetup = setUp()
  return await shared.raftbaseKindSetup
}

async function setUp(): Promise<Undo> {
  const current = RUN.cluster === 'current'
  await requireTools(
    current ? ['docker', 'kubectl', 'helm'] : ['docker', 'kubectl', 'helm', 'kind'],
  )
  process.env['E2E_RUN_ID'] = randomBytes(3).toString('hex')
  const undo: Undo[] = []
  const teardown: Undo = async () => {
    if (process.env['E2E_KEEP'] === '1') {
      say(`E2E_KEEP=1: kept; export KUBECONFIG=${process.env['KUBECONFIG'] ?? ''}`)
      return
    }
    const failures: unknown[] = []
    for (const step of undo.toReversed()) await step().catch((error) => failures.push(error))
    if (failures.length > 0) throw new AggregateError(failures, failures.map(String).join('\n'))
  }
  try {
    await prepare(current, undo)
    return teardown
  } catch (error) {
    await printOperator()
    await teardown()
    throw error
  }
}

async function prepare(current: boolean, undo: Undo[]): Promise<void> {
  const built = buildImages()
  const created = current ? undefined : createKindCluster(undo)
  // Wait for both before reporting a failure, because a half-created cluster could not be removed.
  await Promise.allSettled([built, created])
  await built
  const { memberImage, nextMemberImage, brokenMemberImage } = RUN
  const { operatorImage, nextOperatorImage, olderOperatorImage } = RUN
  const members = [memberImage, nextMemberImage, brokenMemberImage]
  const operators = [operatorImage, nextOperatorImage]
  if (runsAtNight('operator-reinstalled')) operators.push(olderOperatorImage)
  const applications = needsJobQueue() ? Object.values(JOB_QUEUE_IMAGES) : []
  const chat = needsChat() ? [CHAT_IMAGE, BAD_CHAT_IMAGE] : []
  const previous = runsAtNight('released') ? Object.values(PREVIOUS.images) : []
  const images = [...members, ...operators, ...applications, ...chat, ...previous]
  await loadImages(images, await created)
  if (!current) await ensureVolumeSpace({ needsDisk: IS_NIGHTLY || runsAtNight('node-lost') })
  await requireVersion(process.env['E2E_KUBERNETES'] ?? '')
  const namespaces = [RUN.operatorNamespace, ...SCENARIOS.map(namespaceOf)]
  if (current) undo.push(() => removeNamespaces(namespaces))
  for (const name of namespaces) await createNamespace(name)
  if (!current) await createOtherClass()
  if (current) {
    await applyCrd()
    undo.push(uninstallOperator, () => removeClusters(namespaces))
  }
  await timed('chart installed', installOperator)
}

async function buildImages(): Promise<void> {
  await timed('images built', async () => {
    await run('make', ['--no-print-directory', 'images'], 540_000)
    await run('docker', ['tag', RUN.memberImage, RUN.nextMemberImage], 20_000)
    await run('docker', ['tag', RUN.operatorImage, RUN.nextOperatorImage], 20_000)
    // The operator rejects a member's flags and exits, so it serves as a broken member.
    await run('docker', ['tag', RUN.operatorImage, RUN.brokenMemberImage], 20_000)
    if (runsAtNight('operator-reinstalled')) await buildOlderOperator()
    if (runsAtNight('released')) await withPreviousSources(buildPreviousImages)
    if (needsJobQueue()) await buildJobQueue()
    if (needsChat()) await buildChat()
  })
}

async function buildChat(): Promise<void> {
  await run('make', ['example-image', 'EXAMPLE=chat'], 540_000)
  await run('docker', ['build', '--tag', BAD_CHAT_IMAGE, '-'], 60_000, BAD_CHAT_DOCKERFILE)
}

function needsChat(): boolean {
  return runsAtNight('chat') || runsAtNight('chat-deployment')
}

function runsAtNight(scenario: Scenario): boolean {
  const picked = (process.env['E2E_SCENARIOS'] ?? '').trim()
  if (picked === '') return IS_NIGHTLY
  return picked.split(/\s+/).some((prefix) => `${scenario}.nightly.test.ts`.startsWith(prefix))
}

function needsJobQueue(): boolean {
  const picked = (process.env['E2E_SCENARIOS'] ?? '').trim().split(/\s+/)
  const files = [
    'application.test.ts',
    'sidecar.nightly.test.ts',
    'rebuild.nightly.test.ts',
    'users.nightly.test.ts',
    'client-scaling.nightly.test.ts',
    'client-rollout.nightly.test.ts',
    'client-status.nightly.test.ts',
    'released.nightly.test.ts',
  ]
  return picked.some((prefix) => files.some((file) => file.startsWith(prefix)))
}

/** The release's job queue has the same tag as this version's, so it is built first and renamed. */
async function buildPreviousImages(sources: string): Promise<void> {
  await run('make', ['--directory', sources, 'images', 'example-image'], 900_000)
  await run('docker', ['tag', JOB_QUEUE_IMAGES.first, PREVIOUS.images.jobQueue], 20_000)
}

async function buildJobQueue(): Promise<void> {
  await run('make', ['--no-print-directory', 'example-image'], 540_000)
  for (const [image, dockerfile] of Object.entries(JOB_QUEUE_DOCKERFILES)) {
    await run('docker', ['build', '--tag', image, '-'], 60_000, dockerfile)
  }
}

/** Builds an operator that differs from the current one only in its newest renderer revision. */
async function buildOlderOperator(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-older-operator-'))
  try {
    const inside = '/app/operator/src/main.cjs'
    const file = join(directory, 'main.cjs')
    const container = (await run('docker', ['create', RUN.operatorImage], 20_000)).trim()
    await run('docker', ['cp', `${container}:${inside}`, file], 20_000)
    await run('docker', ['rm', container], 20_000)
    const text = readFileSync(file, 'utf8')
    const older = text.replace(
      /^((?:const|var) RENDERER_REVISION = )\d+\b/m,
      (_, rest: string) => `${rest}1`,
    )
    if (older === text) throw new Error('main.cjs names no newer RENDERER_REVISION')
    writeFileSync(file, older)
    const dockerfile = `FROM ${RUN.operatorImage}\nCOPY main.cjs ${inside}\n`
    writeFileSync(join(directory, 'Dockerfile'), dockerfile)
    await run('docker', ['build', '--tag', RUN.olderOperatorImage, directory], 60_000)
  } finally {
    rmSync(directory, { recursive: true })
  }
}

async function createKindCluster(undo: Undo[]): Promise<string> {
  const name = `raftbase-e2e-${RUN.id}`
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-e2e-'))
  process.env['KUBECONFIG'] = join(directory, 'kubeconfig')
  undo.push(async () => {
    await run('kind', ['delete', 'cluster', '--name', name], 120_000)
    rmSync(directory, { recursive: true })
  })
  const image = process.env['E2E_KIND_IMAGE']
  await timed('kind cluster created', async () => {
    await run(
      'kind',
      ['create', 'cluster', '--name', name, '--config', '-', '--wait', '180s'].concat(
        image === undefined || image === '' ? [] : ['--image', image],
      ),
      300_000,
      KIND_CONFIG,
    )
    // The workers may come later than the control plane.
    await kubectl(['wait', 'nodes', '--all', '--for=condition=Ready', '--timeout=120s'], {
      timeoutMs: 130_000,
    })
    // Without a request, kube-proxy starves on a busy machine and routes to pods that are gone.
    const proxy = ['daemonset/kube-proxy', '--namespace=kube-system']
    await kubectl(['set', 'resources', ...proxy, '--requests=cpu=100m'])
    await kubectl(['rollout', 'status', ...proxy, '--timeout=180s'], { timeoutMs: 190_000 })
    const nodes = await run('kind', ['get', 'nodes', '--name', name], 20_000)
    await Promise.all(nodes.trim().split('\n').map(fence))
  })
  return name
}

async function loadImages(images: readonly string[], kindCluster: string | undefined) {
  const load = process.env['E2E_LOAD_IMAGE']
  await timed('images loaded', async () => {
    if (kindCluster !== undefined) await loadIntoKind(images, kindCluster)
    else if (load !== undefined && load !== '')
      await run('sh', ['-c', `${load} ${images.join(' ')}`], 540_000)
    else say(`E2E_LOAD_IMAGE is not set: the nodes are expected to have ${images.join(' and ')}`)
  })
}

/** Only the writer pod tolerates the control plane, so that node needs no image but the member's. */
async function loadIntoKind(images: readonly string[], cluster: string): Promise<void> {
  const controlPlane = `${cluster}-control-plane`
  const nodes = (await run('kind', ['get', 'nodes', '--name', cluster], 20_000)).trim().split('\n')
  const workers = nodes.filter((node) => node !== controlPlane)
  const load = ['load', 'docker-image', '--name', cluster, '--nodes']
  await Promise.all([
    run('kind', [...load, workers.join(), ...images], 540_000),
    run('kind', [...load, controlPlane, RUN.memberImage], 540_000),
  ])
}

/**
 * Every namespace enforces the restricted Pod Security level, so a pod that violates it does not
 * start.
 */
async function createNamespace(name: string): Promise<void> {
  await kubectl(['create', 'namespace', name])
  await kubectl(['label', 'namespace', name, 'pod-security.kubernetes.io/enforce=restricted'])
}

/** Creates a second storage class with the provisioner of kind's own. */
async function createOtherClass(): Promise<void> {
  await apply('default', {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: RUN.otherClass },
    provisioner: 'rancher.io/local-path',
    volumeBindingMode: 'WaitForFirstConsumer',
  })
}

/**
 * Deletes the RaftClusters of failed scenarios. Without an operator, their finalizers would block
 * their namespaces.
 */
async function removeClusters(namespaces: readonly string[]): Promise<void> {
  for (const name of namespaces) {
    await kubectl(['delete', 'raftclusters', '--all', '--namespace', name, '--timeout=60s'], {
      timeoutMs: 70_000,
    })
  }
}

async function removeNamespaces(names: readonly string[]): Promise<void> {
  await kubectl(['delete', 'namespaces', ...names, '--ignore-not-found', '--timeout=120s'], {
    timeoutMs: 130_000,
  })
}

async function requireTools(tools: readonly string[]): Promise<void> {
  const missing: string[] = []
  for (const tool of tools) {
    // Without --client, kubectl waits for the cluster of the user's kubeconfig, which may be gone.
    const argv = tool === 'kubectl' ? ['version', '--client'] : ['version']
    const result = await runCommand(tool, argv, { timeoutMs: 20_000 }).catch(() => undefined)
    if (result?.code !== 0) missing.push(tool)
  }
  if (missing.length === 0) return
  throw new Error(
    [
      '',
      `THE KUBERNETES SCENARIOS CANNOT RUN: no ${missing.join(', no ')} that works.`,
      '  need:   docker (for the images), kubectl, helm, and kind unless E2E_CLUSTER=current',
      '  fix:    install what is missing, start the container engine, put all of them on PATH',
      '',
    ].join('\n'),
  )
}

async function requireVersion(minor: string): Promise<void> {
  if (minor === '') return
  const server = JSON.parse(await kubectl(['get', '--raw', '/version'])) as { gitVersion: string }
  const path = '{.items[*].status.nodeInfo.kubeletVersion}'
  const kubelets = await kubectl(['get', 'nodes', `--output=jsonpath=${path}`])
  const versions = [server.gitVersion, ...kubelets.split(' ')]
  const found = `the API server and the kubelets are ${versions.join(', ')}`
  if (!versions.every((version) => version.startsWith(`v${minor}.`)))
    throw new Error(`E2E_KUBERNETES is ${minor}, but ${found}`)
  say(found)
}

/** Runs a command that must succeed, and returns its output. */
async function run(
  command: string,
  args: readonly string[],
  timeoutMs: number,
  input?: string,
): Promise<string> {
  const { code, stdout, stderr } = await runCommand(command, args, {
    timeoutMs,
    cwd: ROOT,
    ...(input === undefined ? {} : { input }),
  })
  if (code !== 0)
    throw new Error(`${command} ${args.join(' ')} ended with ${code}\n${stdout}\n${stderr}`)
  return stdout
}

async function timed(what: string, act: () => Promise<void>): Promise<void> {
  const startedMs = performance.now()
  await act()
  say(`${what} (${((performance.now() - startedMs) / 1000).toFixed(1)} s)`)
}

function say(text: string): void {
  process.stdout.write(`e2e: ${text}\n`)
}
