// Tests the adapters with the promise of a cluster: before it settles, and after it has rejected.

import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { ClusterHandle } from '../../../../member/src/sdk/adapters/cluster-handle.ts'
import { KeyvRaftbase } from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import { NestThrottlerStorage } from '../../../../member/src/sdk/adapters/rate-limit/nest.ts'
import { SessionStore } from '../../../../member/src/sdk/adapters/session/session.ts'
import type { Cluster } from '../../../../member/src/sdk/cluster.ts'
import { eventually } from '../../../support/eventually.ts'
import { FailingProgram } from './support/failing-program.ts'

const PATIENT = { timeoutMs: 60_000 }

test('calls start in their order around the moment at which the cluster opens', async () => {
  const { promise, resolve } = Promise.withResolvers<Cluster>()
  const started: number[] = []
  const call = (n: number) => handle.whenOpen(PATIENT.timeoutMs, async () => started.push(n))
  const justBefore = promise.then(() => call(3))
  const handle = new ClusterHandle('test', promise)
  const calls = [call(1), call(2), justBefore, promise.then(() => call(4))]
  resolve(new FailingProgram().cluster)
  await Promise.all(calls)
  expect(started).toEqual([1, 2, 3, 4])
})

test('a read sees the write before it, although neither was awaited', async () => {
  const opening = Promise.resolve(new FailingProgram().cluster)
  const cache = new KeyvRaftbase(opening, PATIENT)
  const sessions = new SessionStore(opening, PATIENT)
  const calls = [cache.set('a', 'old'), cache.set('a', 'new'), cache.get('a')]
  const session = sessions.get('ada')
  expect(await Promise.all([...calls, session])).toEqual([true, true, 'new', null])
})

test('a slow start is an outage, whose refused calls are never made', async () => {
  const program = new FailingProgram()
  const { promise, resolve } = Promise.withResolvers<Cluster>()
  const storage = new NestThrottlerStorage(promise, program.options)
  await expect(storage.increment('ada', 1000)).rejects.toMatchObject({
    code: 'TIMEOUT',
    statusCode: 503,
  })
  await eventually(() => program.logged.length > 0)
  resolve(program.cluster)
  await eventually(() => program.logged.includes('the cluster is available again'))
  expect(await storage.increment('ada', 1000)).toMatchObject({ totalHits: 1 })
})

test('only a limited number of calls wait', async () => {
  const handle = new ClusterHandle('test', Promise.resolve(new FailingProgram().cluster))
  const calls = Array.from({ length: 10_001 }, () => handle.whenOpen(60_000, async () => 'done'))
  const outcomes = await Promise.allSettled(calls)
  expect(outcomes.findIndex(({ status }) => status === 'rejected')).toBe(10_000)
})

test.each([
  ['TIMEOUT', 'no peers', () => Promise.reject(new RaftbaseError('TIMEOUT', 'no peers'))],
  ['CONFIG_INVALID', 'no secret', () => Promise.reject(new Error('no secret'))],
  ['INVALID_ARGUMENT', 'a member or a client', () => Promise.resolve(undefined as never)],
])('a failure to open is reported, and is %s instead of a miss', async (code, reason, open) => {
  const { options, logged } = new FailingProgram()
  const cache = new KeyvRaftbase(open(), { ...options, ...PATIENT })
  const message: unknown = expect.stringMatching(`could not be opened.*${reason}`)
  await expect(cache.get('waiting')).rejects.toMatchObject({ code, message })
  await expect(cache.get('later')).rejects.toMatchObject({ code, message })
  expect(logged).toHaveLength(1)
})
