// Tests what etcd's runbooks do to the data directory of a single member.

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fixture } from '../../server/backup/etcd/fixtures.ts'
import { command } from '../cli/support.ts'
import { Machine } from './support.ts'
import { raftbase, Unit } from './unit.ts'

test("a restore after the removal of member/ starts under the unit's name", async () => {
  const machine = new Machine('raftbase')
  const a = await Unit.on(machine, 'a')
  const first = await a.serve(a.apiFlag, '--wal-dir=a.etcd/wal')
  await a.put('saved')
  await raftbase(machine, `snapshot save backup --endpoints ${a.urls.metrics}`)
  await a.put('later')
  await first.stop()

  rmSync(join(machine.directory, 'a.etcd/member'), { recursive: true })
  await raftbase(machine, 'snapshot restore backup --data-dir a.etcd')
  const second = await a.serve()
  expect([await a.get(), await a.memberNames()]).toEqual(['saved', ['a']])
  await second.stop()

  const forced = await a.serve('--force-new-cluster')
  expect(forced.stderr).toContain('forced a new cluster')
  await forced.stop()
  expect((await a.serve('--force-new-cluster')).stderr).toContain('--force-new-cluster is ignored')
  expect(await a.get()).toBe('saved')
})

test('a member that was restored alone starts with a list of several only if forced [nightly]', async () => {
  const machine = new Machine('raftbase')
  const [a, b] = [await Unit.on(machine, 'a'), await Unit.on(machine, 'b')]
  const [file, directory] = [join(machine.directory, 'db'), join(machine.directory, 'a.etcd')]
  writeFileSync(file, fixture('3.7.3-empty').bytes)
  await command('etcdutl', 'snapshot', 'restore', file, `--data-dir=${directory}`)
  const list = `--initial-cluster=a=${a.urls.peer},b=${b.urls.peer}`
  const refusal = await a.serve(list).then(() => 'served', String)
  expect(refusal).toContain(list)
  await (await a.serve(list, '--force-new-cluster')).stop()

  rmSync(join(directory, 'member'), { recursive: true })
  const advised = /etcdutl snapshot restore [^"\\]+/.exec(refusal)![0].replace('FILE', file)
  expect(await command(...advised.split(' '))).toMatchObject({ code: 0 })
})
