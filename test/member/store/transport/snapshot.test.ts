// Snapshots use a separate connection, and arrive completely or not at all, one at a time, and with
// backpressure (F39).

import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { SNAPSHOT_PATH, helloFields } from '../../../../member/src/store/transport/handshake.ts'
import { DEFAULT_TRANSPORT_LIMITS } from '../../../../member/src/store/transport/options.ts'
import { eventually } from '../../../support/eventually.ts'
import { countHeld } from '../../../support/garbage.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { addressOf, heartbeat, introduce, memberId, startCluster, startMember } from './harness.ts'
import { closed, identityOf, rawConnect, startAcceptor, startProxy, welcome } from './raw-peer.ts'

const CHUNK_BYTES = 256 * 1024
const NEVER = new AbortController().signal

async function* pieces(
  count: number,
  onPiece: (index: number) => void = () => {},
): AsyncGenerator<Uint8Array> {
  for (let index = 0; index < count; index++) {
    onPiece(index)
    yield new Uint8Array(CHUNK_BYTES).fill(index + 1)
  }
}

async function* corrupt(): AsyncGenerator<Uint8Array> {
  yield* pieces(3)
  throw new RaftbaseError('SNAPSHOT_CORRUPT', 'checksum differs')
}

async function drain(chunks: AsyncIterable<Uint8Array>): Promise<number> {
  let bytes = 0
  for await (const chunk of chunks) bytes += chunk.length
  return bytes
}

/** The error that `promise` rejects with. */
async function failure(promise: Promise<unknown>): Promise<RaftbaseError> {
  const error: unknown = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  )
  if (!(error instanceof RaftbaseError)) throw new Error(`expected a failure: ${String(error)}`)
  return error
}

test('50 MB arrive byte for byte, and the sender learns that they are kept', async () => {
  const [a, b] = await startCluster(2)
  const sent = createHash('sha256')
  const received = createHash('sha256')
  let kept = false
  b!.handler.takeSnapshot = async (from, chunks) => {
    expect(from).toBe(a!.id)
    for await (const chunk of chunks) received.update(chunk)
    await new Promise((resolve) => setImmediate(resolve))
    kept = true
  }
  async function* source(): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces(200)) {
      sent.update(piece)
      yield piece
    }
  }
  await a!.transport.sendSnapshot(b!.id, source(), NEVER)
  expect(kept).toBe(true)
  expect(received.digest('hex')).toBe(sent.digest('hex'))
})

test('a receiver that is slow holds the sender back, and messages pass meanwhile (F39)', async () => {
  const [a, b] = await startCluster(2)
  let produced = 0
  const { promise: held, resolve: release } = Promise.withResolvers<void>()
  b!.handler.takeSnapshot = async (_from, chunks) => {
    await held
    await drain(chunks)
  }
  const sending = a!.transport.sendSnapshot(
    b!.id,
    pieces(400, (index) => (produced = index)),
    NEVER,
  )
  await eventually('the first pieces', () => produced > 0)
  for (let i = 1; i <= 20; i++) {
    a!.transport.send([heartbeat({ from: a!.id, to: b!.id }, i)])
    await eventually('a heartbeat', () => b!.handler.messages.length === i)
  }
  // Only two sockets' buffers have filled, not 100 MB.
  expect(produced).toBeLessThan(200)
  release()
  await sending
  expect(produced).toBe(399)
})

test('a second snapshot is refused while one arrives, and taken afterwards', async () => {
  const [a, b, c] = await startCluster(3)
  const { promise: held, resolve: release } = Promise.withResolvers<void>()
  let arriving = 0
  c!.handler.takeSnapshot = async (_from, chunks) => {
    arriving++
    await held
    await drain(chunks)
  }
  const first = a!.transport.sendSnapshot(c!.id, pieces(2), NEVER)
  await eventually('the first', () => arriving === 1)
  const refused = await failure(b!.transport.sendSnapshot(c!.id, pieces(2), NEVER))
  expect(refused.code).toBe('SNAPSHOT_REFUSED')
  expect(refused.details).toMatchObject({ status: 409, reason: 'busy' })
  expect(arriving).toBe(1)
  release()
  await first
  await b!.transport.sendSnapshot(c!.id, pieces(2), NEVER)
  expect(arriving).toBe(2)
})

test.each([
  { when: 'before the first byte', pieces: 400, read: 0 },
  { when: 'half-way', pieces: 400, read: 20 },
  { when: 'at the end', pieces: 3, read: 3 },
])('a receiver that fails $when reports why', async ({ pieces: count, read }) => {
  const [a, b] = await startCluster(2)
  b!.handler.takeSnapshot = async (_from, chunks) => {
    let pending = read * CHUNK_BYTES
    if (pending > 0) {
      for await (const chunk of chunks) {
        pending -= chunk.length
        if (pending <= 0) break
      }
    }
    throw new RaftbaseError('NO_SPACE', 'disk is full')
  }
  const error = await failure(a!.transport.sendSnapshot(b!.id, pieces(count), NEVER))
  expect([error.code, error.details['detail']]).toEqual(['NO_SPACE', 'disk is full'])
  // The failure does not block the next snapshot.
  b!.handler.takeSnapshot = async (_from, chunks) => {
    await drain(chunks)
  }
  await a!.transport.sendSnapshot(b!.id, pieces(1), NEVER)
})

test('an aborted snapshot ends on both sides, and the source is closed', async () => {
  const [a, b] = await startCluster(2)
  let received = 0
  let broken: unknown
  b!.handler.takeSnapshot = async (_from, chunks) => {
    try {
      for await (const chunk of chunks) received += chunk.length
    } catch (error) {
      broken = error
      throw error
    }
  }
  let sourceClosed = false
  async function* source(): AsyncGenerator<Uint8Array> {
    try {
      while (true) {
        yield new Uint8Array(CHUNK_BYTES)
        await new Promise((resolve) => setImmediate(resolve))
      }
    } finally {
      sourceClosed = true
    }
  }
  const abort = new AbortController()
  const sending = a!.transport.sendSnapshot(b!.id, source(), abort.signal)
  const ended = sending.catch((error: unknown) => error)
  await eventually('a megabyte', () => received > 1_000_000)
  const reason = new Error('leadership lost')
  abort.abort(reason)
  expect(await ended).toBe(reason)
  await eventually('both ends', () => broken !== undefined && sourceClosed)
  expect(broken).toMatchObject({ code: 'PEER_UNREACHABLE' })
  b!.handler.takeSnapshot = async (_from, chunks) => {
    await drain(chunks)
  }
  await a!.transport.sendSnapshot(b!.id, pieces(1), NEVER)
})

test('a source that fails half-way leaves no snapshot behind', async () => {
  const [a, b] = await startCluster(2)
  let outcome = 'none'
  b!.handler.takeSnapshot = async (_from, chunks) => {
    try {
      await drain(chunks)
      outcome = 'whole'
    } catch (error) {
      outcome = 'broken'
      throw error
    }
  }
  const error = await failure(a!.transport.sendSnapshot(b!.id, corrupt(), NEVER))
  expect(error.code).toBe('SNAPSHOT_CORRUPT')
  await eventually('the receiver', () => outcome !== 'none')
  expect(outcome).toBe('broken')
})

test('a transfer that stops moving is given up on both sides at their idle limits (F39)', async () => {
  // Each side has its own time, so that its own limit ends the transfer and not the other's reset.
  const [sender, receiver] = [new ManualTimers(), new ManualTimers()]
  const a = await startMember({ number: 1, timers: sender, limits: { snapshotIdleMs: 700 } })
  const b = await startMember({ number: 2, timers: receiver, limits: { snapshotIdleMs: 3000 } })
  const proxy = await startProxy(b.port)
  a.transport.setPeers([addressOf(b, proxy.url)])
  b.transport.setPeers([addressOf(a)])
  let received = 0
  let broken: unknown
  b.handler.takeSnapshot = async (_from, chunks) => {
    try {
      for await (const chunk of chunks) {
        received += chunk.length
        if (received > 2_000_000) proxy.freeze()
      }
    } catch (error) {
      broken = error
      throw error
    }
  }
  const failed = failure(a.transport.sendSnapshot(b.id, pieces(4000), NEVER))
  await eventually('the freeze', () => received > 2_000_000)
  sender.advance(700)
  const error = await failed
  expect([error.code, error.details['reason']]).toEqual(['PEER_UNREACHABLE', 'timeout'])
  receiver.advance(3000)
  await eventually('the receiver', () => broken !== undefined)
  // The frozen proxy does not pass on that the sender has gone.
  expect(broken).toMatchObject({ code: 'PEER_UNREACHABLE', details: { reason: 'timeout' } })
  await proxy.close()
})

test('each wait of a snapshot has its own limit, and a busy side is waited for (F39)', async () => {
  const { snapshotIdleMs, snapshotInstallMs } = DEFAULT_TRANSPORT_LIMITS
  // Longer than a handshake may take, too.
  const pauseMs = snapshotIdleMs + 1
  const [sender, receiver] = [new ManualTimers(), new ManualTimers()]
  const limits = { keepAliveMs: 1e9, keepAliveTimeoutMs: 2e9 }
  const a = await startMember({ number: 1, limits, timers: sender })
  const b = await startMember({ number: 2, limits, timers: receiver })
  introduce([a, b])
  await eventually('up', () => a.handler.events.length === 1)
  async function* slowSource(): AsyncGenerator<Uint8Array> {
    for (let i = 0; i < 2; i++) {
      await Promise.resolve()
      sender.advance(pauseMs)
      yield* pieces(3)
    }
  }
  for (const isKept of [true, false]) {
    const arrived = Promise.withResolvers<void>()
    const installed = Promise.withResolvers<void>()
    b.handler.takeSnapshot = async (_from, chunks) => {
      for await (const _ of chunks) receiver.advance(pauseMs)
      arrived.resolve()
      await installed.promise
    }
    const sending = a.transport.sendSnapshot(b.id, slowSource(), NEVER)
    await Promise.race([arrived.promise, sending])
    sender.advance(isKept ? pauseMs : snapshotInstallMs)
    if (isKept) installed.resolve()
    const reason = isKept ? undefined : 'timeout'
    const error = await sending.catch((thrown: unknown) => thrown as RaftbaseError)
    expect(error?.details['reason']).toBe(reason)
    installed.resolve()
  }
})

test('a snapshot is refused for a wrong identity before a byte of it is sent (X2)', async () => {
  const a = await startMember({ number: 1, identity: { clusterId: '00000000000000c2' } })
  const b = await startMember({ number: 2 })
  a.transport.setPeers([addressOf(b)])
  b.transport.setPeers([addressOf(a)])
  let produced = 0
  const error = await failure(
    a.transport.sendSnapshot(
      b.id,
      pieces(5, () => produced++),
      NEVER,
    ),
  )
  expect(error.code).toBe('CLUSTER_MISMATCH')
  expect(produced).toBe(0)
})

test('a snapshot to an unreachable or unknown peer fails', async () => {
  const a = await startMember({ number: 1, limits: { handshakeTimeoutMs: 200 } })
  const deaf = await startAcceptor({ answer: welcome(identityOf(3)), reads: true })
  a.transport.setPeers([
    { id: memberId(2), name: 'n2', peerUrls: ['http://127.0.0.1:1'] },
    { id: memberId(3), name: 'n3', peerUrls: [deaf.url] },
  ])
  for (const to of [2, 3, 4]) {
    const error = await failure(a.transport.sendSnapshot(memberId(to), pieces(1), NEVER))
    expect([to, error.code]).toEqual([to, 'PEER_UNREACHABLE'])
  }
  const aborted = AbortSignal.abort(new Error('before'))
  await expect(a.transport.sendSnapshot(memberId(2), pieces(1), aborted)).rejects.toThrow('before')
  await deaf.close()
})

test.each([
  { what: 'a body that ends without its last chunk', ends: true, reason: 'closed' },
  { what: 'a body that stops arriving', ends: false, reason: 'timeout' },
])('$what fails the snapshot', async ({ ends, reason }) => {
  const b = await startMember({ number: 2, limits: { snapshotIdleMs: ends ? 20_000 : 100 } })
  b.transport.setPeers([{ id: memberId(1), name: 'n1', peerUrls: [] }])
  let outcome: unknown
  b.handler.takeSnapshot = async (_from, chunks) => {
    try {
      await drain(chunks)
      outcome = 'whole'
    } catch (error) {
      outcome = error
      throw error
    }
  }
  const socket = await rawConnect(b.port)
  const fields = { Host: 'x', 'Transfer-Encoding': 'chunked', ...helloFields(identityOf(1), b.id) }
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`)
  socket.write(`POST ${SNAPSHOT_PATH} HTTP/1.1\r\n${lines.join('')}\r\n3\r\nabc\r\n`)
  if (ends) socket.end()
  await eventually('an outcome', () => outcome !== undefined)
  expect(outcome).toMatchObject({ code: 'PEER_UNREACHABLE', details: { reason } })
  await closed(socket)
})

test.each([
  ['sends', 'SHUTTING_DOWN'],
  ['receives', 'PEER_UNREACHABLE'],
])('a member that %s a snapshot stops at once, and it ends on both sides', async (side, code) => {
  const [a, b] = await startCluster(2)
  let broken = false
  let received = 0
  b!.handler.takeSnapshot = async (_from, chunks) => {
    try {
      for await (const chunk of chunks) received += chunk.length
    } catch (error) {
      broken = true
      throw error
    }
  }
  const sending = failure(a!.transport.sendSnapshot(b!.id, pieces(100_000), NEVER))
  await eventually('the first bytes', () => received > 0)
  await (side === 'sends' ? a! : b!).transport.stop(600_000)
  expect((await sending).code).toBe(code)
  await eventually('the receiver', () => broken)
})

test('the sender does not keep the chunks that it has sent', async () => {
  const [a, b] = await startCluster(2)
  b!.handler.takeSnapshot = async (_from, chunks) => {
    await drain(chunks)
  }
  const sent: WeakRef<object>[] = []
  let heldCount: number | undefined
  async function* source(): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces(20)) {
      sent.push(new WeakRef(piece))
      yield piece
    }
    heldCount = await countHeld(sent.slice(0, 15))
  }
  await a!.transport.sendSnapshot(b!.id, source(), NEVER)
  expect(heldCount).toBe(0)
})
