// Chooses the cluster and the user from kubeconfigs or from a pod's ServiceAccount, as
// @kubernetes/client-node loads them. Its `loadFromDefault` is never called, because it falls back
// to localhost:8080 and refuses lists of files that kubectl accepts.

import { existsSync } from 'node:fs'
import { delimiter, dirname, resolve } from 'node:path'
import { type Cluster, KubeConfig, type User } from '@kubernetes/client-node'
import { parseAllDocuments } from 'yaml'
import { readTextFile, UnreadableFile } from '../../../lib/config/text-file.ts'
import { KubeError } from './errors.ts'
import type { ExecOptions } from './exec-plugin.ts'

/** The library's cluster and user, with the fields of a kubeconfig that it drops. */
export interface Target {
  /** Errors name this kubeconfig. A ServiceAccount has none. */
  readonly path?: string
  readonly cluster: Cluster & { readonly execConfig?: unknown }
  readonly user: Omit<User, 'exec'> & {
    readonly exec?: ExecOptions | undefined
    readonly tokenFile?: string | undefined
    readonly impersonation?: Readonly<Record<string, string | string[]>>
  }
  readonly namespace: string | undefined
}

interface Entry {
  readonly name: string
  readonly context?: Partial<Record<'cluster' | 'user' | 'namespace', string>>
  readonly cluster?: {
    readonly server?: string
    readonly 'insecure-skip-tls-verify'?: boolean | string
    readonly extensions?: readonly { readonly name: string; readonly extension: unknown }[]
  }
  readonly user?: {
    readonly exec?: ExecOptions
    readonly tokenFile?: string
    readonly 'as-uid'?: string
    readonly 'as-groups'?: string[]
    readonly 'as-user-extra'?: Record<string, string[]>
  }
}

type Content = Partial<Record<'clusters' | 'contexts' | 'users', readonly Entry[]>> & {
  readonly 'current-context'?: string
}

type Choice = Record<'context' | 'cluster' | 'user', string | undefined>

const KUBECONFIG_BYTES_MAX = 16 * 1024 * 1024
const EXEC_EXTENSION = 'client.authentication.k8s.io/exec'
const NO_CLUSTER = { name: 'none', server: '', skipTLSVerify: false }

/** `root` is put before the path at which Kubernetes mounts the ServiceAccount. */
export function loadServiceAccount(root = ''): Target {
  if (!process.env['KUBERNETES_SERVICE_HOST']) {
    throw new KubeError(
      'malformed',
      'no kubeconfig is given, and the process is not running in a pod',
      {
        details: { instead: 'name a kubeconfig with -kubeconfig FILE or KUBECONFIG' },
      },
    )
  }
  const config = new KubeConfig()
  config.loadFromCluster(root)
  const cluster = config.getCurrentCluster()!
  // The library has no default port, and chooses plain HTTP for the ports 80, 8001 and 8080.
  const server = cluster.server.replace(/^http:/, 'https:').replace(/:undefined$/, '')
  const namespace = config.contexts[0]?.namespace?.trim()
  return { cluster: { ...cluster, server }, user: config.getCurrentUser()!, namespace }
}

/**
 * The first file that defines a name wins, as in kubectl. A caller that passes kubectl's flags as
 * `choice` needs no current context, and gets an empty `server` if no cluster is chosen.
 */
export function loadKubeconfig(paths: readonly string[], choice?: Choice): Target {
  const path = paths.join(delimiter)
  const files = paths.map(loadFile)
  const context = choice?.context ?? files.find(({ current }) => current)?.current
  const refusal = (reason: string) =>
    new KubeError('malformed', 'kubeconfig has no usable current context', {
      details: { path, context, reason },
    })
  const find = <T extends { name: string }>(kind: string, entries: T[], name?: string) => {
    const found = entries.find((entry) => entry.name === name)
    if (found !== undefined || !name) return found
    throw refusal(`has no ${kind} ${name}: it has ${namesOf(entries)}`)
  }
  const contexts = files.flatMap((file) => file.contexts)
  const clusters = files.flatMap((file) => file.clusters)
  const users = files.flatMap((file) => file.users)
  if (context === undefined && choice === undefined) {
    const remedy = `choose one with "kubectl config use-context NAME" (${namesOf(contexts)})`
    throw refusal(`has no current context: ${remedy}`)
  }
  const names = find('context', contexts, context)?.context
  return {
    path,
    cluster: find('cluster', clusters, choice?.cluster ?? names?.cluster) ?? NO_CLUSTER,
    // Without a user, the library would ignore the cluster's CA.
    user: find('user', users, choice?.user ?? names?.user) ?? { name: 'none' },
    namespace: names?.namespace || undefined,
  }
}

function namesOf(entries: readonly { readonly name: string }[]): string {
  return entries.map(({ name }) => name).join(', ') || 'none'
}

function loadFile(path: string) {
  try {
    const content = parse(readTextFile(path, KUBECONFIG_BYTES_MAX))
    const users = (content.users ?? []).filter(({ name }) => name)
    // The library refuses the whole file for one cluster without a server. It reads "/" as "".
    const clusters = (content.clusters ?? [])
      .filter(({ name }) => name)
      .map(({ name, cluster }) => ({
        name,
        cluster: { ...cluster, server: cluster?.server || '/' },
      }))
    const config = new KubeConfig()
    config.loadFromString(JSON.stringify({ clusters, users }))
    config.makePathsAbsolute(dirname(path))
    return {
      current: content['current-context'],
      contexts: content.contexts ?? [],
      clusters: config.clusters.map((one, at) => completeCluster(one, clusters[at]!)),
      users: config.users.map((one, at) => completeUser(one, users[at]!, dirname(path))),
    }
  } catch (error) {
    const reason =
      path.includes(delimiter) && !existsSync(path)
        ? 'names several files: merge them with "kubectl config view --flatten --raw > FILE"'
        : (error as Error).message
    throw new KubeError('malformed', 'kubeconfig cannot be read', { details: { path, reason } })
  }
}

function completeCluster(loaded: Cluster, { cluster }: Entry): Target['cluster'] {
  // kubectl reads YAML 1.1, which has more words for true.
  const skipTLSVerify = /^(y|yes|on)$/i.test(String(cluster?.['insecure-skip-tls-verify']))
  const execConfig = cluster?.extensions?.find(({ name }) => name === EXEC_EXTENSION)?.extension
  return { ...loaded, skipTLSVerify: loaded.skipTLSVerify || skipTLSVerify, execConfig }
}

function completeUser(loaded: User, { user }: Entry, folder: string): Target['user'] {
  const { exec, tokenFile, 'as-uid': uid, 'as-groups': groups, 'as-user-extra': extra } = user ?? {}
  const impersonation: Record<string, string | string[]> = {}
  if (uid) impersonation['impersonate-uid'] = uid
  if (groups) impersonation['impersonate-group'] = groups
  for (const [key, values] of Object.entries(extra ?? {})) {
    impersonation[`impersonate-extra-${encodeURIComponent(key)}`] = values
  }
  return {
    ...loaded,
    // A command with a slash is relative to the kubeconfig. Any other is looked up in PATH.
    exec: exec?.command?.includes('/') ? { ...exec, command: resolve(folder, exec.command) } : exec,
    tokenFile: tokenFile && resolve(folder, tokenFile),
    impersonation,
  }
}

/** Accepts what kubectl accepts: an empty file, merge keys, repeated keys and further documents. */
function parse(text: string): Content {
  const [document] = parseAllDocuments(text, { merge: true, uniqueKeys: false, logLevel: 'error' })
  const [error] = document?.errors ?? []
  if (error) throw new UnreadableFile(whyNotYaml(text, (error.linePos?.[0].line ?? 1) - 1))
  const content: unknown = document?.toJS() ?? {}
  if (typeof content !== 'object' || content === null || Array.isArray(content)) {
    throw new UnreadableFile('is not a kubeconfig, which begins with "apiVersion: v1"')
  }
  checkLists(content)
  return content
}

/** A dash too few or too many is still YAML. */
function checkLists(content: Content): void {
  for (const field of ['clusters', 'contexts', 'users'] as const) {
    const entries: unknown = content[field] ?? []
    if (!Array.isArray(entries)) {
      throw new UnreadableFile(`has no list under ${field}: begin each entry with "- "`)
    }
    if (entries.includes(null)) {
      throw new UnreadableFile(`has an empty entry under ${field}: remove its "-"`)
    }
  }
}

/** The parser's own message quotes the text, which holds passwords and tokens. */
function whyNotYaml(text: string, line: number): string {
  const lines = text.split(/\r\n|\r|\n/)
  // Both come with text that is copied from a page or a chat, and YAML complains of them lines later.
  const before = lines.slice(0, line + 1)
  const fence = before.findIndex((one) => one.trimStart().startsWith('```'))
  if (fence >= 0)
    return `cannot be understood: line ${fence + 1} has \`\`\`, which is not YAML: remove it`
  const space = before.findIndex((one) => one.includes('\u00A0'))
  if (space >= 0) {
    return `cannot be understood: line ${space + 1} has a non-breaking space: type an ordinary one there`
  }
  const isTab = /^ *\t/.test(lines[line] ?? '')
  const remedy = isTab
    ? 'begins with a tab: put spaces there'
    : 'or the one before it is not valid YAML'
  return `cannot be understood: line ${line + 1} ${remedy}`
}
