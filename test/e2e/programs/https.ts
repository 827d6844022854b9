// JSON over HTTPS for the programs in this directory. No request is repeated.

import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { Agent, request, type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'

export const CALL_MS_MAX = 10_000

export function credential(file: string): string {
  return readFileSync(`/etcd/${file}`, 'utf8')
}

/** Reads the CA and the user's certificate once, and keeps its connections open. */
export function userAgent(): Agent {
  const [ca, cert, key] = ['ca.crt', 'tls.crt', 'tls.key'].map(credential)
  return new Agent({ keepAlive: true, ca, cert, key })
}

/** Resolves with a successful response, whose body has not been read. */
export async function open(
  url: string,
  options: RequestOptions,
  body?: unknown,
): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'POST'
    request(url, { method, signal: AbortSignal.timeout(CALL_MS_MAX), ...options }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body))
  })
  if (response.statusCode! < 300) return response
  throw new Error(`${response.statusCode} ${await text(response)}`)
}

export async function call<T>(url: string, options: RequestOptions, body?: unknown): Promise<T> {
  return JSON.parse(await text(await open(url, options, body))) as T
}

export interface RangeResponse {
  readonly header: { readonly revision: string }
  readonly kvs?: readonly { key: string; value?: string; mod_revision: string }[]
}

/** Returns the gateway's range of the keys below a prefix, which must end with a slash. */
export function rangeOf(prefix: string): { key: string; range_end: string } {
  return { key: btoa(prefix), range_end: btoa(prefix.replace(/\/$/, '0')) }
}
