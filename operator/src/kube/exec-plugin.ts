// What kubectl does for the programs that a kubeconfig names to log in, and the Kubernetes client does not: it finds them beside
// the kubeconfig, tells them what they are asked for, and says why one gave nothing.

import { isAbsolute, join } from 'node:path'

export interface ExecOptions {
  readonly apiVersion?: string
  readonly command: string
  readonly env?: readonly { readonly name: string; readonly value: string }[] | null
  readonly provideClusterInfo?: boolean
}

interface Asked {
  /** Of the kubeconfig. */
  readonly folder: string
  /** The authorities of the cluster, as PEM. */
  readonly ca: string | undefined
  readonly cluster: {
    readonly server: string
    readonly skipTLSVerify?: boolean
    readonly tlsServerName?: string
  }
}

const INFO = 'KUBERNETES_EXEC_INFO'
const API_VERSION = 'client.authentication.k8s.io/v1'

/** A command with a slash in it is a path, and begins at the kubeconfig; another one is looked for in PATH. */
export function withExecInfo<Options extends ExecOptions>(exec: Options, asked: Asked): Options {
  const { apiVersion = API_VERSION, command, env, provideClusterInfo } = exec
  const isBeside = typeof command === 'string' && command.includes('/') && !isAbsolute(command)
  const cluster = provideClusterInfo === true ? { cluster: clusterInfo(asked) } : {}
  // Nobody is there to answer a question.
  const spec = { interactive: false, ...cluster }
  const info = JSON.stringify({ kind: 'ExecCredential', apiVersion, spec })
  return {
    ...exec,
    command: isBeside ? join(asked.folder, command) : command,
    env: [...(env ?? []), { name: INFO, value: info }],
  }
}

/** Undefined where the error says it already, as the program's own words do. Never what it printed: that may be a token. */
export function whyNoLogin(command: string, error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined
  const program = `${command}, the program to log in,`
  const { code } = error as NodeJS.ErrnoException
  if (code === 'ENOENT') return `${program} is not found: install it, or correct exec.command`
  if (code === 'EACCES') return `${program} may not be run by this user: chmod +x it`
  // The client parses the output, and reads its status without asking whether there is one.
  if (code === undefined && (error instanceof SyntaxError || error instanceof TypeError)) {
    return `${program} has to print an ExecCredential as JSON and nothing else: check exec.args`
  }
  return error.message.trim() === ''
    ? `${program} failed without a word: run it by hand`
    : undefined
}

function clusterInfo({ ca, cluster: { server, skipTLSVerify, tlsServerName } }: Asked) {
  const data = ca === undefined ? undefined : Buffer.from(ca).toString('base64')
  return {
    server,
    ...(data === undefined ? {} : { 'certificate-authority-data': data }),
    ...(skipTLSVerify === true ? { 'insecure-skip-tls-verify': true } : {}),
    ...(tlsServerName === undefined ? {} : { 'tls-server-name': tlsServerName }),
  }
}
