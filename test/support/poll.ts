// One GET for whoever asks a member again and again. It costs a fraction of the processor time that `fetch` takes, above all
// while nobody listens.

import { Agent, get } from 'node:http'

const TIMEOUT_MS = 1000
/** Below the time after which a member closes an idle connection. */
const IDLE_MS = 4000

const agent = new Agent({ keepAlive: true, timeout: IDLE_MS })

/** The JSON of the answer, whatever its status. Undefined when the member is not up, frozen or gone: the caller asks again. */
export async function pollJson<Body>(url: string): Promise<Body | undefined> {
  const text = await new Promise<string | undefined>((resolve) => {
    const call = get(url, { agent }, (response) => {
      let body = ''
      response.setEncoding('utf8').on('data', (chunk: string) => (body += chunk))
      response.on('end', () => end(body)).on('error', () => end(undefined))
    })
    const deadline = setTimeout(() => call.destroy(new Error('no answer in time')), TIMEOUT_MS)
    const end = (body: string | undefined): void => {
      clearTimeout(deadline)
      resolve(body)
    }
    call.on('error', () => end(undefined))
  })
  try {
    return text === undefined ? undefined : (JSON.parse(text) as Body)
  } catch {
    return undefined // No member has answered.
  }
}
