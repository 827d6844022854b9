// Tests JSON calls whose client reads slowly or stops midway.

import { PassThrough, Writable } from 'node:stream'
import { expect, test } from 'vitest'
import { serveJson } from '../../../../member/src/server/client-url/json-call.ts'
import { fromJson, toJson } from '../../../../member/src/server/client-url/json-messages.ts'
import { routeOf } from '../../../../member/src/server/client-url/json-routes.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'

test('the handler is notified each time a slow reader catches up', () => {
  const [body, response] = [new PassThrough(), new PassThrough()]
  let readyCount = 0
  serveJson(
    { headers: {}, body, response, begin: () => undefined },
    routeOf({ method: 'POST', path: '/v3/watch' })!,
    {
      accept: () => ({
        needsMessage: false,
        message() {},
        halfClosed() {},
        ready: () => {
          readyCount++
        },
        closed() {},
      }),
      messageBytesMax: 1000,
      budget: new ByteBudget(),
      log: { error: () => undefined },
    },
  )
  for (let i = 0; i < 3; i++) response.emit('drain')
  expect(readyCount).toBe(3)
})

test('partial objects share one budget, and release it however their calls end (X3, X5)', () => {
  const handler = { needsMessage: false, message() {}, halfClosed() {}, ready() {}, closed() {} }
  const options = {
    accept: () => handler,
    messageBytesMax: 9000,
    budget: new ByteBudget(10_000),
    log: { error() {} },
  }
  const begin = (bytes: number) => {
    const [body, response] = [new PassThrough(), new PassThrough()]
    const statuses: number[] = []
    const route = routeOf({ method: 'POST', path: '/v3/kv/put' })!
    serveJson(
      { headers: {}, body, response, begin: (status) => void statuses.push(status) },
      route,
      options,
    )
    body.emit('data', Buffer.from('{'.padEnd(bytes)))
    return { body, response, statuses }
  }
  const first = begin(10_000)
  expect(begin(5000).statuses).toEqual([429])
  first.body.emit('data', Buffer.from('}'))
  const second = begin(10_000)
  second.response.emit('close')
  // A small request is accepted although the budget is full.
  const taken = [first, second, begin(10_000), begin(100)]
  expect(taken.flatMap(({ statuses }) => statuses)).toEqual([])
})

test('watchers share the JSON of an event of 3 MiB', async () => {
  const route = routeOf({ method: 'POST', path: '/v3/watch' })!
  const events = Array.from({ length: 32 }, () => ({ kv: { value: 'AAAA'.repeat(2 ** 15) } }))
  const encoded = fromJson(route.response, JSON.stringify({ events }))
  const message = Buffer.concat([Buffer.alloc(5), encoded])
  const handler = { needsMessage: false, message() {}, halfClosed() {}, ready() {}, closed() {} }
  const options = {
    messageBytesMax: 1,
    budget: new ByteBudget(),
    lines: new WeakMap(),
    log: { error() {} },
  }
  const read = (): Buffer[] => {
    const slices: Buffer[] = []
    const response = Object.assign(new Writable(), {
      write: (slice: Buffer) => slices.push(slice) > 0,
    })
    serveJson({ headers: {}, body: new PassThrough(), response, begin() {} }, route, {
      ...options,
      accept(call) {
        call.send(message)
        return handler
      },
    })
    return slices
  }
  const [first, second] = [read(), read()]
  await expect.poll(() => second.at(-1)?.at(-1)).toBe('\n'.charCodeAt(0))
  expect(second.every((slice, i) => slice === first[i])).toBe(true)
  expect(second.join('') === `{"result":${toJson(route.response, encoded)}}\n`).toBe(true)
})
