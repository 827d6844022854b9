// Tests a machine whose watch stalls until the history that it missed is compacted. It resumes from
// another program's snapshot.

import { expect, onTestFinished, test } from 'vitest'
import { systemTimers } from '../../../../lib/clock.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../../member/src/client/rpc-client.ts'
import type { Channel, Listener } from '../../../../member/src/client/channel.ts'
import { Http2Channel } from '../../../../member/src/client/http2-channel.ts'
import { Keys } from '../../../../member/src/sdk/keys.ts'
import { Machine } from '../../../../member/src/sdk/machine/machine.ts'
import { startMember } from '../../../../member/src/sdk/index.ts'
import { status } from '../../../../member/src/net/grpc/status.ts'
import { settingsOf } from '../embed/support/embedded.ts'

const SUM = {
  name: 'sum',
  version: 1,
  initial: () => ({ sum: 0 }),
  apply: (state: { sum: number }, add: number) => (state.sum += add),
}
/** Each command leaves a snapshot. */
const SNAPSHOT_EVERY = 1

/** Forwards all requests, but drops watch responses while `isDeaf` is set. */
class DeafChannel extends Http2Channel implements Channel {
  isDeaf = false
  #listeners: Listener[] = []

  override listen(path: string, request: Uint8Array, listener: Listener) {
    this.#listeners.push(listener)
    return super.listen(path, request, {
      message: (bytes) => {
        if (!this.isDeaf && this.#listeners.includes(listener)) listener.message(bytes)
      },
      ended: (ending) => listener.ended(ending),
    })
  }

  hearAgain(): void {
    this.isDeaf = false
    const lost = status('unavailable', 'the connection was lost')
    for (const listener of this.#listeners.splice(0)) listener.ended(lost)
  }
}

test("a lagging machine reports its command's outcome as unknown, and reaches the common state", async () => {
  const [settings] = await settingsOf(1)
  await using member = await startMember(settings)
  const endpoints = [String(settings!.clientUrl)]
  const open = async (): Promise<[Machine<{ sum: number }, number, number>, DeafChannel]> => {
    const channel = new DeafChannel({ endpoints, credentials: {}, timers: systemTimers, first: 0 })
    onTestFinished(() => channel.close())
    const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
    return [await Machine.open(rpc, new Keys(rpc), SUM, { snapshotEvery: SNAPSHOT_EVERY }), channel]
  }
  const [behind, channel] = await open()
  const [other] = await open()
  expect(await behind.propose(1)).toBe(1)
  channel.isDeaf = true
  const applied = behind.subscribe()
  const lost = behind.propose(2)
  lost.catch(() => undefined)
  await expect.poll(() => other.read(({ sum }) => sum)).toBe(3)
  const coveredCount = async (): Promise<number> => {
    await other.propose(0)
    const { value = '' } = await member.kv.get('machine/sum/v2/head')
    return Number(/"index":(\d+)/.exec(value)?.[1])
  }
  expect(await other.propose(4)).toBe(7)
  await expect.poll(coveredCount).toBeGreaterThan(2)
  const { revision } = await member.kv.put('now', '')
  const compacted = await fetch(`http://${settings!.apiAddr}/v1/compaction`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ revision }),
  })
  expect(compacted.status).toBe(200)
  channel.hearAgain()
  await expect(lost).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await expect(applied.next()).rejects.toMatchObject({ code: 'REVISION_COMPACTED' })
  expect(await behind.read(({ sum }) => sum)).toBe(7)
  expect(await behind.propose(1)).toBe(8)
})
