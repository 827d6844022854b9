// Restores files of etcd, and compares what a member serves with what etcd served from them.

import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freeUrls, LAUNCHER, Machine, urlFlags } from '../../../tools/etcd-command/support.ts'
import { BUNDLED_MEMBER } from '../../../../support/bundled-member.ts'
import { command } from '../../../tools/cli/support.ts'
import { sample } from '../support.ts'
import { fixture, FIXTURES, servedBy } from './fixtures.ts'

const READY = 'ready to serve client requests'

async function serve(machine: Machine, ...flags: readonly string[]): Promise<string> {
  const urls = await freeUrls()
  await machine
    .run([process.execPath, BUNDLED_MEMBER, 'etcd', ...urlFlags(urls), ...flags])
    .prints(READY)
  return urls.client
}

test.each(FIXTURES)('a member serves from the file %s what etcd serves', async (name) => {
  const machine = new Machine('raftbase')
  const { bytes, served } = fixture(name)
  const file = join(machine.directory, 'db')
  writeFileSync(file, bytes)
  const directory = `--data-dir=${machine.directory}/data`
  const restored = await command(
    'etcdutl',
    'snapshot',
    'restore',
    file,
    directory,
    '--skip-hash-check',
  )
  expect(restored).toMatchObject({ code: 0, stdout: '' })
  expect(await servedBy(await serve(machine, directory))).toEqual(served)
})

test('a link named etcdutl restores to where etcd starts by default', async () => {
  const machine = new Machine('raftbase')
  const { bytes, served } = fixture('3.7.3')
  writeFileSync(join(machine.directory, 'db'), bytes)
  symlinkSync(LAUNCHER, join(machine.directory, 'etcdutl'))
  expect(await machine.run([process.execPath, 'etcdutl', 'snapshot', 'restore', 'db']).ended).toBe(
    0,
  )
  expect(existsSync(join(machine.directory, 'default.etcd/member'))).toBe(true)
  expect(await servedBy(await serve(machine))).toEqual(served)
})

test("a member names the right command where etcd's etcdutl has failed on a file of raftbase", async () => {
  const machine = new Machine('raftbase')
  const folder = join(machine.directory, 'default.etcd/member/snap')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'db'), (await sample(1)).bytes.subarray(0, -32))
  await expect(serve(machine)).rejects.toThrow('raftbase etcdutl snapshot restore')
})
