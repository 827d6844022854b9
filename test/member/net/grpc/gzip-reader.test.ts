// Decompression is bounded in each turn of the event loop, and waiting messages count as memory.

import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { systemTimers } from '../../../../lib/clock.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { GzipReader, GzipScheduler } from '../../../../member/src/net/grpc/gzip-reader.ts'
import { prefixed } from '../../../../member/src/net/grpc/on-the-wire.ts'
import type { Status } from '../../../../member/src/net/grpc/status.ts'

const MIB = 1024 * 1024
const LARGE = prefixed(Buffer.concat([Buffer.alloc(5), gzipSync(Buffer.alloc(MIB))])).fill(1, 0, 1)
const PLAIN = prefixed(Buffer.alloc(5 + 3))

function scene() {
  const budget = new ByteBudget(40_000)
  const due: (() => void)[] = []
  const scheduler = new GzipScheduler({ ...systemTimers, endOfTurn: (run) => void due.push(run) })
  const heard: unknown[] = []
  const open = (name: string, messages: Uint8Array[]): GzipReader => {
    const call = {
      header: () => 'gzip',
      message: ({ length }: Uint8Array) => void heard.push(`${name} ${length}`),
      halfClosed: () => void heard.push(`${name} done`),
      fail: (error: unknown) => void heard.push(error),
      end({ message }: Status) {
        heard.push(`${name} ${message}`)
        reader.close()
      },
    }
    const reader = new GzipReader(call, budget, scheduler)
    reader.push(Buffer.concat(messages), MIB)
    return reader
  }
  const turn = (): unknown[] => {
    due.shift()?.()
    return heard.splice(0)
  }
  return { budget, open, turn }
}

test('calls take turns, and each keeps the order of its messages and its end', () => {
  const { budget, open, turn } = scene()
  open('a', [LARGE, LARGE, PLAIN]).maybeDeferHalfClose()
  open('b', [PLAIN])
  expect([turn(), turn(), turn()]).toEqual([[`a ${MIB}`], ['b 3', `a ${MIB}`], ['a 3', 'a done']])
  expect(budget.requestBytes).toBe(0)
})

test.each([
  [25, 5],
  [0, 1000],
])('a call is refused if %d messages are already queued and it adds %d', (first, second) => {
  const { budget, open, turn } = scene()
  const waiting = open(
    'a',
    Array.from({ length: first }, () => LARGE),
  )
  open(
    'b',
    Array.from({ length: second }, () => LARGE),
  )
  waiting.close()
  expect([turn(), budget.requestBytes]).toEqual([['b etcdserver: too many requests'], 0])
})
