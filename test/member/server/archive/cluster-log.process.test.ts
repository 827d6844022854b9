// The archiver's view of a real member with users: its base, its log and a changed password.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ClusterLog } from '../../../../member/src/server/archive/cluster-log.ts'
import {
  CLIENT_SETTINGS,
  readClientFlags,
} from '../../../../member/src/tools/cli/client/settings.ts'
import { readCommandFlags } from '../../../../member/src/tools/cli/command-flags.ts'
import type { Command } from '../../../../member/src/tools/cli/command.ts'
import { collect } from '../../../support/log-harness.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { basic, ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'

test('root gets a base and the log after it once the password file is right', async () => {
  const cluster = await ProcessCluster.create(1, ['-bcrypt-cost=4'])
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  const { api, clientPort } = await cluster.agreedLeader({ timeoutMs: 60_000 })
  const admin = new UserAdmin(`http://127.0.0.1:${clientPort}`)
  await admin.addRoot()
  await admin.turn('on')
  const file = join(cluster.directory, 'password')
  writeFileSync(file, 'wrong')
  const command = { settings: CLIENT_SETTINGS, arguments: [] } as unknown as Command
  const given = readCommandFlags(command, [
    `--endpoints=${api}`,
    '--user=root',
    `--password-file=${file}`,
  ])
  if (!('flags' in given)) throw new Error('the flags were not read')
  const log = new ClusterLog({
    access: readClientFlags(given.flags),
    signal: new AbortController().signal,
  })
  onTestFinished(() => log.close())
  const read = (after: number) => log.readLog({ after, bytesMax: 4_000_000, keepAfter: after })
  await expect(read(0)).rejects.toMatchObject({ code: 'CLUSTER_DENIED' })

  writeFileSync(file, ROOT_LOGIN.password)
  const base = await log.withBase((offer) => collect(offer.chunks).then(() => offer))
  const headers = basic(ROOT_LOGIN)
  for (const letter of 'abcde') {
    await fetch(`${api}/v1/kv/k`, { method: 'PUT', headers, body: letter.repeat(1_000_000) })
  }
  const { head, entries } = await read(base.index)
  const large = entries.filter(({ data }) => data.length > 1_000_000)
  expect(String.fromCodePoint(...large.map(({ data }) => data[5000]!))).toBe('abcd')
  expect(head).toMatchObject({ lineage: base.head.lineage, revision: base.revision + 5 })
  expect((await fetch(`${api}/v1/log?after=-1`, { headers })).status).toBe(400)
  const metrics = await (await fetch(`${api}/metrics`, { headers })).text()
  expect(metrics).toContain('raftbase_wal_held_bytes 0')
})
