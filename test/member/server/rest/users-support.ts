// Builds one request for each method of each endpoint, and fetches its status code.

import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { type RequestOptions, request as requestSecurely } from 'node:https'

const DOCUMENT = new URL('../../../../member/openapi.json', import.meta.url)
const { paths } = JSON.parse(readFileSync(DOCUMENT, 'utf8')) as { paths: Record<string, object> }

/** These are all routes of the API: openapi.test.ts checks that the document is complete. */
export const ENDPOINTS = Object.entries(paths).map(([path, operations]) => ({
  path,
  methods: Object.keys(operations).map((method) => method.toUpperCase()),
}))

export function requestsOf(endpoints: typeof ENDPOINTS) {
  return endpoints.flatMap(({ methods, path }) =>
    methods.map((method) => ({
      method,
      path: path.replace('{key}', 'some/key').replace('{id}', '0123456789abcdef'),
    })),
  )
}

/** Returns the status code without waiting for the body, because a stream's body never ends. */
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
