// The rules of the client memory budget, on a clock that the tests move.

import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { ByteBudget, POLL_MS } from '../../../../member/src/net/budget/byte-budget.ts'
import { PinnedRows } from '../../../../member/src/server/etcd-api/pinned-rows.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const MIB = 2 ** 20

function idle(): void {}

function scene() {
  const timers = new ManualTimers()
  const reasons: string[] = []
  const budget = new ByteBudget(16 * MIB, {
    timers,
    onDisconnect: ({ reason }) => void reasons.push(reason),
  })
  const connect = (unreadBytes = 0) => {
    const socket = Object.assign(new PassThrough(), { bytesWritten: 0 })
    const account = budget.accountOf(socket)
    account.bufferedBytes = () => unreadBytes - socket.bytesWritten
    account.wrote(unreadBytes)
    return { socket, account, read: (bytes: number) => void (socket.bytesWritten += bytes) }
  }
  return { timers, budget, reasons, connect }
}

test('a response larger than the budget may take its time while no other is waiting', () => {
  const { timers, budget, reasons, connect } = scene()
  connect(100 * MIB)
  timers.advance(60_000)
  expect([reasons, timers.count]).toEqual([[], 0])
  expect([connect().account.admit(1000), budget.hold(0, MIB)]).toEqual([true, true])
})

test('a waiting response gets the memory of a stalled client, and a reading client stays connected', () => {
  const { timers, reasons, connect } = scene()
  const [reading, stalled, { account }] = [connect(10 * MIB), connect(6 * MIB), connect()]
  timers.every(500, () => reading.read(MIB / 4))
  const admitted = [account.admit(MIB)]
  account.wait({}, MIB, () => admitted.push(account.admit(MIB)))
  timers.advance(2000 - POLL_MS)
  expect([admitted, reasons]).toEqual([[false], []])
  timers.advance(POLL_MS)
  expect([admitted, reasons]).toEqual([[false, true], ['stalled']])
  expect([reading.socket.destroyed, stalled.socket.destroyed]).toEqual([false, true])
})

test('a client that reads a trickle keeps others waiting for 20 seconds at most', () => {
  const { timers, budget, reasons, connect } = scene()
  const slow = connect(100 * MIB)
  timers.every(500, () => slow.read(MIB / 4))
  connect().account.wait({}, MIB, () => {})
  timers.advance(20_000)
  expect([reasons, budget.waitingCount]).toEqual([['slow'], 0])
})

test('a slow download that holds little memory is not closed because another client holds much', () => {
  const { timers, reasons, connect } = scene()
  connect(MIB / 16)
  const reading = connect(100 * MIB)
  timers.every(500, () => reading.read(MIB / 4))
  connect().account.wait({}, MIB, () => {})
  timers.advance(10_000)
  expect(reasons).toEqual([])
})

test('memory that a resumed waiter does not use is reclaimed', () => {
  const { timers, budget, connect } = scene()
  connect().account.wait({}, MIB, () => {})
  timers.advance(2 * POLL_MS)
  expect([budget.responseBytes, timers.count]).toEqual([0, 0])
})

test('the rows of a large response are charged while its client stalls after a compaction', () => {
  const { timers, budget, connect } = scene()
  const store = { compactRevision: 0 }
  const { account } = connect()
  const rows = new PinnedRows({ account, stateMachine: { store }, timers, bytes: MIB })
  const compact = () => {
    store.compactRevision++
  }
  const steps = [idle, idle, compact, () => rows.progressed(), idle, () => rows.close()]
  const charged = steps.map((step) => {
    step()
    timers.advance(1000)
    return budget.responseBytes / MIB
  })
  expect(charged).toEqual([0, 0, 1, 0, 1, 0])
})

test('only as many waiters resume as fit, smaller responses first', () => {
  const { timers, connect } = scene()
  const resumed: number[] = []
  for (const size of [30, 20, 1]) connect().account.wait({}, size * MIB, () => resumed.push(size))
  timers.advance(POLL_MS)
  expect(resumed).toEqual([1, 20])
})

test('responses that cannot wait are bounded immediately, and so is the number of waiters', () => {
  const { budget, connect } = scene()
  for (let i = 0; i < 100; i++) connect(MIB)
  expect(budget.unreadBytes).toBeLessThanOrEqual(33 * MIB)
  const { account, socket } = connect()
  for (let i = 0; i < 20_000; i++) account.wait({}, MIB, () => {})
  expect([socket.destroyed, budget.waitingCount]).toEqual([true, 0])
})

test('the watchers of one connection leave budget for other watchers, requests and responses', () => {
  const { budget, connect } = scene()
  const [{ account: greedy }, { account: other }] = [connect(), connect()]
  for (let i = 0; i < 20_000; i++) budget.maybeAddWatcher(1024, greedy)
  expect(budget.watcherBytes).toBe(7 * MIB)
  expect(budget.maybeAddWatcher(1024, other)).toBe(true)
  expect([budget.hold(0, 8 * MIB), budget.hold(0, MIB), other.admit(MIB)]).toEqual([
    true,
    false,
    true,
  ])
})
