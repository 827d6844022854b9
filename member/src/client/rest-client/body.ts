// Reads the body of a response within limits: as chunks, whole, as JSON or as a problem document.

import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import { systemTimers, type Timers } from '../../../../lib/clock.ts'
import type { Problem } from '../../wire/rest-contract.ts'
import { RequestError } from './request-error.ts'

export interface RestResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

/** Throws when a chunk is late. The time that the consumer spends on a chunk does not count. */
export async function* untilStalled(
  body: Readable,
  options: { readonly stallTimeoutMs: number; readonly timers?: Timers },
): AsyncGenerator<Uint8Array, void, undefined> {
  const { stallTimeoutMs, timers = systemTimers } = options
  const stall = () => body.destroy(new RequestError('timeout', 'the response stalled'))
  let timer = timers.after(stallTimeoutMs, stall)
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      timer.cancel()
      yield chunk
      timer = timers.after(stallTimeoutMs, stall)
    }
  } finally {
    timer.cancel()
  }
}

/** Rejects, and closes the source, as soon as more than `bytesMax` have arrived. */
export async function readBody(
  chunks: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<Buffer> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > bytesMax) throw new RequestError('tooLarge', 'the response is too large')
    parts.push(chunk)
  }
  return Buffer.concat(parts)
}

/** Returns undefined unless the body is a JSON object. */
export function objectOf({ body }: RestResponse): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(body.toString())
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value)
    return isObject ? { ...value } : undefined
  } catch {
    return undefined // A proxy may respond in place of the member. The caller reports that.
  }
}

/**
 * Returns the problem document of docs/errors.md. A proxy's response may lack any of its fields.
 */
export function problemOf(response: RestResponse): Partial<Problem> {
  const fields = Object.entries(objectOf(response) ?? {}).filter(
    ([name, value]) => typeof value === 'string' || !['code', 'detail', 'reason'].includes(name),
  )
  return Object.fromEntries(fields)
}
