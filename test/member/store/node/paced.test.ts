// Paced work leaves time for the rest of the event loop.

import { expect, test } from 'vitest'
import { paced } from '../../../../member/src/store/node/paced.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

/** Returns ten pieces that each take `pieceMs`. The log records when other work had its turn. */
function working(pieceMs: number) {
  const time = new ManualTimers()
  const log: string[] = []
  function* pieces(): Generator<number> {
    for (let i = 0; i < 10; i++) {
      time.advance(pieceMs)
      log.push(String(i))
      yield i
    }
  }
  const timers = {
    after: time.after.bind(time),
    every: time.every.bind(time),
    endOfTurn: (callback: () => void) => {
      log.push('turn')
      queueMicrotask(callback)
    },
  }
  return { pieces, log, time, timers }
}

test.each([
  [0.1, '0 1 2 3 4 5 6 7 8 9'],
  [1, '0 1 turn 2 3 turn 4 5 turn 6 7 turn 8 9 turn'],
  [30, '0 turn 1 turn 2 turn 3 turn 4 turn 5 turn 6 turn 7 turn 8 turn 9 turn'],
])('with pieces of %d ms, other work gets a turn every 2 ms', async (pieceMs, expected) => {
  const { pieces, log, time, timers } = working(pieceMs)
  const { signal } = new AbortController()
  const seen: number[] = []
  for await (const piece of paced(pieces(), { signal, clock: time, timers })) seen.push(piece)
  expect(seen).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  expect(log.join(' ')).toBe(expected)
})

test('while requests wait, they get as much time as the pieces', async () => {
  const { pieces, log, time } = working(1)
  const timers = {
    every: time.every.bind(time),
    endOfTurn: (callback: () => void) => {
      log.push('turn')
      queueMicrotask(callback)
    },
    after: (delayMs: number, callback: () => void) => {
      log.push(`${delayMs} ms`)
      queueMicrotask(callback)
      return { cancel: () => undefined }
    },
  }
  const { signal } = new AbortController()
  const isBusy = (): boolean => log.length < 6
  await Array.fromAsync(paced(pieces(), { signal, clock: time, timers, isBusy }))
  expect(log.join(' ')).toBe('0 1 2 ms 2 3 2 ms 4 5 turn 6 7 turn 8 9 turn')
})

test('work that has fallen behind takes longer turns until it has caught up', async () => {
  const { pieces, log, time, timers } = working(5)
  const { signal } = new AbortController()
  const isBehind = (): boolean => !log.includes('6')
  await Array.fromAsync(paced(pieces(), { signal, clock: time, timers, isBehind }))
  expect(log.join(' ')).toBe('0 1 2 3 turn 4 5 6 turn 7 turn 8 turn 9 turn')
})

test("aborted work ends at the next piece, with the signal's reason", async () => {
  const { pieces, log, time, timers } = working(1)
  const stop = new AbortController()
  const run = async (): Promise<void> => {
    for await (const piece of paced(pieces(), { signal: stop.signal, clock: time, timers })) {
      if (piece === 4) stop.abort(new Error('stopped'))
    }
  }
  await expect(run()).rejects.toThrow('stopped')
  expect(log.join(' ')).toBe('0 1 turn 2 3 turn 4 5')
})
