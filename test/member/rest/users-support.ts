// One request for each method of each endpoint, and the status that it gets.

import { request } from 'node:http'
import { type RequestOptions, request as requestSecurely } from 'node:https'
import type { Endpoint } from '../../../member/src/rest/endpoints.ts'

export function requestsOf(endpoints: readonly Endpoint[]) {
  return endpoints.flatMap(({ methods, path }) =>
    methods.map((method) => ({
      method,
      path: path.replace('{key}', 'some/key').replace('{id}', '0123456789abcdef'),
    })),
  )
}

/** Does not wait for the body, which a stream never ends. */
export function statusOf(url: string, options: RequestOptions = {}): Promise<number> {
  return new Promise((resolve, reject) => {
    const start = url.startsWith('https:') ? requestSecurely : request
    const sent = start(url, { agent: false, ...options }, (response) => {
      resolve(response.statusCode ?? 0)
      sent.destroy()
    })
    sent.on('error', reject).end()
  })
}
