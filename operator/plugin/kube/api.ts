// Sends requests to the API server. Each has a deadline, and each rejection becomes a Failure with
// the server's message.

import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { KubeObject, ResourceType } from '../../src/api/kube-object.ts'
import type { ClusterAccess, Credentials } from '../../src/kube/cluster-access.ts'
import { isKubeError } from '../../src/kube/errors.ts'
import { HttpConnections } from '../../src/kube/http.ts'
import { VERSION } from '../../src/version.ts'
import { Failure } from '../failure.ts'
import { spanOf } from '../output.ts'
import type { Connection } from './connection.ts'
import { failAs, refusalOf } from './refusal.ts'
import { objectIn, readAll } from './streams.ts'
import { openTunnel } from './tunnel.ts'

type Query = Readonly<Record<string, string | number | boolean | undefined>>

interface Call {
  readonly method?: 'GET' | 'POST' | 'PATCH'
  readonly query?: Query
  readonly body?: object
  readonly signal?: AbortSignal
}

const FIELD_MANAGER = 'kubectl-raftbase'
const PAGE_SIZE = 500
const PAGES_MAX = 40

export class KubeApi {
  readonly namespace: string
  /** Flags for a kubectl command that is printed for the user. */
  readonly where: string
  readonly #access: ClusterAccess
  readonly #connections = new HttpConnections()
  readonly #timeoutMs: number
  #clockOffsetMs = 0

  constructor({ access, namespace, where }: Connection, timeoutMs: number) {
    this.namespace = namespace
    this.where = where
    this.#access = access
    this.#timeoutMs = timeoutMs
  }

  /** Returns the time by the API server's clock, because a laptop's may be wrong. */
  nowMs(): number {
    return Date.now() + this.#clockOffsetMs
  }

  /** The empty namespace means all of them. */
  pathOf(type: ResourceType, name?: string, namespace = this.namespace): string {
    const parts = [
      ...(type.group === '' ? ['api'] : ['apis', type.group]),
      type.version,
      ...(type.namespaced && namespace !== '' ? ['namespaces', namespace] : []),
      type.resource,
      ...(name === undefined ? [] : [name]),
    ]
    const odd = parts.find((part) => !/^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/.test(part))
    if (odd === undefined) return `/${parts.join('/')}`
    const accepted = 'lower-case letters, digits, "-" and "."'
    throw new Failure('usage', `"${odd}" is not a valid Kubernetes name: names have ${accepted}`)
  }

  get<T = KubeObject>(type: ResourceType, name: string): Promise<T> {
    return this.json<T>(this.pathOf(type, name))
  }

  async list<T = KubeObject>(type: ResourceType, query: Query = {}, namespace?: string) {
    type Page = { readonly items: readonly T[]; readonly metadata: { readonly continue?: string } }
    const path = this.pathOf(type, undefined, namespace)
    const items: T[] = []
    let next: string | undefined
    for (let count = 0; count < PAGES_MAX; count += 1) {
      const paged = { ...query, limit: PAGE_SIZE, continue: next }
      const page = await this.json<Page>(path, { query: paged })
      items.push(...page.items)
      next = page.metadata.continue || undefined
      if (next === undefined) return items
    }
    throw new Failure('refused', `there are more than ${items.length} ${type.resource}`)
  }

  /**
   * A field that the CRD does not know is rejected, because dropping it could turn a restore into
   * an empty cluster.
   */
  create<T>(type: ResourceType, body: object, { isDryRun = false } = {}): Promise<T> {
    const dryRun = isDryRun ? 'All' : undefined
    const query = { fieldManager: FIELD_MANAGER, fieldValidation: 'Strict', dryRun }
    return this.json<T>(this.pathOf(type), { method: 'POST', query, body })
  }

  patch<T>(type: ResourceType, name: string, body: object): Promise<T> {
    const query = { fieldManager: FIELD_MANAGER, fieldValidation: 'Strict' }
    return this.json<T>(this.pathOf(type, name), { method: 'PATCH', query, body })
  }

  async json<T>(path: string, call: Call = {}): Promise<T> {
    const found = objectIn((await this.bytes(path, call)).toString())
    if (found !== undefined) return found as T
    throw new Failure('refused', `the response to ${path} is not JSON: is this an API server?`)
  }

  async bytes(path: string, call: Call = {}): Promise<Buffer> {
    const signal = AbortSignal.timeout(this.#timeoutMs)
    try {
      return await readAll(await this.stream(path, { ...call, signal }))
    } catch (error) {
      throw signal.aborted ? this.#late() : error
    }
  }

  /** The deadline applies only to the start of the response. */
  async stream(path: string, call: Call): Promise<IncomingMessage> {
    const { method = 'GET', query = {}, body, signal } = call
    const given = Object.entries(query).filter(([, value]) => value !== undefined)
    const search = new URLSearchParams(
      given.map(([name, value]): [string, string] => [name, String(value)]),
    )
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const { headers, ...credentials } = await this.#credentials().catch(failAs('broken'))
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(), this.#timeoutMs)
    const request = {
      ...credentials,
      method,
      url: this.#url(`${path}?${search.toString()}`),
      headers: body === undefined ? headers : { ...headers, 'content-type': type },
      body: body === undefined ? undefined : JSON.stringify(body),
      signal: AbortSignal.any(signal ? [signal, late.signal] : [late.signal]),
    }
    // Only reads reuse connections, because only they can be repeated if the server has closed one.
    const response = await this.#connections
      .send({ ...request, isLongLived: method !== 'GET' })
      .catch((error: unknown) => {
        if (!isKubeError(error) || error.details['isReused'] !== true) throw error
        return this.#connections.send({ ...request, isLongLived: true })
      })
      .catch((error: unknown) => failAs('broken')(late.signal.aborted ? this.#late() : error))
      .finally(() => clearTimeout(timer))
    if (response.statusCode === 401) this.#access.invalidate()
    const offsetMs = Date.parse(response.headers.date ?? '') - Date.now()
    if (!Number.isNaN(offsetMs)) this.#clockOffsetMs = offsetMs
    if (response.statusCode! < 300) return response
    throw await refusalOf(response, path)
  }

  /** Opens a connection to a port of a pod. */
  async tunnel(podPath: string, port: number): Promise<Duplex> {
    const credentials = await this.#credentials().catch(failAs('unreachable'))
    const url = this.#url(`${podPath}/portforward?ports=${port}`)
    return await openTunnel(url, credentials, () => this.#access.invalidate())
  }

  async #credentials(): Promise<Credentials> {
    const found = await this.#access.credentials()
    return { ...found, headers: { ...found.headers, 'user-agent': `kubectl-raftbase/${VERSION}` } }
  }

  #url(path: string): URL {
    const { origin, pathname } = this.#access.server
    return new URL(origin + pathname.replace(/\/+$/, '') + path)
  }

  #late(): Failure {
    const remedy = 'look at the network, or raise --request-timeout'
    const span = spanOf(this.#timeoutMs)
    return new Failure('broken', `the API server has not answered within ${span}: ${remedy}`)
  }
}
