// Tests the settings that bound a store: its size and the age of its history.

import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { onCluster } from './support/clusters.ts'
import { refusalOf } from './support/etcd-client.ts'
import { get, guard, put, remove, ZERO } from './support/operations.ts'

const NO_SPACE = '8 etcdserver: mvcc: database space exceeded'
const NO_KEY = '3 etcdserver: key is not provided'
const COMPACTED = '11 etcdserver: mvcc: required revision has been compacted'
const RETENTION_MS = 1000

const flags = [
  '--quota-backend-bytes=1100000',
  '--auto-compaction-mode=periodic',
  `--auto-compaction-retention=${RETENTION_MS}ms`,
]

onCluster({ raftbase: [...flags, '--compact-at-quota=false'], etcd: flags }, (running) => {
  test('history is compacted automatically once it is older than the retention', async () => {
    const client = running.client((await running.settled()).leader)
    const writtenAt = new Map<number, number>()
    const write = async (): Promise<number> => {
      const at = Date.now()
      const { revision } = (await client.put({ key: 'a' })).header!
      writtenAt.set(revision, at)
      return revision
    }
    /** Returns the age of a revision if it has been compacted. */
    const ageOf = async (revision: number): Promise<number | undefined> => {
      const outcome = await refusalOf(client.range({ key: 'a', revision: BigInt(revision) }))
      expect(['accepted', COMPACTED]).toContain(outcome)
      return outcome === COMPACTED ? Date.now() - writtenAt.get(revision)! : undefined
    }
    const first = await write()
    await eventually(
      'a compaction',
      async () => {
        await write()
        return ageOf(first)
      },
      { everyMs: 50 },
    )
    const ages = await Promise.all([...writtenAt.keys()].map(ageOf))
    // The revision is sampled ten times per retention period.
    const tooYoung = ages.filter((age) => age !== undefined && age < RETENTION_MS * 0.8)
    expect(tooYoung).toEqual([])
  })

  test('a full store refuses every put, and still serves reads and deletes', async () => {
    const client = running.client((await running.settled()).leader)
    const value = new Uint8Array(100_000)
    const refusal = await eventually('a refusal', async () => {
      const outcome = await refusalOf(client.put({ key: `full/${Math.random()}`, value }))
      return outcome === 'accepted' ? undefined : outcome
    })
    expect(refusal).toBe(NO_SPACE)
    const large = { key: 'large', value }
    expect(await refusalOf(client.txn({ success: [put(large)] }))).toBe(NO_SPACE)
    expect(await refusalOf(client.txn({ failure: [put(large)] }))).toBe(NO_SPACE)
    expect(await client.range({ key: 'large' })).toMatchObject({ count: 0 })
    // This put is invalid in any store, and raftbase says so. etcd may report a full store instead,
    // because it uses its file size here and its alarm above.
    const refusalsOfBad = running.isEtcd ? [NO_SPACE, NO_KEY] : [NO_KEY]
    expect(await refusalOf(client.put({ value }))).toBeOneOf(refusalsOfBad)
    expect(await refusalOf(client.txn({ success: [put({ value })] }))).toBeOneOf(refusalsOfBad)
    const { responses } = await client.txn({
      compare: [guard('large', 'version', '=', 0)],
      success: [get({ key: 'full/', rangeEnd: 'full0', countOnly: true }), remove({ key: 'a' })],
    })
    expect(responses).toHaveLength(2)
    expect((await client.delete({ key: ZERO, rangeEnd: ZERO })).deleted).toBeGreaterThan(3)
    expect(
      await refusalOf(client.compact((await client.range({ key: 'x' })).header!.revision)),
    ).toBe('accepted')
  })
})
