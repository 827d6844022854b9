// Tests how long an adapter's calls take during and after an outage, and what is reported.

import { expect, test } from 'vitest'
import { NO_LEADER } from '../../../../member/src/server/etcd-api/error-map.ts'
import { status } from '../../../../member/src/net/grpc/status.ts'
import { CircuitBreaker } from '../../../../member/src/sdk/adapters/circuit-breaker.ts'
import { LOST, outcomeOf, Program } from '../program.ts'

const OUTAGE = 'the cluster is unavailable, so calls fail'
const RECOVERY = 'the cluster is available again'

function scene() {
  const program = new Program()
  const lines: string[] = []
  const log = (_fields: object, message: string): void => void lines.push(message)
  const options = { adapter: 'test', prefix: 'a/', consequence: 'calls fail' }
  const logger = { info: log, warn: log }
  const breaker = new CircuitBreaker(program.cluster, { ...options, logger })
  const network = { isDown: false, sent: [] as string[] }
  program.intercept = async (method, send) => {
    network.sent.push(method)
    return network.isDown ? { status: NO_LEADER } : send()
  }
  const write = () =>
    outcomeOf(breaker.run((call) => program.cluster.kv.put('a/1', '', call).then(() => 'done')))
  return { program, lines, network, write }
}

test('only the first calls of an outage wait, and it is reported once', async () => {
  const { program, lines, network, write } = scene()
  network.isDown = true
  const first = [write(), write()]
  await program.pass(3000)
  expect(first).toEqual([{ error: 'NO_LEADER' }, { error: 'NO_LEADER' }])
  network.sent = []
  for (let round = 0; round < 3; round++) {
    const later = write()
    await program.pass(0)
    expect(later).toEqual({ error: 'NO_LEADER' })
    await program.pass(20_000)
  }
  expect(network.sent).not.toContain('Put')
  network.isDown = false
  await program.pass(600)
  const after = [write(), write()]
  await program.pass(0)
  expect(after).toEqual([{ value: 'done' }, { value: 'done' }])
  expect(lines).toEqual([OUTAGE, RECOVERY])
})

test('one call that fails on a healthy cluster fails no other', async () => {
  const { program, lines, write } = scene()
  const probe = Promise.withResolvers<void>()
  program.once('Range', (send) => probe.promise.then(send))
  program.once('Put', async () => ({ status: status('unavailable', 'the connection was lost') }))
  const lost = write()
  await program.pass(0)
  const next = write()
  probe.resolve()
  await program.pass(0)
  expect([lost, next]).toEqual([{ error: 'OUTCOME_UNKNOWN' }, { value: 'done' }])
  expect(lines).toEqual(['a call to the cluster failed'])
})

test('a write that is lost with the leader fails no call during the election', async () => {
  const { program, lines, network, write } = scene()
  program.once('Put', async () => {
    network.isDown = true
    return LOST
  })
  const lost = write()
  await program.pass(500)
  const during = write()
  await program.pass(700)
  network.isDown = false
  await program.pass(800)
  expect([lost, during]).toEqual([{ error: 'OUTCOME_UNKNOWN' }, { value: 'done' }])
  expect(lines).toEqual(['a call to the cluster failed'])
})

test('probing ends without calls, and the same outage is not reported again', async () => {
  const { program, lines, network, write } = scene()
  network.isDown = true
  for (let round = 0; round < 2; round++) {
    write()
    await program.pass(35_000)
    network.sent = []
    await program.pass(5000)
    expect(network.sent).toEqual([])
  }
  network.isDown = false
  const after = write()
  await program.pass(0)
  expect([after, lines]).toEqual([{ value: 'done' }, [OUTAGE, RECOVERY]])
})

test('a lasting refusal is no outage, and is reported once a minute', async () => {
  const { program, lines, write } = scene()
  program.intercept = async () => ({ status: status('permissionDenied', 'permission denied') })
  for (let seconds = 0; seconds < 100; seconds += 10) {
    const refused = write()
    await program.pass(10_000)
    expect(refused).toEqual({ error: 'PERMISSION_DENIED' })
  }
  expect(lines).toEqual(['a call to the cluster failed', 'a call to the cluster failed'])
})

test('close completes a write that waits for the first probe', async () => {
  const { program, write } = scene()
  program.once('Range', (send) => program.rpc.pause(100).then(send))
  program.once('Put', async () => LOST)
  write()
  await program.pass(0)
  const waiting = write()
  await Promise.all([program.cluster.close(), program.pass(200)])
  expect(waiting).toEqual({ value: 'done' })
})
