// Tests when a client logs in and how a failed login is reported, against a scripted member.

import { expect, test } from 'vitest'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import type { Channel, Reply } from '../../../member/src/client/channel.ts'
import { connect } from '../../../member/src/sdk/connect.ts'
import { withLogin } from '../../../member/src/client/login.ts'
import { LEASE_KEEP_ALIVE, PUT } from '../../../member/src/client/methods.ts'
import { OK, status } from '../../../member/src/net/grpc/status.ts'
import { encodeAuthenticateResponse } from '../../../member/src/wire/auth.gen.ts'
import { newPutRequest } from '../../../member/src/wire/kv.gen.ts'

const WRITE = newPutRequest({ key: Buffer.from('a') })

/**
 * This member issues the tokens t1, t2, …, and responds to other calls according to their token.
 */
function member(respond: (token: string) => Reply, login?: () => Promise<Reply>) {
  const seen = { logins: 0, tokens: [] as string[] }
  const call: Channel['call'] = (path, _, { token = '' }) => {
    if (!path.endsWith('/Authenticate')) {
      seen.tokens.push(token)
      return Promise.resolve(respond(token))
    }
    const message = encodeAuthenticateResponse({ header: undefined, token: `t${++seen.logins}` })
    return login?.() ?? Promise.resolve({ status: OK, message })
  }
  const channel = { call, isClosed: false } as Channel
  const asUser = withLogin(channel, { name: 'shop', password: 'x' }, SYSTEM_DEPENDENCIES)
  return { seen, rpc: new RpcClient(asUser, SYSTEM_DEPENDENCIES) }
}

test.each([
  status('unauthenticated', 'etcdserver: invalid auth token'),
  status('invalidArgument', 'etcdserver: revision of auth store is old'),
  status('invalidArgument', 'etcdserver: user name is empty'),
])('writes and renewals of leases that meet "$message" share one new login', async (refusal) => {
  const { seen, rpc } = member((token) => ({ status: token === 't1' ? refusal : OK }))
  await Promise.all([rpc.call(PUT, WRITE), rpc.call(LEASE_KEEP_ALIVE, { ID: 1n })])
  expect(seen).toEqual({ logins: 2, tokens: ['t1', 't1', 't2', 't2'] })
})

test.each([
  [status('unavailable', 'etcdserver: request timed out'), 'OUTCOME_UNKNOWN'],
  [status('permissionDenied', 'etcdserver: permission denied'), 'PERMISSION_DENIED'],
])('a write that meets $message is not sent again', async (ending, code) => {
  const { seen, rpc } = member(() => ({ status: ending }))
  await expect(rpc.call(PUT, WRITE)).rejects.toMatchObject({ code })
  expect(seen).toEqual({ logins: 1, tokens: ['t1'] })
})

test.each<[string, () => Promise<Reply>]>([
  ['gets no response', () => new Promise(() => undefined)],
  ['is cut off', () => Promise.resolve({ status: status('unavailable', ''), isUnanswered: true })],
  ['gives no token', () => Promise.resolve({ status: OK })],
])('a write whose login %s is certainly not applied', async (_, login) => {
  const { seen, rpc } = member(() => ({ status: OK }), login)
  await expect(rpc.call(PUT, WRITE, { timeoutMs: 100 })).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
  expect(seen.tokens).toEqual([])
})

test('a cancelled call leaves the login running for the others', async () => {
  const login = Promise.withResolvers<Reply>()
  const { seen, rpc } = member(
    () => ({ status: OK }),
    () => login.promise,
  )
  const aborter = new AbortController()
  const [first, second] = [aborter.signal, undefined].map((signal) =>
    rpc.call(PUT, WRITE, { signal }),
  )
  aborter.abort(new Error('given up'))
  await expect(first).rejects.toThrow('given up')
  const message = encodeAuthenticateResponse({ header: undefined, token: 'late' })
  login.resolve({ status: OK, message })
  await second
  expect(seen).toEqual({ logins: 1, tokens: ['late'] })
})

test.each([
  [{ user: 'shop' }, /password of connect takes text, together with user/],
  [{ password: 'x' }, /user of connect takes text that is not empty, together with password/],
  [{ username: 'shop' }, /did you mean user/],
  [{ endpoints: 'http://shop:hidden@h:2379' }, /^(?!.*hidden).*in the user and password options/],
])('connect refuses %j', (options, message) => {
  expect(() => connect({ endpoints: 'h:2379', ...options })).toThrow(message)
})
