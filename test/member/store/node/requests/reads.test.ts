// Reads wait for a leader to confirm its leadership. They are sent in rounds, retried when refused
// or late, and each completes once.

import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { Reads } from '../../../../../member/src/store/node/requests/reads.ts'
import { countHeld } from '../../../../support/garbage.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const RETRY_MS = 250

function setUp(readsMax = 10) {
  const clock = new ManualTimers()
  return { clock, reads: new Reads({ clock, readsMax, retryMs: RETRY_MS, origin: 'f'.repeat(16) }) }
}

function wait(reads: Reads, timeoutMs = 1000) {
  const read = { outcome: 'pending', ended: Promise.resolve() }
  read.ended = reads.wait(timeoutMs).then(
    () => void (read.outcome = 'done'),
    (error: RaftbaseError) => void (read.outcome = error.code),
  )
  return read
}

test('reads of one turn share a round and are released once its index is applied', async () => {
  const { reads } = setUp()
  const [first, second] = [wait(reads), wait(reads)]
  const context = reads.startRound()!
  expect(reads.startRound()).toBe(undefined)
  reads.confirmed(context, 7, 6)
  reads.applied(6)
  expect(reads.count).toBe(2)
  reads.applied(7)
  await Promise.all([first.ended, second.ended])
  expect([first.outcome, second.outcome, reads.count]).toEqual(['done', 'done', 0])
})

test('a refused round is not retried before a tick has passed', () => {
  const { reads } = setUp()
  wait(reads)
  reads.refused(reads.startRound()!)
  expect(reads.hasUnsent).toBe(false)
  expect(reads.startRound()).toBe(undefined)
  reads.retryRefused()
  expect(reads.hasUnsent).toBe(true)
})

test('a refused read still ends at its deadline', async () => {
  const { reads } = setUp()
  const read = wait(reads, 100)
  reads.refused(reads.startRound()!)
  reads.sweep(100)
  await read.ended
  expect([read.outcome, reads.count]).toEqual(['TIMEOUT', 0])
})

test('the response to a round that has been retried meanwhile is ignored', async () => {
  const { reads } = setUp()
  const read = wait(reads)
  const late = reads.startRound()!
  reads.sweep(RETRY_MS)
  reads.retryRefused()
  const again = reads.startRound()!
  expect(again).not.toBe(late)
  reads.confirmed(late, 3, 9)
  expect(reads.count).toBe(1)
  reads.confirmed(again, 9, 9)
  await read.ended
  expect(read.outcome).toBe('done')
})

test('reads beyond the bound are rejected at once, and closing fails all waiting reads (guarantee 8)', async () => {
  const { reads } = setUp(2)
  const waiting = [wait(reads), wait(reads)]
  const third = wait(reads)
  await third.ended
  expect(third.outcome).toBe('OVERLOADED')
  reads.refused(reads.startRound()!)
  reads.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
  await Promise.all(waiting.map((read) => read.ended))
  expect(waiting.map((read) => read.outcome)).toEqual(['SHUTTING_DOWN', 'SHUTTING_DOWN'])
  expect(reads.count).toBe(0)
})

test.each([
  ['waits to be sent', () => undefined],
  ['was sent', (reads: Reads) => void reads.startRound()],
  ['waits for the state', (reads: Reads) => reads.confirmed(reads.startRound()!, 9, 1)],
])(
  'a read that %s fails at its deadline and not before, and completes only once',
  async (_, bring) => {
    const { reads } = setUp(1)
    const read = wait(reads, 100)
    bring(reads)
    reads.sweep(99)
    expect(reads.count).toBe(1)
    reads.sweep(100)
    await read.ended
    expect([read.outcome, reads.count]).toEqual(['TIMEOUT', 0])
    reads.applied(9)
    reads.sweep(1000)
    reads.retryRefused()
    // The read's slot is free, and it is not retried.
    expect([reads.count, reads.hasUnsent]).toEqual([0, false])
    const next = wait(reads)
    reads.confirmed(reads.startRound()!, 9, 9)
    await next.ended
    expect([next.outcome, reads.count]).toEqual(['done', 0])
  },
)

test('refused reads are retried once, together with those that have arrived since', async () => {
  const { reads } = setUp()
  const first = wait(reads)
  reads.refused(reads.startRound()!)
  const second = wait(reads)
  reads.retryRefused()
  reads.retryRefused()
  reads.confirmed(reads.startRound()!, 1, 1)
  await Promise.all([first.ended, second.ended])
  expect([reads.count, reads.startRound()]).toEqual([0, undefined])
})

test('closing ends reads wherever they wait', async () => {
  const { reads } = setUp()
  const waiting = [wait(reads)]
  reads.confirmed(reads.startRound()!, 9, 1)
  waiting.push(wait(reads))
  reads.startRound()
  waiting.push(wait(reads))
  reads.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
  waiting.push(wait(reads))
  await Promise.all(waiting.map((read) => read.ended))
  expect(new Set(waiting.map((read) => read.outcome))).toEqual(new Set(['SHUTTING_DOWN']))
  expect([reads.count, reads.hasUnsent]).toEqual([0, false])
})

test('the table keeps no reference to a read, whatever its outcome (guarantee 8)', async () => {
  const { reads } = setUp()
  const refs: WeakRef<object>[] = []
  const enter = (): void => {
    const read = { timeoutAtMs: 0, settled: false, confirmed() {}, failed() {} }
    refs.push(new WeakRef(read))
    reads.enter(read, 1000)
  }
  enter()
  reads.confirmed(reads.startRound()!, 1, 1)
  // This read is refused, retried, and confirmed before its index is applied.
  enter()
  reads.refused(reads.startRound()!)
  reads.retryRefused()
  reads.confirmed(reads.startRound()!, 5, 1)
  reads.applied(5)
  // This read is late, and expires before it is retried.
  enter()
  reads.startRound()
  reads.sweep(1000)
  reads.retryRefused()
  expect([reads.hasUnsent, await countHeld(refs)]).toEqual([false, 0])
  expect(reads.count).toBe(0)
})
