// Requests for polling a member. They cost a fraction of the CPU time of `fetch`, especially while
// the port is closed.

import { type PlainResponse, PlainHttp } from './plain-http.ts'

const TIMEOUT_MS = 1000
/** A member may contact a majority before it reports whether it is ready. */
const READY_TIMEOUT_MS = 15_000

const http = new PlainHttp()

/** Resolves with undefined if the member is not up yet, frozen or gone. The caller then retries. */
function poll(url: string, timeoutMs: number): Promise<PlainResponse | undefined> {
  const pathAt = url.indexOf('/', 'http://'.length)
  const [origin, path] = [url.slice(0, pathAt), url.slice(pathAt)]
  return http.send({ origin, method: 'GET', path, timeoutMs }).catch(() => undefined)
}

/**
 * Returns the JSON body of the response, whatever its status, or undefined if there is no response.
 */
export async function pollJson<Body>(url: string): Promise<Body | undefined> {
  const answer = await poll(url, TIMEOUT_MS)
  try {
    return answer === undefined ? undefined : (JSON.parse(answer.body) as Body)
  } catch {
    return undefined // The response did not come from a member.
  }
}

/** For `eventually`: true once the member at `api` can serve linearizable requests. */
export async function pollReady(api: string): Promise<true | undefined> {
  return (await poll(`${api}/readyz`, READY_TIMEOUT_MS))?.status === 200 || undefined
}
