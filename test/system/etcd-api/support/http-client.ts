// Sends plain HTTP requests as curl does, with any header. Browsers and `fetch` forbid some
// headers.

import { type IncomingHttpHeaders, request } from 'node:http'
import { type RequestOptions, request as requestSecurely } from 'node:https'

interface Asked extends RequestOptions {
  readonly body?: string | Uint8Array
}

interface Answered {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

export function ask(url: string, { body, ...options }: Asked = {}): Promise<Answered> {
  return new Promise((resolve, reject) => {
    const start = url.startsWith('https:') ? requestSecurely : request
    const sent = start(url, { agent: false, ...options }, (response) => {
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.once('error', reject)
      response.once('end', () => {
        const { statusCode: status = 0, headers } = response
        resolve({ status, headers, body: Buffer.concat(chunks).toString() })
      })
    })
    sent.once('error', reject)
    sent.end(body)
  })
}
