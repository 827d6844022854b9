// Reads a backup from an http or https URL. The URL may be presigned or contain a password, so
// messages show only its origin and path.

import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { systemTimers } from '../../../../lib/clock.ts'
import { BackupFailure, connectionFailure, notFound, PROXY_LOGIN } from './failure.ts'
import { showUrl } from './location.ts'
import type { Proxies } from './proxy.ts'
import { arriving, type BackupSource, type Content, STALL_TIMEOUT_MS } from './storage.ts'

const REDIRECTS_MAX = 5
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])

interface UrlOptions {
  /** The trusted CAs in PEM. Undefined means those that Node.js trusts. */
  readonly ca: string | undefined
  readonly proxies: Proxies
  readonly signal: AbortSignal
}

export class UrlSource implements BackupSource {
  readonly location: string
  readonly #url: URL
  readonly #options: UrlOptions

  constructor(url: URL, options: UrlOptions) {
    this.location = showUrl(url)
    this.#url = url
    this.#options = options
  }

  async read(): Promise<Content> {
    const { signal } = this.#options
    let url = this.#url
    for (let count = 0; count <= REDIRECTS_MAX; count++) {
      const response = await this.#get(url)
      const { statusCode = 0, headers } = response
      if (statusCode === 200) {
        const length = headers['content-length']
        const chunks = arriving(response, { server: url.origin, signal })
        return { chunks, sizeBytes: length === undefined ? undefined : Number(length) }
      }
      response.destroy()
      if (!REDIRECTS.has(statusCode)) throw this.#refusal(statusCode)
      url = this.#follow(url, headers.location)
    }
    throw this.#badRedirect(`more than ${REDIRECTS_MAX} times`)
  }

  #get(url: URL): Promise<IncomingMessage> {
    const { ca, proxies, signal } = this.#options
    const { get, Agent } = url.protocol === 'https:' ? https : http
    const agent = new Agent({ proxyEnv: proxies.proxyEnv, timeout: STALL_TIMEOUT_MS })
    const options = { agent, ca, allowPartialTrustChain: true, signal }
    return new Promise((resolve, reject) => {
      const request = get(url, options, (response) => {
        stopWaiting()
        resolve(response)
      })
      // A request that waits for a proxy's tunnel emits no error when it is destroyed or aborted.
      const fail = (cause: unknown): void => {
        stopWaiting()
        request.destroy()
        if (signal.aborted) reject(signal.reason as Error)
        else reject(connectionFailure(cause, url.origin, proxies.description))
      }
      const timer = systemTimers.after(STALL_TIMEOUT_MS, () => fail(new Error('no answer in time')))
      const stopWaiting = (): void => {
        timer.cancel()
        signal.removeEventListener('abort', fail)
      }
      signal.addEventListener('abort', fail)
      request.on('error', fail)
    })
  }

  /**
   * Resolves a redirect. User and password are kept only for a relative address, which stays on the
   * same server.
   */
  #follow(from: URL, target: string | undefined): URL {
    const to = target === undefined ? null : URL.parse(target, from.href)
    if (to?.protocol === 'https:' || (to?.protocol === 'http:' && from.protocol === 'http:'))
      return to
    throw this.#badRedirect('to an address without https')
  }

  #badRedirect(how: string): BackupFailure {
    return new BackupFailure('CONFIG_INVALID', `${this.location} redirects ${how}`, {
      remedy: 'give the direct URL of the file',
    })
  }

  #refusal(statusCode: number): BackupFailure {
    if (statusCode === 404 || statusCode === 410) return notFound(this.location)
    const detail = `${this.location} answers HTTP ${statusCode}`
    if (statusCode === 407)
      return new BackupFailure('STORAGE_DENIED', detail, { remedy: PROXY_LOGIN })
    if (statusCode === 401 || statusCode === 403) {
      const remedy = 'check the credentials in the URL; a presigned one may have expired'
      return new BackupFailure('STORAGE_DENIED', detail, { remedy })
    }
    return new BackupFailure('STORAGE_FAILED', detail, { remedy: 'check the URL and its server' })
  }
}
