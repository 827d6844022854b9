// An error names its call and the line that awaits it, and keeps the key out of logs.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { inspect } from 'node:util'
import { describe, expect, onTestFinished, test } from 'vitest'
import { status } from '../../../member/src/net/grpc/status.ts'
import { type Cluster, RaftbaseError } from '../../../member/src/sdk/index.ts'
import { Program } from './program.ts'

const KEY = 'session-id'
const CALLS: Record<string, (cluster: Cluster) => Promise<unknown>> = {
  'kv.get': ({ kv }) => kv.get(KEY),
  'kv.put': ({ kv }) => kv.put(KEY, 1),
  'kv.increment': ({ kv }) => kv.increment(KEY),
  'kv.delete': ({ kv }) => kv.delete({ prefix: KEY }),
  'kv.list': ({ kv }) => kv.list({ prefix: KEY }).next(),
  'transaction.get': ({ kv }) => kv.transaction((transaction) => transaction.get(KEY)),
  publish: (cluster) => cluster.publish(KEY, 1),
  lock: (cluster) => cluster.lock(KEY, ignore),
  watch: (cluster) => cluster.watch({ key: KEY, currentValuesFirst: true }).next(),
}

function ignore(): void {}

async function firstCaller(call: () => Promise<unknown>): Promise<void> {
  await call()
}

async function secondCaller(call: () => Promise<unknown>): Promise<void> {
  await call()
}

describe.for(['untraced', 'traced'])('two %s calls that fail together', (mode) => {
  test.for(Object.entries(CALLS))('each name %s and their own caller', async ([name, call]) => {
    if (mode === 'traced') subscribe('tracing:raftbase:call:error', ignore)
    onTestFinished(() => void unsubscribe('tracing:raftbase:call:error', ignore))
    const program = new Program()
    await program.cluster.kv.put('opens the session', 1)
    program.intercept = async () => ({ status: status('permissionDenied', 'refused') })
    const failures = [firstCaller, secondCaller].map((caller) =>
      caller(() => call(program.cluster)).catch((error: unknown) => error),
    )
    await program.pass(100)
    const errors = (await Promise.all(failures)) as RaftbaseError[]
    const expected = { code: 'PERMISSION_DENIED', call: name, message: `${name}: refused` }
    expect(errors).toMatchObject([expected, expected])
    const callers = errors.map(({ stack }) => stack!.match(/\w+Caller(?= .*test\.ts\S*:\d)/g))
    expect(callers).toEqual([['firstCaller'], ['secondCaller']])
    expect(errors.map(({ key }) => key)).toEqual([KEY, KEY])
    expect(inspect(errors) + JSON.stringify(errors)).not.toContain(KEY)
  })
})

test("the program's own errors and abort reasons reach it unchanged", async () => {
  const { cluster } = new Program()
  const calls = [
    (own: Error) => cluster.kv.get('a', { signal: AbortSignal.abort(own) }),
    (own: Error) => cluster.kv.transaction(() => Promise.reject(own)),
    (own: Error) => cluster.lock('a', () => Promise.reject(own)),
  ]
  for (const call of calls) {
    const own = new RaftbaseError('NOT_FOUND', 'own')
    await expect(call(own)).rejects.toBe(own)
    expect(own.message).toBe('own')
  }
})
