// Simulates three users of a Kubernetes API server, which record what they see. One creates
// ConfigMaps at a steady rate, one lists them, and one watches them and resumes whenever its watch
// ends, as an informer does.

import type { ApiResponse, ApiServer } from '../../../support/api-server.ts'
import { sleep } from './duration.ts'

export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps'

const MAKE_EVERY_MS = 50
const LIST_EVERY_MS = 250
const MAKING_MAX = 100
/** The statuses that an API server returns while its store is unavailable. */
const NOT_NOW: ReadonlySet<number> = new Set([429, 500, 503, 504])

interface Metadata {
  readonly name: string
  readonly resourceVersion: string
}

export class KubernetesUsers {
  readonly #api: ApiServer
  /** The resource version of each object that was acknowledged, by its name. */
  readonly made = new Map<string, string>()
  /** The watched objects, in the order of their events. */
  readonly watched: Metadata[] = []
  readonly violations: string[] = []
  listCount = 0
  #newest = 0
  readonly #making = new Set<Promise<void>>()
  readonly #stopRequests = new AbortController()
  readonly #stopWatching = new AbortController()
  readonly #asking: Promise<unknown>
  readonly #watching: Promise<unknown>

  /** @param from the resource version after which the watch begins */
  constructor(api: ApiServer, from: string) {
    this.#api = api
    this.#asking = Promise.all([this.#noting(this.#makeAll(from)), this.#noting(this.#listAll())])
    this.#watching = this.#noting(this.#watch(from))
  }

  /** Stops creating and listing objects. The watch continues. */
  async stopRequests(): Promise<void> {
    this.#stopRequests.abort()
    await this.#asking
    await Promise.all(this.#making)
  }

  async stop(): Promise<void> {
    this.#stopWatching.abort()
    await Promise.all([this.#watching, this.stopRequests()])
  }

  #noting(work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => void this.violations.push(String(error)))
  }

  /** Sends a request, and returns undefined if the store did not respond in time. */
  async #ask(method: string, body?: object): Promise<ApiResponse | undefined> {
    try {
      const answer = await this.#api.request(method, `${CONFIG_MAPS}?timeout=3s`, { body })
      return NOT_NOW.has(answer.status) ? undefined : answer
    } catch (error) {
      // The API server resets the connection when a response that it has begun times out.
      if ((error as NodeJS.ErrnoException).code === 'ECONNRESET') return undefined
      throw error
    }
  }

  async #makeAll(from: string): Promise<void> {
    for (let number = 0; !this.#stopRequests.signal.aborted; number++) {
      await sleep(MAKE_EVERY_MS)
      if (this.#making.size >= MAKING_MAX) continue
      const making = this.#noting(this.#make(`object-${from}-${number}`)).finally(() => {
        this.#making.delete(making)
      })
      this.#making.add(making)
    }
  }

  async #make(name: string): Promise<void> {
    const body = { metadata: { name } }
    const answer = await this.#ask('POST', body)
    if (answer === undefined) return
    if (answer.status !== 201) throw new Error(`${name}: ${JSON.stringify(answer)}`)
    const { resourceVersion } = answer.body['metadata'] as Metadata
    this.made.set(name, resourceVersion)
    this.#newest = Math.max(this.#newest, Number(resourceVersion))
  }

  async #listAll(): Promise<void> {
    while (!this.#stopRequests.signal.aborted) {
      await sleep(LIST_EVERY_MS)
      const [known, newest] = [[...this.made.keys()], this.#newest]
      const body = (await this.#ask('GET'))?.body
      if (body === undefined) continue
      const version = Number((body['metadata'] as Metadata).resourceVersion)
      if (!(version >= newest)) throw new Error(`a list went back from ${newest} to ${version}`)
      const listed = new Set(
        (body['items'] as { metadata: Metadata }[]).map((o) => o.metadata.name),
      )
      const missing = known.filter((name) => !listed.has(name))
      if (missing.length > 0) throw new Error(`the list at ${version} lacks ${missing.join(' ')}`)
      this.#newest = Math.max(this.#newest, version)
      this.listCount++
    }
  }

  async #watch(from: string): Promise<void> {
    const { signal } = this.#stopWatching
    while (!signal.aborted) {
      const behind = this.watched.at(-1)?.resourceVersion ?? from
      const path = `${CONFIG_MAPS}?watch=true&resourceVersion=${behind}`
      for await (const line of this.#api.lines(path, signal)) {
        const { type, object } = JSON.parse(line) as {
          readonly type: string
          readonly object: { readonly metadata: Metadata; readonly code: number }
        }
        if (type === 'ERROR' && NOT_NOW.has(object.code)) break
        if (type !== 'ADDED') throw new Error(`the watch says ${line}`)
        this.watched.push(object.metadata)
      }
      await sleep(MAKE_EVERY_MS)
    }
  }
}
