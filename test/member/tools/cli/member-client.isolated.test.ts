// Tests the separate timeouts of a command: for the connection, for the start of a response, and
// between its chunks.

import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { MemberClient } from '../../../../member/src/client/rest-client/member-client.ts'
import { fakeMember } from './support.ts'

// The client's timers are frozen, while connections keep working.
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  return () => void vi.useRealTimers()
})

function client(): MemberClient {
  const made = new MemberClient({ timeoutMs: 20_000 })
  onTestFinished(() => made.close())
  return made
}

test('a member that has accepted a request gets the full timeout to respond', async () => {
  const { url } = await fakeMember(() => {
    vi.advanceTimersByTime(10_000)
    return { json: { done: true } }
  })
  const request = { method: 'GET', apiUrl: url, path: '/' } as const
  expect(await client().request(request)).toEqual({ done: true })
  expect(vi.getTimerCount()).toBe(0)
})

test('a response that is far too large is aborted', async () => {
  const { url } = await fakeMember(() => ({ json: { a: 'x'.repeat(1024 * 1024) } }))
  const request = { method: 'GET', apiUrl: url, path: '/' } as const
  await expect(client().request(request)).rejects.toThrow('the response is too large')
})

test('a download continues as long as data arrives every thirty seconds', async () => {
  let response: ServerResponse | undefined
  const server = createServer((_, opened) => {
    response = opened
    opened.write('a')
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  const apiUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { signal } = new AbortController()
  const download = await client().download({ apiUrl, path: '/', signal, timeoutMs: 1000 })
  const pieces = download.chunks[Symbol.asyncIterator]()
  expect(String((await pieces.next()).value)).toBe('a')
  for (const text of ['b', 'c']) {
    const next = pieces.next()
    vi.advanceTimersByTime(29_999)
    response!.write(text)
    expect(String((await next).value)).toBe(text)
  }
  const last = pieces.next()
  vi.advanceTimersByTime(30_000)
  await expect(last).rejects.toThrow('the response stalled')
  expect(vi.getTimerCount()).toBe(0)
})
