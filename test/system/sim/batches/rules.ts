// The rules of member/proto/batch.proto, each as a scenario. batches.test.ts runs them, and so do
// the mutants of mutants.ts.

import assert from 'node:assert/strict'
import { SESSION_LIMITS } from '../../../../member/src/store/apply/client-sessions.ts'
import {
  type BatchBody,
  decodeWrite,
  encodeRequest,
  type RequestBody,
} from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import type { AuthChange } from '../../../../member/src/store/auth/auth-store.ts'
import { atOnce } from '../../../../member/src/store/mvcc/store.ts'
import { hashState } from '../../../../member/src/store/node/state-check/state-hash.ts'
import type { BatchCall } from '../../../../member/src/wire/batch.gen.ts'
import { stateOf } from '../../../support/snapshot-files.ts'
import { BatchRig, get, increment, put, remove, rewrite, take } from './rig.ts'

const MEGABYTE = 'x'.repeat(1_000_000)
const FULL = 'database space exceeded'

export const RULES = {
  async 'calls keep their order and results, and copies change nothing'() {
    const rig = await BatchRig.started()
    const calls = [
      get('n'),
      increment('n'),
      put('t', 'a', { ttlMs: 60_000 }),
      increment('t'),
      put('', ''),
      increment('n'),
    ]
    const results = '"2", 1@2, @3, notCounter, key is not provided, 2@4'
    const copies = await Promise.all([0, 1, 2].map((via) => rig.send(2, calls, { via })))
    assert.deepEqual(copies, [results, results, results])
    assert.deepEqual(rig.counted.slice(0, 4), [
      'Range 0',
      'Increment 0',
      'Increment 3',
      'Increment 0',
    ])
    assert.ok(rig.state.store.get(Buffer.from('t'))!.deadlineMs! > rig.state.timeMs)
    assert.equal(await rig.send(1, [remove('t')]), 'deleted 1')
    rig.cluster.kill(rig.cluster.leader)
    const via = rig.cluster.hosts.indexOf(await rig.cluster.agreedLeader())
    assert.equal(await rig.send(2, calls, { via }), results)
    assert.equal(await rig.send(4, [increment('n')], { via, oldestAwaited: 4 }), '3@6')
    for (const late of [2, 3])
      assert.equal(await rig.send(late, [increment('n')], { via }), 'resultForgotten')
    assert.equal(await rig.send(5, [increment('n')], { via, session: 1 }), 'forgotten')
    const { appliedIndex } = rig.state
    assert.equal(await rig.send(0, [get('n'), get('')], { via, session: 0 }), '"3", alone')
    assert.equal(rig.state.appliedIndex, appliedIndex)
  },

  async 'a read sees a write that its member has not applied yet'() {
    const rig = await BatchRig.started()
    const via = rig.cluster.hosts.indexOf(rig.cluster.leader)
    await rig.send(1, [put('a', 'new')], { via })
    assert.equal(await rig.send(0, [get('a')], { via: (via + 1) % 3 }), '"new"')
  },

  async "the log decides between one member's refusal and another's consent"() {
    const rig = await BatchRig.started({ requestBytesMax: 100 })
    const calls = [put('a', 'x'.repeat(2000)), put('b', 'x'.repeat(900)), put('c', 'x'.repeat(900))]
    for (const via of [0, 1])
      assert.equal(await rig.send(1, calls, { via }), 'request is too large, @2, @3')
    for (const via of [1, 0]) assert.equal(await rig.send(2, calls, { via }), '@4, @5, @6')
  },

  async 'each write meets the quota by itself, and deletes work under NOSPACE'() {
    const rig = await BatchRig.started({ quotaBytes: 100_000, hasStickyAlarms: true })
    const cached = Array.from({ length: 9 }, (_, i) =>
      put(`c${i}`, 'x'.repeat(4000), { disposable: 1 }),
    )
    await rig.send(1, cached)
    assert.equal(rig.state.store.keyCount, 5)
    const [a, b] = [put('a', 'x'.repeat(55_000)), put('b', 'x'.repeat(55_000))]
    assert.equal(await rig.send(2, [a, b]), `@11, ${FULL}`)
    assert.equal(await rig.send(3, [b, remove('a'), put('d', '')]), `${FULL}, deleted 1, ${FULL}`)
    assert.ok(rig.state.alarms.has('NOSPACE'))
    assert.equal(await rig.send(4, [remove('c8')], { via: 1 }), 'deleted 1')
  },

  async 'a batch copies a bounded amount of stored values'() {
    const rig = await BatchRig.started()
    await rig.send(1, [put('a', MEGABYTE)])
    const calls = [...Array.from({ length: 6 }, () => rewrite('a')), remove('a')]
    assert.equal(await rig.send(2, calls), '@3, @4, @5, @6, @7, too many requests, deleted 1')
  },

  async 'a write of a range is applied once, and every member keeps its result'() {
    const rig = await BatchRig.started()
    const puts = [put('a1', '1'), put('a2', '2')]
    await rig.send(1, puts)
    assert.equal(await rig.send(2, [take('a', 'b')]), '"12"')
    await rig.send(3, puts)
    assert.equal(await rig.send(2, [take('a', 'b'), get('a1')], { via: 1 }), '"12", "1"')
    await rig.checkAgreement()
  },

  async 'a result that is too large to keep reaches only the first copy'() {
    const rig = await BatchRig.started()
    const names = ['a', 'b', 'c', 'd']
    for (const [i, name] of names.entries()) await rig.send(i, [put(name, MEGABYTE)])
    assert.equal(await rig.send(0, [get('a'), get('b'), get('e')]), '1000000 bytes, alone, ""')
    const calls = [...names.map((name) => take(name)), increment('n')]
    const kept = '1000000 bytes, '.repeat(3)
    assert.equal(await rig.send(5, calls), `${kept}1000000 bytes, 1@10`)
    assert.equal(await rig.send(5, calls), `${kept}resultForgotten, 1@10`)
  },

  async "each call needs its permission, and nobody gets another user's results"() {
    const rig = await BatchRig.started()
    const key = Buffer.from('a')
    const changes = ['root', 'ann', 'bob'].flatMap((user): AuthChange[] => [
      { action: 'addUser', user, passwordHash: key, hasNoPassword: true },
      { action: 'addRole', role: user },
      { action: 'grantRole', user, role: user },
    ])
    const permission = { type: 'readWrite', key, rangeEnd: Buffer.from('b') } as const
    changes.push({ action: 'grantPermission', role: 'ann', permission }, { action: 'enable' })
    for (const change of changes) await rig.propose({ type: 'auth', change })
    const calls = [increment('a'), increment('b'), get('a'), get('b')]
    assert.equal(await rig.send(1, calls), 'batch: 3')
    for (const via of [0, 1]) {
      assert.equal(
        await rig.send(1, calls, { via, user: 'ann' }),
        '1@2, permission denied, "1", alone',
      )
      assert.equal(
        await rig.send(1, calls, { via, user: 'bob' }),
        'resultForgotten, resultForgotten, alone, alone',
      )
    }
    assert.equal(await rig.send(2, [remove('a', 'c')], { user: 'ann' }), 'permission denied')
    assert.equal(rig.state.revisions.describe(2)?.user, 'ann')
  },

  async 'a batch beyond a limit or the feature level is not proposed'() {
    const rig = await BatchRig.started()
    const { appliedIndex } = rig.state
    const one = increment('n')
    const many = Array.from({ length: 513 }, () => one)
    for (const calls of [many, [one, put('a', MEGABYTE)], [one, take('a', 'b')]]) {
      assert.equal(await rig.send(1, calls), 'batch: 3')
    }
    for (const placed of [
      { position: 1, read: get('a') },
      { position: 0, read: one },
    ]) {
      assert.equal(await rig.send(1, [one], { placed: [placed] }), 'batch: 3')
    }
    const last = Number.MAX_SAFE_INTEGER
    for (const [sequence, oldestAwaited] of [
      [1024, 0],
      [1, 2],
      [last, last],
    ] as const) {
      assert.equal(await rig.send(sequence, [one], { oldestAwaited }), 'batch: 3')
    }
    assert.equal(await rig.send(1, [{ ...one, kind: 99 }]), 'batch: 13')
    assert.equal(rig.state.appliedIndex, appliedIndex)
    const mixed = await BatchRig.started({ knownLevel: 3 })
    const { status } = await mixed.request({ via: 1 })
    assert.deepEqual([status.code, status.details], [12, { reason: 'levelTooLow' }])
  },

  'sessions are in snapshots, restores and the state check'() {
    const [log, other] = [new Log(), new Log()]
    const batch = log.open(1)
    other.open(2)
    assert.notEqual(log.hash, other.hash)
    const first = log.apply(batch)
    log.restart()
    const { members, confState } = log.state
    log.state = log.state.forNewCluster({
      members: [...members.values()],
      confState,
      raiseRevisionBy: 0,
      compacts: true,
    })
    assert.deepEqual(log.apply(batch), { ...first, outcomes: undefined })
  },

  'results and sessions expire through the log, and nothing revives them'() {
    const log = new Log()
    const batch = log.open(1)
    log.apply(batch)
    log.pass(SESSION_LIMITS.stepMs)
    log.apply(batch)
    for (let steps = 0; steps < 100; steps++) log.pass(SESSION_LIMITS.resultsIdleMs / 100 - 1)
    assert.ok(log.keptBytes > 0)
    log.pass(100)
    assert.equal(log.keptBytes, 0)
    log.pass(100 * SESSION_LIMITS.sessionIdleMs)
    assert.equal(log.apply(batch).type, 'batch')
    for (let hours = 0; hours < 24; hours++) log.pass(SESSION_LIMITS.stepMs)
    log.restart()
    const forgotten = { type: 'sessionForgotten', idleMs: 22_000 }
    assert.deepEqual(log.apply(batch), forgotten)
    log.open(1)
    assert.deepEqual(log.apply(batch), forgotten)
    assert.equal(log.state.store.revision, 2)
  },

  'many clients displace the least recently used results and sessions'() {
    const log = new Log()
    const [busy, idle] = [log.open(1), log.open(2)]
    for (const ms of [700, 60_000, -60_000, 60_000]) log.pass(ms)
    for (let client = 3; client < 23; client++)
      log.apply(log.open(client, [put('a', MEGABYTE), take('a')]))
    assert.equal(Math.floor(log.keptBytes / MEGABYTE.length), 16)
    log.apply(busy)
    for (let client = 23; client <= SESSION_LIMITS.sessions + 1; client++) log.open(client, [])
    log.restart()
    assert.deepEqual(log.apply(idle), { type: 'sessionForgotten', idleMs: 700 })
    assert.equal(log.apply(busy).type, 'batch')
  },

  'a client that never acknowledges stays within its bytes'() {
    const log = new Log()
    const batch = { ...log.open(1), writes: [{ refusal: new Uint8Array(100_000) }] }
    for (let sequence = 0; sequence < 50; sequence++) log.apply({ ...batch, sequence })
    assert.ok(log.keptBytes <= SESSION_LIMITS.sessionBytes)
  },
} satisfies Record<string, () => Promise<void> | void>

export type BatchRule = keyof typeof RULES

/** Applies entries to one state machine, at times that the test chooses. */
class Log {
  state: StateMachine
  #timeMs = 1000

  constructor() {
    const { members, confState } = stateOf([])
    this.state = new StateMachine({
      members: Array.from(members.values(), (one) => ({ ...one, level: 4 })),
      confState,
    })
    this.apply({ type: 'finalize', level: 4, epoch: undefined })
  }

  get hash(): string {
    return atOnce(hashState(this.state))
  }

  get keptBytes(): number {
    const batches = this.state.clientSessions.capture()!.sessions.flatMap((one) => one.batches)
    return batches.reduce((sum, { results }) => sum + results.length, 0)
  }

  apply(request: RequestBody) {
    const data = encodeRequest({
      origin: 'a'.repeat(16),
      sequence: 1,
      request,
      timeMs: this.#timeMs,
    })
    return this.state.applyNormal(this.state.appliedIndex + 1, 1, data)!.outcome
  }

  /** Opens a session, and returns its first batch. */
  open(number: number, calls: readonly BatchCall[] = [increment('n')]): BatchBody {
    const client = number.toString(16).padStart(16, '0')
    const empty = {
      type: 'batch',
      client,
      session: 0,
      sequence: 1,
      oldestAwaited: 0,
      writes: [],
    } as const
    const opened = this.apply(empty)
    assert.ok(opened.type === 'sessionOpened')
    return {
      ...empty,
      session: opened.session,
      writes: calls.map((call) => ({ call, request: decodeWrite(call) })),
    }
  }

  pass(ms: number): void {
    this.#timeMs += ms
    this.apply({ type: 'expire' })
  }

  restart(): void {
    const { hash } = this
    const restorer = new StateMachineRestorer()
    for (const chunk of this.state.capture().chunks()) restorer.addChunk(chunk)
    this.state = restorer.finish()
    assert.equal(this.hash, hash)
  }
}
