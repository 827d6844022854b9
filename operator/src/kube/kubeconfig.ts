// Access through a kubeconfig, for developers and tests. The only file that loads @kubernetes/client-node, and only when a
// kubeconfig is used: it knows the ways to log in that a kubeconfig can name, and costs far more memory than a pod needs
// (docs/decisions/operator.md#0019). Where it reads a kubeconfig otherwise than kubectl does, that is put right here.

import type { RequestOptions as HttpsOptions } from 'node:https'
import { dirname, resolve } from 'node:path'
import type { User } from '@kubernetes/client-node'
import { systemTimers } from '../../../lib/clock.ts'
import { readRegularText, UnreadableFile } from '../../../lib/text-file.ts'
import { unwrap } from '../../../lib/typed-text.ts'
import type { ClusterAccess, Credentials } from './cluster-access.ts'
import { KubeError } from './errors.ts'
import { type ExecOptions, whyNoLogin, withExecInfo } from './exec-plugin.ts'
import { type KubeconfigContent, readKubeconfig, whyNoContext } from './kubeconfig-text.ts'
import { type KubeconfigTls, type ReadTls, readKubeconfigTls } from './kubeconfig-tls.ts'

const TOKEN_BYTES_MAX = 1024 * 1024
/** A plug-in may have to ask a distant server; one that asks a person never ends. */
const LOGIN_MS_MAX = 60_000

interface Opened {
  readonly kubeConfig: {
    applyToHTTPSOptions(options: HttpsOptions): Promise<void>
  }
  readonly server: URL
  readonly namespace: string | undefined
  readonly tokenFile: string | undefined
  /** The program that logs in. */
  readonly command: string | undefined
  readonly files: KubeconfigTls
  /** It only names files and values: what is wrong with them shows at once. */
  readonly isPlain: boolean
}

/** Opens the current context of the kubeconfig at `path`. Files that it names are read anew for each request. */
export async function openKubeconfigAccess(path: string): Promise<ClusterAccess> {
  let opened = await open(path)
  let isRefused = false
  const login = async (): Promise<Credentials> => {
    if (isRefused) opened = await open(path)
    isRefused = false
    return await credentialsOf(opened, path)
  }
  let pending: Promise<Credentials> | undefined
  /** Requests that are sent together log in once. */
  const credentials = (): Promise<Credentials> => {
    pending ??= login().finally(() => (pending = undefined))
    return pending
  }
  if (opened.isPlain) await credentials()
  const { server, namespace } = opened
  return { server, namespace, credentials, invalidate: () => (isRefused = true) }
}

async function open(path: string): Promise<Opened> {
  const [{ KubeConfig }, { load }] = await Promise.all([
    import('@kubernetes/client-node'),
    import('js-yaml'),
  ])
  const kubeConfig = new KubeConfig()
  const folder = dirname(path)
  let content: KubeconfigContent
  try {
    const read = readKubeconfig(path, load)
    content = read.content
    kubeConfig.loadFromString(read.text)
    kubeConfig.makePathsAbsolute(folder)
  } catch (error) {
    throw new KubeError('malformed', 'kubeconfig cannot be read', {
      details: { path, reason: reasonOf(error) },
    })
  }
  const reason = whyNoContext(content)
  const cluster = kubeConfig.getCurrentCluster()
  if (reason !== undefined || cluster === null) {
    throw new KubeError('malformed', 'kubeconfig has no usable current context', {
      details: { path, context: kubeConfig.getCurrentContext(), reason },
    })
  }
  if (cluster.proxyUrl !== undefined && cluster.proxyUrl !== '') {
    throw new KubeError('malformed', 'kubeconfig wants a proxy, which is not supported', {
      details: { path, proxy: cluster.proxyUrl },
    })
  }
  const server = URL.parse(cluster.server)
  if (server === null || !/^https?:$/.test(server.protocol)) {
    throw new KubeError('malformed', 'kubeconfig has no usable address of a server', {
      details: { path, server: cluster.server, accepted: 'https://HOST:PORT' },
    })
  }
  const user = kubeConfig.getCurrentUser()
  const files: KubeconfigTls = { ...pick(cluster, CA_FIELDS), ...pick(user ?? {}, PAIR_FIELDS) }
  kubeConfig.clusters = kubeConfig.clusters.map((one) => {
    // The client refuses plain HTTP unless nothing is to be checked, which there never is; kubectl does not.
    const isPlain = one.server.startsWith('http:')
    return { ...without(one, CA_FIELDS), skipTLSVerify: isPlain || one.skipTLSVerify }
  })
  const { ca } = await readTls(pick(cluster, CA_FIELDS), path)
  kubeConfig.users = kubeConfig.users.map((one) => {
    const known = without(one, PAIR_FIELDS)
    const exec = known.exec as ExecOptions | null | undefined
    return exec ? { ...known, exec: withExecInfo(exec, { folder, ca, cluster }) } : known
  })
  const context = kubeConfig.getContextObject(kubeConfig.getCurrentContext())
  const tokenFile = tokenFileOf(content, user)
  return {
    kubeConfig,
    server,
    namespace: context?.namespace,
    tokenFile: tokenFile === undefined ? undefined : resolve(folder, tokenFile),
    command: (user?.exec as ExecOptions | null | undefined)?.command,
    files,
    isPlain: !user?.exec && !user?.authProvider,
  }
}

/** The client would read them without a look at what they hold. */
const CA_FIELDS = ['caData', 'caFile'] as const
const PAIR_FIELDS = ['certData', 'certFile', 'keyData', 'keyFile'] as const

function pick(entry: object, names: readonly (keyof KubeconfigTls)[]): KubeconfigTls {
  return Object.fromEntries(Object.entries(entry).filter(([name]) => includes(names, name)))
}

function without<Entry extends object>(
  entry: Entry,
  names: readonly (keyof KubeconfigTls)[],
): Entry {
  return Object.fromEntries(
    Object.entries(entry).filter(([name]) => !includes(names, name)),
  ) as Entry
}

function includes(names: readonly string[], name: string): boolean {
  return names.includes(name)
}

/** The client does not know this field. */
function tokenFileOf({ users }: KubeconfigContent, user: User | null): string | undefined {
  const found = users?.find(({ name }) => name === user?.name)?.user?.['tokenFile']
  return typeof found === 'string' && found !== '' ? found : undefined
}

async function credentialsOf(opened: Opened, path: string): Promise<Credentials> {
  const { kubeConfig, tokenFile, command, files } = opened
  const options: HttpsOptions = { headers: {} }
  const tls = await readTls(files, path)
  try {
    await within(LOGIN_MS_MAX, kubeConfig.applyToHTTPSOptions(options))
  } catch (error) {
    const reason = command === undefined ? undefined : whyNoLogin(command, error)
    throw noCredentials(path, reason ?? reasonOf(error))
  }
  const found = toCredentials(options, tls)
  if (tokenFile === undefined) return found
  const authorization = `Bearer ${await readToken(tokenFile)}`
  return { ...found, headers: { ...found.headers, authorization } }
}

async function readTls(files: KubeconfigTls, path: string): Promise<ReadTls> {
  try {
    return await readKubeconfigTls(files)
  } catch (error) {
    throw noCredentials(path, reasonOf(error))
  }
}

function noCredentials(path: string, reason: string): KubeError {
  return new KubeError('unauthorized', 'credentials of the kubeconfig cannot be had', {
    details: { path, reason },
  })
}

/** It is exchanged under the running process. */
async function readToken(path: string): Promise<string> {
  try {
    const token = unwrap(await readRegularText(path, TOKEN_BYTES_MAX))
    if (token === '') throw new UnreadableFile('is empty')
    if (/[^!-~]/.test(token)) {
      throw new UnreadableFile(
        'has a space, a line break or a sign that no token has: save the token alone, on one line',
      )
    }
    return token
  } catch (error) {
    throw new KubeError('unauthorized', 'token file of the kubeconfig cannot be used', {
      details: { path, reason: reasonOf(error) },
    })
  }
}

async function within(durationMs: number, work: Promise<void>): Promise<void> {
  const late = Promise.withResolvers<never>()
  const timer = systemTimers.after(durationMs, () =>
    late.reject(new Error(`no credentials within ${durationMs / 1000} s`)),
  )
  try {
    await Promise.race([work, late.promise])
  } finally {
    timer.cancel()
  }
}

function reasonOf(cause: unknown): string {
  return cause instanceof Error ? cause.message.trim() : String(cause)
}

/** A program to log in may have given another certificate than the kubeconfig. */
function toCredentials(options: HttpsOptions, given: ReadTls): Credentials {
  const headers: Record<string, string> = {}
  for (const [name, value] of Object.entries(options.headers ?? {})) {
    if (typeof value === 'string') headers[name.toLowerCase()] = value.trim()
  }
  if (typeof options.auth === 'string') {
    headers['authorization'] = `Basic ${Buffer.from(options.auth).toString('base64')}`
  }
  const { cert, key, passphrase, servername, rejectUnauthorized } = options
  return {
    headers,
    tls: {
      ca: given.ca,
      cert: material(cert) ?? given.cert,
      key: material(key) ?? given.key,
      passphrase: typeof passphrase === 'string' ? passphrase : undefined,
      servername,
      rejectUnauthorized,
    },
  }
}

function material(value: unknown): string | Buffer | undefined {
  return typeof value === 'string' || Buffer.isBuffer(value) ? value : undefined
}
