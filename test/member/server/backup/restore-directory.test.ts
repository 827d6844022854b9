// Tests which directory a restore chooses, and the directory's contents before and after.

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { withLocalSnapshot } from '../../../../member/src/server/backup/local-snapshot.ts'
import { identityOf } from '../../../../member/src/store/node/identity.ts'
import { restoreDirectory } from '../../../../member/src/store/node/snapshots/restore.ts'
import { refuseMisplaced } from '../../../../member/src/store/node/start/misplaced-data.ts'
import { DiskFileSystem } from '../../../../member/src/store/wal/disk.ts'
import { command } from '../../tools/cli/support.ts'
import { fixture } from './etcd/fixtures.ts'
import { temporaryFolder } from './support.ts'

const MEMBER = { name: 'a', token: 't', members: [{ name: 'a', peerUrls: ['http://127.0.0.1:1'] }] }
let file: string
let directory: string

beforeEach(() => {
  const folder = temporaryFolder()
  file = join(folder, 'db')
  directory = join(folder, 'data')
  writeFileSync(file, fixture('3.7.3').bytes)
  vi.stubEnv('RAFTBASE_DATA_DIR', directory)
})
afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

function restore(group: string, ...flags: readonly string[]): ReturnType<typeof command> {
  const member = ['--name=a', '--initial-cluster-token=t']
  return command(...group.split(' '), 'restore', file, ...member, ...flags)
}

test.each(['snapshot', 'backup'])('%s restore obeys RAFTBASE_DATA_DIR', async (group) => {
  await restore(group)
  expect(readdirSync(directory)).toEqual(expect.arrayContaining(['proxy', 'restored.json']))
})

test('a restore obeys RAFTBASE_NAME', async () => {
  vi.stubEnv('RAFTBASE_NAME', 'from-the-unit')
  await command('snapshot', 'restore', file)
  expect(readFileSync(join(directory, 'restored.json'), 'utf8')).toContain('from-the-unit')
})

test('the folder member is recognized without its links', async () => {
  await restore('etcdutl snapshot')
  const parent = temporaryFolder()
  const fresh = join(parent, 'fresh')
  mkdirSync(fresh)
  renameSync(join(directory, 'member'), join(fresh, 'member'))
  const search = refuseMisplaced(new DiskFileSystem(), parent, identityOf(MEMBER))
  await expect(search).rejects.toThrow(`-data-dir ${fresh},`)
  for (const group of ['snapshot', 'backup']) {
    expect(await restore(group, '--if-blank', `--data-dir=${fresh}`)).toMatchObject({ code: 0 })
  }
})

test('a restore that ends right after its last rename is guarded, and a retry nests it', async () => {
  const rename = vi.spyOn(DiskFileSystem.prototype, 'rename')
  rename.mockImplementation(async (from, to) => {
    renameSync(from, to)
    if (to.endsWith('restored.json')) throw new Error('killed')
  })
  await Promise.allSettled([restore('etcdutl snapshot')])
  expect(readdirSync(directory)).toEqual(expect.arrayContaining(['proxy', 'restored.json']))
  rename.mockRestore()
  expect((await restore('etcdutl snapshot')).stderr).toContain('not empty')
  expect(readdirSync(join(directory, 'member/raftbase'))).toContain('restored.json')
  expect(readdirSync(directory).filter((name) => !existsSync(join(directory, name)))).toEqual([])
})

test('unused pages in a file of etcd need no space', async () => {
  writeFileSync(file, Buffer.concat([fixture('3.7.3').bytes], 1024 * 1024))
  const restoreWith = (freeBytes: number) =>
    restoreDirectory({
      ...MEMBER,
      fs: new DiskFileSystem(),
      file,
      directory,
      raiseRevisionBy: 0,
      compacts: false,
      freeBytes: async () => freeBytes,
      load: () => withLocalSnapshot(file, { hashCheck: 'skipped', warn: () => {} }, (one) => one),
    })
  await expect(restoreWith(40_000)).rejects.toMatchObject({ code: 'NO_SPACE' })
  await restoreWith(statSync(file).size / 10)
})
