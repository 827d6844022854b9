// Tests logins that overlap, fail and must be repeated. The test responds to each call by hand.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Channel, Listener, Reply, SendOptions } from '../../../member/src/client/channel.ts'
import { withLogin } from '../../../member/src/client/login.ts'
import { NO_LEADER, refusalStatus } from '../../../member/src/server/etcd-api/error-map.ts'
import { OK, type Status } from '../../../member/src/net/grpc/status.ts'
import { encodeAuthenticateResponse } from '../../../member/src/wire/auth.gen.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

const NOTHING = new Uint8Array(0)
const INVALID = refusalStatus('invalidToken')

function scene() {
  const timers = new ManualTimers()
  const logins: ((reply: Reply) => void)[] = []
  const calls: (SendOptions & { answer(reply: Reply): void })[] = []
  const watches: { token: string | undefined; listener: Listener; told: unknown[] }[] = []
  const inner: Channel = {
    isClosed: false,
    call: (path, _request, options) =>
      new Promise((answer) => {
        if (path.endsWith('/Authenticate')) logins.push(answer)
        else calls.push({ ...options, answer })
      }),
    listen(_path, _request, listener, token) {
      const told: unknown[] = []
      watches.push({ token, listener, told })
      return { flow: (isWanted) => told.push(isWanted), cancel: () => told.push('cancelled') }
    },
    close() {},
  }
  const dependencies = { clock: timers, timers, newId: () => '' }
  const channel = withLogin(inner, { name: 'shop', password: 'x' }, dependencies)
  const endings: Status[] = []
  return {
    timers,
    logins,
    calls,
    watches,
    endings,
    call: (options = {}) => channel.call('/a/B', NOTHING, options),
    listen: () =>
      channel.listen('/a/C', NOTHING, { message() {}, ended: (one) => endings.push(one) }),
    giveToken: (token: string): Promise<void> => {
      const message = encodeAuthenticateResponse({ header: undefined, token })
      logins.shift()!({ status: OK, message })
      return setImmediate()
    },
  }
}

test('a late refusal of an old token does not cost the new one', async () => {
  const { call, calls, logins, giveToken } = scene()
  const [first, second] = [call(), call()]
  await giveToken('old')
  calls[0]!.answer({ status: INVALID })
  await first
  void call()
  await giveToken('new')
  calls[1]!.answer({ status: INVALID })
  await second
  void call()
  expect([logins.length, calls.map(({ token }) => token)]).toEqual([
    0,
    ['old', 'old', 'new', 'new'],
  ])
})

test('a failed login fails the calls that waited for it, and the next call logs in again', async () => {
  const { call, listen, calls, logins, endings, giveToken, timers } = scene()
  for (const status of [NO_LEADER, refusalStatus('authFailed')]) {
    const reply = call({ timeoutMs: 1000 })
    listen()
    logins.shift()!({ status })
    await setImmediate()
    expect([(await reply).status, endings.pop(), timers.count]).toEqual([status, status, 0])
  }
  void call({ timeoutMs: 1000 })
  timers.advance(400)
  await giveToken('good')
  expect(calls).toMatchObject([{ token: 'good', timeoutMs: 600 }])
})

test('a watch that waits for a login starts unless it was cancelled, and can be paused and ended', async () => {
  const { listen, watches, giveToken, endings } = scene()
  listen().cancel()
  const wanted = listen()
  await giveToken('one')
  wanted.flow(false)
  wanted.cancel()
  expect([watches, endings]).toMatchObject([[{ token: 'one', told: [false, 'cancelled'] }], []])
})

test('a watch whose token is refused, in its status or in a message, gets a new one each time', async () => {
  const { listen, watches, giveToken, endings } = scene()
  listen()
  await giveToken('one')
  watches[0]!.listener.ended(INVALID)
  const second = listen()
  await giveToken('two')
  const reasons = [refusalStatus('permissionDenied'), INVALID].map(({ message }) =>
    second.maybeRenewToken!(`rpc error: code = Unknown desc = ${message}`),
  )
  listen()
  await giveToken('three')
  expect([reasons, endings]).toMatchObject([[false, true], [{ isUndone: true }]])
  expect(watches.map(({ token }) => token)).toEqual(['one', 'two', 'three'])
})
