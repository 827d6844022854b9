// Real members bootstrap a cluster from the SRV records of DNS servers on loopback.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fixture } from '../../server/backup/etcd/fixtures.ts'
import { command } from '../cli/support.ts'
import { serveSrv } from './dns-server.ts'
import {
  callUntilDone,
  type Environment,
  freeUrls,
  Machine,
  type Urls,
  urlFlags,
} from './support.ts'

const READY = 'ready to serve client requests'
const SERVICE = '_etcd-server-x._tcp.example.test'
const FLAGS = ['--discovery-srv=example.test.', '--discovery-srv-name=x']

test('initial members wait until their records agree, and need none once they have data', async () => {
  const machine = new Machine('raftbase')
  const start = (name: string, urls: Urls, env: Environment, ...more: readonly string[]) =>
    machine.start([`--name=${name}`, ...FLAGS, ...urlFlags(urls), ...more], env)
  const [a, b, c] = [await freeUrls(), await freeUrls(), await freeUrls()]
  const all = [a.peer, b.peer, c.peer]
  let cached = [c.peer, a.peer]
  const [current, stale] = [
    await serveSrv(SERVICE, () => all),
    await serveSrv(SERVICE, () => cached),
  ]

  // a and b are a majority of their list, but c has another list.
  const third = start('c', c, stale)
  await third.prints('member started')
  const [first, second] = [start('a', a, current), start('b', b, current)]
  await first.prints(`"differs":[{"name":"srv-${new URL(b.peer).port}-localhost"`)
  await first.prints('waiting until all of these members run')
  expect(first.stderr + second.stderr).not.toContain(READY)

  cached = all.toReversed()
  await Promise.all([first, second, third].map((member) => member.prints(READY)))
  await third.stop()
  cached = []
  const again = start('c', c, stale, '--discovery-token=t', '-discovery-password', 'hunter2')
  await again.prints(READY)
  expect(again.stderr).not.toContain('hunter2')
  const variables = await (await fetch(`${c.client}/debug/vars`)).text()
  expect(variables).toContain('"--discovery-token=***","-discovery-password","***"')
  const { members } = await callUntilDone(`${c.client}/v3/cluster/member/list`, {
    linearizable: true,
  })
  expect(members.map(({ name }) => String(name)).toSorted()).toEqual(['a', 'b', 'c'])
})

test('a majority does not bootstrap while a listed member is silent, because that one may have started alone [nightly]', async () => {
  const machine = new Machine('raftbase')
  const [a, b, silent] = [await freeUrls(), await freeUrls(), await freeUrls()]
  let listed = [a.peer, b.peer, silent.peer]
  const env = await serveSrv(SERVICE, () => listed)
  const first = machine.start(['--name=a', ...FLAGS, ...urlFlags(a)], env)
  await first.prints('member started')
  const second = machine.start(['--name=b', ...FLAGS, ...urlFlags(b)], env)
  await second.prints(`"answered":["a"],"missing":["srv-${new URL(silent.peer).port}-localhost"]`)
  expect(first.stderr + second.stderr).not.toContain(READY)

  listed = [a.peer, b.peer]
  await Promise.all([first, second].map((member) => member.prints(READY)))
})

test('a member that was restored alone does not serve beside the others in DNS [nightly]', async () => {
  const machine = new Machine('raftbase')
  const [a, b] = [await freeUrls(), await freeUrls()]
  const env = await serveSrv(SERVICE, () => [a.peer, b.peer])
  const [file, directory] = [join(machine.directory, 'db'), join(machine.directory, 'a.etcd')]
  writeFileSync(file, fixture('3.7.3-empty').bytes)
  await command('etcdutl', 'snapshot', 'restore', file, `--data-dir=${directory}`)
  const flags = ['--name=a', ...FLAGS, ...urlFlags(a)]
  const refused = machine.start(flags, env)
  await refused.prints('restored for a cluster of one, but the SRV records name')
  expect(await refused.ended).toBe(1)
  await machine.start([...flags, '--force-new-cluster'], env).prints(READY)
})
