// Tests the events that a program gets from its member's thread. The test plays the thread.

import { EventEmitter } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { serializeError } from '../../../../member/src/sdk/embed/serialized-error.ts'
import type { MemberLogger } from '../../../../member/src/sdk/embed/logger.ts'
import { EmbeddedMember } from '../../../../member/src/sdk/embed/member.ts'
import { unpack } from '../../../../member/src/sdk/embed/port-codec.ts'
import type { FromMember, MemberState } from '../../../../member/src/sdk/embed/port-messages.ts'
import { MEMBER_IDS, MemoryMemberNode } from '../../../support/memory-member-node.ts'

function scene(logger?: MemberLogger) {
  const thread = Object.assign(new EventEmitter(), {
    postMessage: vi.fn<(batch: readonly unknown[]) => void>(),
  })
  const options = {
    name: 'n1',
    logger,
    account: undefined,
    joinAccount: undefined,
    credentials: () => ({}),
  }
  const member = new EmbeddedMember(thread, options)
  return { member, thread, tell: (message: FromMember) => thread.emit('message', [message]) }
}

test('`change` is emitted exactly when role, term, leader, members or readiness change', () => {
  const { member, tell } = scene()
  const node = new MemoryMemberNode()
  const usual: MemberState = { status: node.status(), members: node.nodes(), isReady: true }
  const having = (fields: Partial<MemberState['status']>): MemberState => ({
    ...usual,
    status: { ...usual.status, ...fields },
  })
  const states = [
    having({ role: 'follower' }),
    having({ term: 9 }),
    having({ leader: MEMBER_IDS[1] }),
    having({ state: 'stopping' }),
    { ...usual, members: [] },
    { ...usual, isReady: false },
  ].flatMap((state) => [state, usual])
  const emitted: MemberState[] = []
  member.events.on('change', (state) => emitted.push(state))
  const later = having({ revision: 99 })
  for (const state of [...states, later]) tell({ type: 'state', state })
  expect([emitted, member.state]).toEqual([states, later])
})

test('a failed thread is reported once, with its first failure, and all waiting calls end', async () => {
  const { member, thread, tell } = scene()
  const failures: Error[] = []
  member.events.on('failed', (error) => failures.push(error))
  const ends = Promise.allSettled([member.kv.put('a', ''), member.watch().next(), member.closed])
  await setImmediate()
  const error = { code: 'DISK_FAILED', message: 'i/o', details: {}, stack: undefined }
  tell({ type: 'failed', error })
  thread.emit('error', new Error('later'))
  thread.emit('exit')
  // The write has not left yet, so it was certainly not applied.
  const codes = ['SHUTTING_DOWN', 'SHUTTING_DOWN', 'DISK_FAILED']
  expect(await ends).toMatchObject(codes.map((code) => ({ reason: { code } })))
  expect(failures).toMatchObject([{ code: 'DISK_FAILED' }])
  await member.close()
})

test('dropped log lines are counted separately each time that the logger fails', () => {
  const lines: unknown[] = []
  const write = (fields: object, message: string): void => {
    if (message === 'dropped') throw new Error('full')
    lines.push('droppedCount' in fields ? fields.droppedCount : message)
  }
  const { tell } = scene({ debug: write, info: write, warn: write, error: write })
  for (const msg of ['dropped', 'dropped', 'a', 'b', 'dropped', 'c']) {
    tell({ type: 'log', line: JSON.stringify({ level: 'info', msg }) })
  }
  expect(lines).toEqual(['a', 2, 'b', 'c', 1])
})

test('the calls of one turn reach the thread in one message', async () => {
  const { member, thread } = scene()
  void member.kv.get('a')
  for (let i = 0; i < 20; i++) await Promise.resolve()
  void member.kv.put('b', '1')
  await setImmediate()
  expect(thread.postMessage.mock.calls.map(([batch]) => unpack(batch).length)).toEqual([2])
})

test('`closed` and `close()` do not wait for a disk that hangs', async () => {
  const { member, tell } = scene()
  const details = { stalledMs: 30_001 }
  const error = serializeError(new RaftbaseError('DISK_FAILED', 'it hangs', { details }))
  tell({ type: 'failed', error })
  await member.close()
  await expect(member.closed).rejects.toMatchObject({ code: 'DISK_FAILED' })
})
