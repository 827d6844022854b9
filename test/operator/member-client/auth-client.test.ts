// Checks the operator's gRPC calls against a server that misbehaves. auth.process.test.ts makes
// the same calls to real members.

import { once } from 'node:events'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { AuthClient } from '../../../operator/src/member-client/auth-client.ts'
import { MemberTrust } from '../../../operator/src/member-client/trust.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

type Handler = (stream: ServerHttp2Stream, timers: ManualTimers) => void

async function ask(handler: Handler, { signal } = new AbortController()) {
  const timers = new ManualTimers()
  const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
    handler(stream.on('error', () => undefined).resume(), timers)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const client = new AuthClient({ timers, trust: new MemberTrust(), mustLead: () => undefined })
  try {
    return await client.call(url, { type: 'status' }, { signal })
  } finally {
    await new Promise((resolve) => server.close(resolve))
  }
}

function sending(hex: string): Handler {
  return (stream) => {
    stream.respond({}, { waitForTrailers: true })
    stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
    stream.end(Buffer.from(hex, 'hex'))
  }
}

test('a response is decoded', async () => {
  const answer = await ask(sending('000000000410011807'))
  expect(answer).toEqual({ kind: 'done', isEnabled: true, revision: 7 })
})

test.each<[string, Handler, RegExp]>([
  ['silence', (_stream, timers) => timers.advance(2000), /no answer in time/],
  ['a message beyond the bound', sending('0000040001'), /too large/],
  ['half a message', sending('000000000410'), /no message/],
  ['a malformed message', sending('000000000110'), /MALFORMED/],
  ['an HTTP error', (stream) => stream.respond({ ':status': 502 }, { endStream: true }), /502/],
])('%s leaves the outcome unknown', async (_what, handler, detail) => {
  const answer = await ask(handler)
  expect(answer.kind === 'unknown' && answer.detail).toMatch(detail)
})

test('an aborted signal rejects', async () => {
  const aborter = new AbortController()
  await expect(ask(() => aborter.abort(), aborter)).rejects.toThrow('aborted')
})
