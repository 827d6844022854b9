// One request for whoever asks a member again and again. It costs a fraction of the processor time that `fetch` takes, above all
// while nobody listens.

import { type PlainAnswer, PlainHttp } from './plain-http.ts'

const TIMEOUT_MS = 1000
/** A member may ask a majority before it says whether it is ready. */
const READY_TIMEOUT_MS = 15_000

const http = new PlainHttp()

/** Undefined when the member is not up, frozen or gone: the caller asks again. */
function poll(url: string, timeoutMs: number): Promise<PlainAnswer | undefined> {
  const pathAt = url.indexOf('/', 'http://'.length)
  const [origin, path] = [url.slice(0, pathAt), url.slice(pathAt)]
  return http.send({ origin, method: 'GET', path, timeoutMs }).catch(() => undefined)
}

/** The JSON of the answer, whatever its status. Undefined without an answer. */
export async function pollJson<Body>(url: string): Promise<Body | undefined> {
  const answer = await poll(url, TIMEOUT_MS)
  try {
    return answer === undefined ? undefined : (JSON.parse(answer.body) as Body)
  } catch {
    return undefined // No member has answered.
  }
}

/** For `eventually`: true once the member at `api` can serve linearizable requests. */
export async function pollReady(api: string): Promise<true | undefined> {
  return (await poll(`${api}/readyz`, READY_TIMEOUT_MS))?.status === 200 || undefined
}
