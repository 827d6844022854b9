// A request that exceeds a limit is refused with that limit, for both embedded and connected
// programs.

import { expect, onTestFinished, test } from 'vitest'
import { type Cluster, connect, startMember } from '../../../member/src/sdk/index.ts'
import { settingsOf } from './embed/support/embedded.ts'

const REQUEST_BYTES = 10_000
const KEYS_MAX = 128

test('errors carry the limit in their details, for both embedded and connected programs', async () => {
  const [settings] = await settingsOf(1)
  await using member = await startMember({ ...settings, maxRequestBytes: REQUEST_BYTES })
  const outside = connect({ endpoints: String(settings!.clientUrl) })
  onTestFinished(() => outside.close())
  const { revision } = await member.kv.put('a', '1')
  for (const { kv } of [member, outside] satisfies readonly Cluster[]) {
    await expect(kv.put('a', 'x'.repeat(2 * REQUEST_BYTES))).rejects.toMatchObject({
      code: 'REQUEST_TOO_LARGE',
      message: `kv.put: the request is larger than ${kv === member.kv ? 'maxRequestBytes' : '-max-request-bytes'}`,
      details: { limitBytes: REQUEST_BYTES },
    })
    await expect(kv.get('a', { revision: revision + 5 })).rejects.toMatchObject({
      code: 'REVISION_FUTURE',
      details: { revision },
    })
    const writeMany = (count: number): Promise<void> =>
      kv.transaction((transaction) => {
        for (let i = 0; i < count; i++) transaction.delete(`k/${i}`)
      })
    await writeMany(KEYS_MAX)
    await expect(writeMany(KEYS_MAX + 1)).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      details: { limitOps: KEYS_MAX },
    })
  }
})
