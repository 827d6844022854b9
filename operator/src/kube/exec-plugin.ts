// @kubernetes/client-node runs exec plugins and caches their credentials. This file adds what it
// omits: KUBERNETES_EXEC_INFO, a terminal for prompts, and errors that name the program.

import type { Cluster } from '@kubernetes/client-node'

export interface ExecOptions {
  readonly apiVersion?: string
  readonly command: string
  readonly args?: readonly string[] | null
  readonly env?: readonly { readonly name: string; readonly value: string }[] | null
  readonly provideClusterInfo?: boolean
  readonly interactiveMode?: string
  readonly installHint?: string
  /** The kubectl plugin sets this to say which of the program's streams get the terminal. */
  readonly terminal?: { readonly stdin: boolean; readonly stderr: boolean }
}

export function withExecInfo(exec: ExecOptions, cluster: Cluster & { execConfig?: unknown }) {
  const { apiVersion = 'client.authentication.k8s.io/v1', terminal } = exec
  const about = {
    server: cluster.server,
    'certificate-authority-data': cluster.caData || undefined,
    'insecure-skip-tls-verify': cluster.skipTLSVerify || undefined,
    'tls-server-name': cluster.tlsServerName || undefined,
    'proxy-url': cluster.proxyUrl || undefined,
    config: cluster.execConfig,
  }
  const interactive = terminal?.stdin === true && exec.interactiveMode !== 'Never'
  const spec = { interactive, cluster: exec.provideClusterInfo ? about : undefined }
  const value = JSON.stringify({ kind: 'ExecCredential', apiVersion, spec })
  const env = [...(exec.env ?? []), { name: 'KUBERNETES_EXEC_INFO', value }]
  if (terminal === undefined) return { ...exec, env }
  // The library connects the program to pipes, where the user could not see or answer a prompt.
  const streams = `</dev/${interactive ? 'tty' : 'null'} ${terminal.stderr ? '2>/dev/tty' : ''}`
  const args = ['-c', `exec "$@" ${streams}`, 'sh', exec.command, ...(exec.args ?? [])]
  return { command: '/bin/sh', args, env }
}

/** Explains a failed login. The program's standard output is never quoted: it may hold a token. */
export function whyNoLogin(exec: ExecOptions, error: NodeJS.ErrnoException): string {
  const program = `${exec.command}, the credential plugin,`
  const { code } = error
  if (code === 'ENOENT') return `${program} is not found: install it, or correct exec.command`
  if (code === 'EACCES') return `${program} may not be run by this user: chmod +x it`
  // The client parses the output, and reads its status without asking whether there is one.
  if (code === undefined && (error instanceof SyntaxError || error instanceof TypeError)) {
    return `${program} has to print an ExecCredential as JSON and nothing else: check exec.args`
  }
  const silent = exec.terminal?.stderr ? 'failed' : 'failed without any output: run it by hand'
  return `${error.message.trim() || `${program} ${silent}`}\n${exec.installHint ?? ''}`.trim()
}
