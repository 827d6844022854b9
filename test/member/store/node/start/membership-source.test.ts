// The membership file as it changes, disappears and returns. A problem is no longer reported once
// it is fixed.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { clusterIdOf } from '../../../../../lib/contracts/identity.ts'
import { MembershipSource } from '../../../../../member/src/store/node/start/membership-source.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const PEER_URL = 'http://n1:2380'
const DOCUMENT = {
  schema: 1,
  cluster: 'test/one',
  token: 'token',
  phase: 'Running',
  clusterId: clusterIdOf('token', `n1=${PEER_URL}`),
  epoch: 3,
  initialCluster: `n1=${PEER_URL}`,
  members: [{ name: 'n1', ordinal: 0, incarnation: 1, state: 'Voter', peerUrl: PEER_URL }],
}
const SOUND = JSON.stringify(DOCUMENT)

test.each([
  ['cannot be read', undefined],
  ['is cut short', SOUND.slice(0, 40)],
])('a file that %s for a moment, and is back as it was, is usable again', async (_, between) => {
  const timers = new ManualTimers()
  let text: string | undefined = SOUND
  const read = (): Promise<string> =>
    text === undefined
      ? Promise.reject(Object.assign(new Error('not there'), { code: 'ENOENT' }))
      : Promise.resolve(text)
  const log = createLogger({ level: 'silent' })
  const source = new MembershipSource({ name: 'n1', read, timers, log, onChange: () => undefined })
  const look = async (): Promise<void> => {
    timers.advance(1000)
    await setImmediate()
  }
  await source.start()
  const usable = { epoch: 3, phase: 'Running', listed: 'Voter' }
  expect(source.status).toEqual(usable)
  text = between
  await look()
  expect(source.status).toEqual({ ...usable, problem: expect.any(String) as string })
  text = SOUND
  await look()
  expect(source.status).toEqual(usable)
  source.stop()
})

/** Returns a file whose reads finish only when the test supplies their text. */
function slowFile() {
  const timers = new ManualTimers()
  const reads: ((text: string) => Promise<void>)[] = []
  let changes = 0
  const source = new MembershipSource({
    name: 'n1',
    read: () =>
      new Promise((resolve) => {
        reads.push(async (text) => {
          resolve(text)
          await setImmediate()
        })
      }),
    timers,
    log: createLogger({ level: 'silent' }),
    onChange: () => changes++,
  })
  return { timers, reads, source, changes: () => changes }
}

test('a waiter is notified of the next change, and not of an unchanged file', async () => {
  const { timers, reads, source, changes } = slowFile()
  const started = source.start()
  await reads[0]!(SOUND)
  await started
  let heard = 0
  void source.changed().then(() => heard++)
  // A hung volume blocks only one read.
  timers.advance(10_000)
  expect(reads).toHaveLength(2)
  await reads[1]!(SOUND)
  expect([heard, changes()]).toEqual([0, 1])
  timers.advance(1000)
  await reads[2]!(JSON.stringify({ ...DOCUMENT, epoch: 4 }))
  expect([heard, changes(), source.status.epoch]).toEqual([1, 2, 4])
  // A document with an older epoch is not adopted.
  void source.changed().then(() => heard++)
  timers.advance(1000)
  await reads[3]!(SOUND)
  expect([source.found.document?.epoch, source.found.problem]).toEqual([
    4,
    'epoch fell from 4 to 3',
  ])
  void source.changed().then(() => heard++)
  source.stop()
  await setImmediate()
  expect([heard, timers.count]).toEqual([3, 0])
})

test('a stop while the file is read for the first time leaves nothing running', async () => {
  const { timers, reads, source } = slowFile()
  const started = source.start()
  source.stop()
  await reads[0]!(SOUND)
  await started
  expect(timers.count).toBe(0)
})
