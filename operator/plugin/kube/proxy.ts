// The way to the API server: `kubectl proxy` on a socket in a folder that only this user can enter. So kubeconfigs, contexts
// and logins mean exactly what they mean to kubectl, and no port is open that other users of the machine could use.

import { execFile, spawn } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { readRegularText, whyUnwritable } from '../../../lib/text-file.ts'
import { Failure, messageOf } from '../failure.ts'
import type { Flag, Flags } from '../flags.ts'

export interface Proxy {
  readonly socketPath: string
  /** Of `--namespace`, or else of the context. */
  readonly namespace: string
  /** What a command that is printed for the user needs to reach the same cluster and namespace. */
  readonly where: string
}

export const KUBECTL_FLAGS: readonly Flag[] = [
  { name: 'namespace', short: 'n', value: 'NAME', help: 'namespace of the RaftCluster' },
  { name: 'context', value: 'NAME', help: 'context of the kubeconfig' },
  { name: 'kubeconfig', value: 'FILE', help: 'instead of KUBECONFIG or ~/.kube/config' },
  { name: 'cluster', value: 'NAME', help: 'cluster of the kubeconfig' },
  { name: 'user', value: 'NAME', help: 'user of the kubeconfig' },
  { name: 'as', value: 'USER', help: 'user to impersonate' },
  { name: 'as-group', value: 'GROUP', help: 'group to impersonate; may be repeated' },
  { name: 'as-uid', value: 'UID', help: 'uid to impersonate' },
  { name: 'server', short: 's', value: 'URL', help: 'address of the API server' },
  { name: 'token', value: 'TOKEN', help: 'bearer token for the API server' },
  { name: 'certificate-authority', value: 'FILE', help: 'authority of the API server' },
  { name: 'client-certificate', value: 'FILE', help: 'certificate to show to the API server' },
  { name: 'client-key', value: 'FILE', help: 'its key' },
  { name: 'tls-server-name', value: 'NAME', help: "name in the API server's certificate" },
  { name: 'insecure-skip-tls-verify', help: "do not check the API server's certificate" },
  { name: 'request-timeout', value: 'TIME', help: 'for one request to the API server (60s)' },
]

const START_TIMEOUT_MS = 60_000
const SAID_LENGTH_MAX = 4000
/** The path of a socket has room for 104 bytes on macOS. */
const FOLDER_BYTES_MAX = 70
const POD_NAMESPACE_FILE = '/var/run/secrets/kubernetes.io/serviceaccount/namespace'
/** Lines of kubectl's log repeat what the answer to a request says. */
const LOG_LINE = /^[IWE]\d{4} .*\n?/gm

/**
 * Runs a program that must not outlive this process, however that ends: descriptor 3 closes then, and a shell that waits for
 * it ends the program and removes the folder. A line on it says that the program has ended by itself.
 */
const GUARDED = `
(trap '' INT HUP TERM QUIT; read -r _ <&3 || kill -9 $$; rm -f "$0/api"; rmdir "$0") >/dev/null 2>&1 &
exec "$@" 3<&-`

export async function startProxy(flags: Flags): Promise<Proxy> {
  // Given to kubectl, a timeout would also end logs that are followed.
  const passed = KUBECTL_FLAGS.filter(({ name }) => name !== 'request-timeout').flatMap(
    ({ name }) => flags.all(name).map((value) => `--${name}=${value}`),
  )
  const ofContext = await namespaceOfContext(passed)
  const namespace = flags.text('namespace') ?? ofContext
  const folder = await privateFolder()
  const socketPath = join(folder, 'api')
  const proxy = [
    'kubectl',
    'proxy',
    `--unix-socket=${socketPath}`,
    '--append-server-path',
    ...passed,
  ]
  await runGuarded(folder, proxy)
  const named = passed.filter((flag) => /^--(context|kubeconfig|cluster)=/.test(flag))
  return { socketPath, namespace, where: [`-n ${namespace}`, ...named].join(' ') }
}

async function namespaceOfContext(passed: readonly string[]): Promise<string> {
  const args = ['config', 'view', '--minify', '--output=jsonpath={..context.namespace}', ...passed]
  try {
    const { stdout } = await promisify(execFile)('kubectl', args, { timeout: START_TIMEOUT_MS })
    return stdout.trim() || 'default'
  } catch (error) {
    const { code, stderr = '' } = error as { readonly code?: unknown; readonly stderr?: string }
    if (code === 'ENOENT') throw new Failure('refused', 'kubectl is not in PATH: install it')
    // The error's own message has the command line in it, perhaps with a token.
    if (!stderr.includes('current-context must exist')) throw failureOfKubectl(stderr)
  }
  if (passed.some((flag) => flag.startsWith('--server='))) return 'default'
  if (process.env['KUBERNETES_SERVICE_HOST'] === undefined) {
    const cure = 'give --context or --kubeconfig, or run "kubectl config use-context NAME"'
    throw new Failure('refused', `no kubeconfig with a current context is found: ${cure}`)
  }
  const text = await readRegularText(POD_NAMESPACE_FILE, 256).catch((error: unknown) => {
    throw new Failure(
      'refused',
      `there is no kubeconfig, and ${POD_NAMESPACE_FILE} ${messageOf(error)}`,
    )
  })
  return process.env['POD_NAMESPACE'] || text.trim()
}

async function privateFolder(): Promise<string> {
  const parent = Buffer.byteLength(tmpdir()) <= FOLDER_BYTES_MAX ? tmpdir() : '/tmp'
  try {
    return await mkdtemp(join(parent, 'kubectl-raftbase-'))
  } catch (error) {
    const why = whyUnwritable((error as NodeJS.ErrnoException).code)
    throw new Failure('refused', `a folder in ${parent} ${why}; TMPDIR names another place`)
  }
}

/** Resolves once it listens. */
function runGuarded(folder: string, command: readonly string[]): Promise<void> {
  // A program that logs in may have to ask the user. What is piped in belongs to `shell`.
  const input = process.stdin.isTTY ? 'inherit' : 'ignore'
  const child = spawn('/bin/sh', ['-c', GUARDED, folder, ...command], {
    stdio: [input, 'pipe', 'pipe', 'pipe'],
  })
  const lifeline = child.stdio[3] as NodeJS.WritableStream
  // The shell is gone already, so there is nobody left to tell.
  lifeline.on('error', () => undefined)
  child.once('exit', () => lifeline.end('\n'))
  let said = ''
  let isListening = false
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    if (isListening) process.stderr.write(text.replace(LOG_LINE, ''))
    else said = (said + text).slice(-SAID_LENGTH_MAX)
  })
  return new Promise((resolve, reject) => {
    const late = new Failure('unreachable', '"kubectl proxy" has not started within a minute')
    setTimeout(() => reject(late), START_TIMEOUT_MS).unref()
    child.once('error', (error) => reject(failureOfKubectl(error.message)))
    child.once('close', () => reject(failureOfKubectl(said)))
    child.stdout!.on('data', () => {
      isListening = true
      resolve()
    })
  })
}

function failureOfKubectl(said: string): Failure {
  const text = said
    .replace(LOG_LINE, '')
    .trim()
    .replace(/^error: /i, '')
  return new Failure('refused', text || 'kubectl has ended without a word: try "kubectl version"')
}
