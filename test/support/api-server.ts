// Runs a real etcd and kube-apiserver for one test, from KUBEBUILDER_ASSETS or the PATH. Only they
// can check the CRD, its validation rules, RBAC and admission policies. No controller runs, so
// objects change only when the test changes them.

import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { testCa, leaf } from './certificates.ts'
import { type CommandResult, runCommand } from './command.ts'
import { DEADLINE_MS } from './eventually.ts'
import { freePorts } from './free-ports.ts'
import { QUICK_GO } from './quick-go.ts'
import { TestProcess } from './test-process.ts'
import { findProgram, hasPrograms } from './tools.ts'

const START_TIMEOUT_MS = 90_000
const COMMAND_TIMEOUT_MS = DEADLINE_MS
const DEFAULT_NAMESPACE = '/api/v1/namespaces/default'
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions'
const YAML = 'application/yaml'

/**
 * Returns flags that turn off features that no operator test needs. They are not used against a
 * store under test, where kube-apiserver runs as it does for users.
 */
async function leanFlags(): Promise<readonly string[]> {
  const groups = [
    'autoscaling/v1',
    'autoscaling/v2',
    'certificates.k8s.io/v1',
    // Older servers do not start without the first of these groups, and do not know the second.
    ...((await apiServerMinorVersion()) >= 36
      ? ['flowcontrol.apiserver.k8s.io/v1', 'resource.k8s.io/v1']
      : []),
  ]
  return [
    // Without this, the server does not start on a machine that has no default route.
    '--advertise-address=127.0.0.1',
    '--enable-priority-and-fairness=false',
    '--endpoint-reconciler-type=none',
    '--profiling=false',
    `--runtime-config=${groups.map((group) => `${group}=false`).join()}`,
  ]
}

/**
 * For tests that run no informer. Their reads get the same responses without the watch cache, which
 * accounts for a quarter of the server's work.
 */
export const NO_WATCH_CACHE = ['--watch-cache=false'] as const

/** Returns the minor version, such as 36 for Kubernetes 1.36. */
export async function apiServerMinorVersion(): Promise<number> {
  const options = { timeoutMs: COMMAND_TIMEOUT_MS, env: QUICK_GO }
  const { stdout } = await runCommand(findProgram('kube-apiserver')!, ['--version'], options)
  return Number(/v1\.(\d+)/.exec(stdout)?.[1])
}

export function hasApiServer(what: string): boolean {
  return hasPrograms(what, 'etcd', 'kube-apiserver', 'kubectl')
}

export interface ApiResponse {
  readonly status: number
  readonly body: Readonly<Record<string, unknown>>
}

export interface ApiRequest {
  /** A string is sent unchanged. */
  readonly body?: unknown
  /** The content type of the body. The default is JSON. */
  readonly contentType?: string
  readonly accept?: string
}

interface Definition {
  readonly spec?: {
    readonly group: string
    readonly versions: readonly { readonly name: string }[]
    readonly names: { readonly plural: string }
  }
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[] | null
  }
}

interface Places {
  readonly store: readonly string[]
  readonly port: number
  readonly hasOwnEtcd: boolean
}

export class ApiServer {
  readonly url: string
  /** Path of a kubeconfig whose user may do everything. */
  readonly kubeconfig: string
  /** A bearer token of the same user. */
  readonly token = randomBytes(16).toString('hex')
  readonly #directory: string
  /** False against a store under test, where kube-apiserver runs as it does for users. */
  readonly #hasOwnEtcd: boolean
  readonly #startApiServer: (flags: readonly string[]) => TestProcess
  readonly #definedFiles = new Set<string>()
  #etcd: TestProcess | undefined
  #api: TestProcess | undefined

  private constructor(
    directory: string,
    { store, port, hasOwnEtcd }: Places,
    flags: readonly string[],
  ) {
    this.#directory = directory
    this.#hasOwnEtcd = hasOwnEtcd
    const args = [...apiServerArguments(directory, store, port), ...flags]
    this.#startApiServer = (more) => this.#run('kube-apiserver', [...args, ...more])
    this.url = `https://127.0.0.1:${port}`
    this.kubeconfig = this.kubeconfigOf('admin', this.token)
  }

  /**
   * Resolves once the server is ready and its own namespaces exist. `flags` are extra flags for
   * kube-apiserver. `clientUrls` name a store to use instead of its own etcd.
   */
  static async start(
    flags: readonly string[] = [],
    clientUrls?: readonly string[],
  ): Promise<ApiServer> {
    const directory = mkdtempSync(join(tmpdir(), 'raftbase-api-server-'))
    const [etcdPort, peerPort, apiPort] = await freePorts(3)
    const store = clientUrls ?? [`http://127.0.0.1:${etcdPort}`]
    const hasOwnEtcd = clientUrls === undefined
    const all = hasOwnEtcd ? [...(await leanFlags()), ...flags] : flags
    const server = new ApiServer(directory, { store, port: apiPort!, hasOwnEtcd }, all)
    try {
      if (hasOwnEtcd) {
        server.#etcd = server.#run('etcd', etcdArguments(directory, etcdPort!, peerPort!))
      }
      server.#writeCredentials()
      await server.startApi()
      return server
    } catch (error) {
      const path = join(directory, 'kube-apiserver.log')
      const log = existsSync(path) ? readFileSync(path, 'utf8') : ''
      await server.stop()
      throw new Error(`kube-apiserver did not start\n${log.slice(-3_000)}`, { cause: error })
    }
  }

  /** The path of the CA certificate (PEM) that signed the server's certificate. */
  get certificateAuthority(): string {
    return join(this.#directory, 'authority.crt')
  }

  /** Runs kubectl, and resolves with any exit code. */
  kubectl(args: readonly string[], input = ''): Promise<CommandResult> {
    const all = ['--kubeconfig', this.kubeconfig, ...args]
    return runCommand(findProgram('kubectl')!, all, {
      timeoutMs: COMMAND_TIMEOUT_MS,
      input,
      env: QUICK_GO,
    })
  }

  /** Runs kubectl and returns its output. Rejects if the command fails. */
  async mustKubectl(args: readonly string[], input = ''): Promise<string> {
    const { code, stdout, stderr } = await this.kubectl(args, input)
    if (code !== 0) throw new Error(`kubectl ${args.join(' ')} ended with ${code}\n${stderr}`)
    return stdout
  }

  /**
   * Creates the CustomResourceDefinitions in these YAML files, once per file. Resolves once they
   * are served.
   */
  async define(...files: readonly string[]): Promise<void> {
    const names: string[] = []
    for (const file of files.filter((one) => !this.#definedFiles.has(one))) {
      this.#definedFiles.add(file)
      for (const body of readFileSync(file, 'utf8').split(/^---$/m)) {
        const { metadata } = await this.must('POST', DEFINITIONS, { body, contentType: YAML })
        names.push((metadata as { name: string }).name)
      }
    }
    for (const name of names) await this.#serves(name)
  }

  /** Resolves once RaftClusters are served. */
  servesRaftClusters(): Promise<void> {
    return this.#serves('raftclusters.raftbase.io')
  }

  /** Path of a kubeconfig for the user whom `token` belongs to. */
  kubeconfigOf(name: string, token: string): string {
    const path = join(this.#directory, `${name}.kubeconfig`)
    const named = { name: 'test' }
    const cluster = { server: this.url, 'certificate-authority': this.certificateAuthority }
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      clusters: [{ ...named, cluster }],
      users: [{ ...named, user: { token } }],
      contexts: [{ ...named, context: { cluster: 'test', user: 'test' } }],
    }
    writeFileSync(path, JSON.stringify(config), { mode: 0o600 })
    return path
  }

  /** Sends one request as the admin user, and resolves with any status. */
  request(method: string, path: string, options: ApiRequest = {}): Promise<ApiResponse> {
    const { body, contentType = 'application/json', accept = 'application/json' } = options
    const headers = {
      authorization: `Bearer ${this.token}`,
      accept,
      ...(body === undefined ? {} : { 'content-type': contentType }),
    }
    const ca = readFileSync(this.certificateAuthority)
    return new Promise((resolve, reject) => {
      const outgoing = request(
        `${this.url}${path}`,
        { method, ca, headers, timeout: COMMAND_TIMEOUT_MS },
        (answer) => {
          const chunks: Buffer[] = []
          answer.on('data', (chunk: Buffer) => chunks.push(chunk))
          answer.on('error', reject)
          answer.on('end', () => {
            const text = Buffer.concat(chunks).toString()
            const isJson = answer.headers['content-type']?.startsWith('application/json') === true
            const parsed = isJson ? (JSON.parse(text) as ApiResponse['body']) : { text }
            resolve({ status: answer.statusCode ?? 0, body: parsed })
          })
        },
      )
      outgoing.on('timeout', () => outgoing.destroy(new Error('the API server does not answer')))
      outgoing.on('error', reject)
      outgoing.end(typeof body === 'string' ? body : JSON.stringify(body))
    })
  }

  /** Returns the response body. Rejects if the request fails. */
  async must(method: string, path: string, options: ApiRequest = {}): Promise<ApiResponse['body']> {
    const { status, body } = await this.request(method, path, options)
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(body)}`)
    return body
  }

  /** Yields the response to a watch line by line, until the server ends it or `signal` aborts. */
  async *lines(path: string, signal: AbortSignal): AsyncGenerator<string, void> {
    const headers = { authorization: `Bearer ${this.token}` }
    const ca = readFileSync(this.certificateAuthority)
    const outgoing = request(`${this.url}${path}`, { ca, headers, signal }).end()
    try {
      const [answer] = (await once(outgoing, 'response')) as [IncomingMessage]
      outgoing.on('error', (error) => answer.destroy(error))
      let rest = ''
      for await (const text of answer.setEncoding('utf8') as AsyncIterable<string>) {
        const lines = (rest + text).split('\n')
        rest = lines.pop()!
        yield* lines
      }
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  /** Restarts kube-apiserver after {@link stopApi}, at the same address and with the same data. */
  async startApi(flags: readonly string[] = []): Promise<void> {
    this.#api = this.#startApiServer(flags)
    await this.#waitUntilReady()
  }

  /** Kills kube-apiserver. etcd keeps running. */
  async stopApi(): Promise<void> {
    await this.#api?.kill()
  }

  async stop(): Promise<void> {
    await this.#api?.kill()
    await this.#etcd?.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #run(program: string, args: readonly string[]): TestProcess {
    const log = openSync(join(this.#directory, `${program}.log`), 'a')
    const env = { ...process.env, ...(this.#hasOwnEtcd ? QUICK_GO : {}) }
    return new TestProcess(findProgram(program)!, args, { env, stdio: ['ignore', log, log] })
  }

  #writeCredentials(): void {
    const { privateKey, publicKey } = generateKeyPairSync('ec', {
      namedCurve: 'P-256',
      privateKeyEncoding: { type: 'sec1', format: 'pem' },
      publicKeyEncoding: { type: 'spki', format: 'pem' },
    })
    const write = (name: string, content: string): void =>
      writeFileSync(join(this.#directory, name), content, { mode: 0o600 })
    // By default kube-apiserver generates RSA keys, which takes much longer.
    const signer = testCa()
    const { certificate, key } = leaf(signer, { usages: ['server'] })
    write('authority.crt', signer.certificate)
    write('apiserver.crt', certificate)
    write('apiserver.key', key)
    write('accounts.key', privateKey)
    write('accounts.pub', publicKey)
    write('tokens.csv', `${this.token},admin,admin,system:masters\n`)
  }

  async #waitUntilReady(): Promise<void> {
    const deadlineMs = performance.now() + START_TIMEOUT_MS
    for (;;) {
      const dead = [this.#etcd, this.#api].find((server) => server?.hasEnded)
      if (dead !== undefined)
        throw new Error(`${dead.child.spawnfile} ended with ${await dead.ended}`)
      // The API server creates the namespace `default` itself, once it is fully initialized.
      const refusal =
        (await this.#readFailure('/readyz')) ?? (await this.#readFailure(DEFAULT_NAMESPACE))
      if (refusal === undefined) return
      if (performance.now() > deadlineMs) throw new Error(`no answer: ${refusal}`)
      await delay(200)
    }
  }

  /**
   * Waits until a CRD is served. Discovery lists a kind only when it is established, and the
   * request handler learns of it separately.
   */
  async #serves(name: string): Promise<void> {
    const deadlineMs = performance.now() + COMMAND_TIMEOUT_MS
    for (;;) {
      const { body } = await this.request('GET', `${DEFINITIONS}/${name}`)
      const { spec, status } = body as Definition
      if (status?.conditions?.some((one) => one.type === 'Established' && one.status === 'True')) {
        const path = `/apis/${spec!.group}/${spec!.versions[0]!.name}/${spec!.names.plural}`
        if ((await this.#readFailure(path)) === undefined) return
      }
      if (performance.now() > deadlineMs) throw new Error(`not served: ${JSON.stringify(status)}`)
      await delay(50)
    }
  }

  /** Returns the reason why `path` cannot be read, or undefined if it can. */
  #readFailure(path: string): Promise<string | undefined> {
    return this.request('GET', path).then(
      ({ status, body }) => (status === 200 ? undefined : `${status} ${JSON.stringify(body)}`),
      (error: unknown) => String(error),
    )
  }
}

function etcdArguments(directory: string, port: number, peerPort: number): readonly string[] {
  const client = `http://127.0.0.1:${port}`
  const peer = `http://127.0.0.1:${peerPort}`
  return [
    '--name=test',
    `--data-dir=${join(directory, 'etcd')}`,
    '--unsafe-no-fsync',
    '--backend-batch-interval=5s',
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=test=${peer}`,
  ]
}

function apiServerArguments(
  directory: string,
  store: readonly string[],
  port: number,
): readonly string[] {
  return [
    `--etcd-servers=${store.join(',')}`,
    '--bind-address=127.0.0.1',
    `--secure-port=${port}`,
    `--tls-cert-file=${join(directory, 'apiserver.crt')}`,
    `--tls-private-key-file=${join(directory, 'apiserver.key')}`,
    '--service-cluster-ip-range=10.0.0.0/24',
    '--authorization-mode=RBAC',
    `--token-auth-file=${join(directory, 'tokens.csv')}`,
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${join(directory, 'accounts.pub')}`,
    `--service-account-signing-key-file=${join(directory, 'accounts.key')}`,
    // This plugin would wait for service accounts that only a controller creates.
    '--disable-admission-plugins=ServiceAccount',
  ]
}
