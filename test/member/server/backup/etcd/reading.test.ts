// Tests how the commands read files of etcd: from every source, with and without a hash, damaged,
// and through etcdutl's command line.

import { existsSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { StateMachineRestorer } from '../../../../../member/src/store/apply/state-restorer.ts'
import { loadEtcdFile, whileUnchanged } from '../../../../../member/src/server/backup/etcd/load.ts'
import { command } from '../../../tools/cli/support.ts'
import { backup, damaged, refused, sample, serve, sha256Of, temporaryFolder } from '../support.ts'
import { fixture, FIXTURES } from './fixtures.ts'

const PAGE_BYTES = 4096
const SAVED = fixture('3.7.3').bytes
const COPIED = SAVED.subarray(0, -32)
let folder: string

beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => void vi.unstubAllEnvs())

function written(bytes: Buffer): string {
  writeFileSync(join(folder, 'db'), bytes)
  return join(folder, 'db')
}

function replaced(text: string, by: string): Buffer {
  return Buffer.from(COPIED.toString('latin1').replaceAll(text, by), 'latin1')
}

/** Changes every branch page. */
function withBranches(change: (page: Buffer) => void): Buffer {
  const copy = Buffer.from(COPIED)
  for (let at = 0; at < copy.length; at += PAGE_BYTES) {
    if (copy.readUInt16LE(at + 8) === 1) change(copy.subarray(at))
  }
  return copy
}

function load(bytes: Buffer, warn: (text: string) => void = () => {}) {
  const read = (position: number, length: number): Buffer => {
    if (position + length > bytes.length) throw new Error('read past the end of the file')
    return bytes.subarray(position, position + length)
  }
  return loadEtcdFile({ sizeBytes: bytes.length, read }, { hashCheck: 'skipped', warn })
}

test.each(FIXTURES)("the status of %s is etcdutl's in every format", async (name) => {
  const { bytes, status } = fixture(name)
  for (const [format, stdout] of Object.entries(status)) {
    expect(
      await command('etcdutl', 'snapshot', 'status', written(bytes), '-w', format),
    ).toMatchObject({ code: 0, stdout })
  }
})

test.each([
  ['--write-out=json snapshot status FILE', 0, '"revision":4,"totalKey":3'],
  ['snap -wjson stat --timeout 1s FILE', 0, '"revision":4'],
  ['snapshot status FILE -w=fields', 0, '"Keys" : 3'],
  ['snapshot status FILE -w protobuf', 4, 'unsupported output format'],
  ['snapshot status', 128, 'exactly one argument'],
  ['snapshot status FILE.missing', 1, 'db.missing'],
  ['snapshot status FILE --endpoints x', 1, 'unknown flag: --endpoints'],
  ['snapshot restore --help', 0, '--skip-hash-check'],
  ['snapshot restore FILE --data-dir FILE.d --bump-revision 9', 128, '--mark-compacted'],
  [
    'snapshot restore FILE --data-dir FILE.d --bump-revision 9 --mark-compacted=1',
    0,
    'revision 13',
  ],
  [
    'snapshot restore FILE --data-dir FILE.d --wal-dir w --name= --initial-memory-map-size 0',
    0,
    '--wal-dir has no effect',
  ],
  [
    'snapshot restore FILE --data-dir FILE.d --initial-cluster default=http://127.0.0.1:2380',
    0,
    '3 keys',
  ],
  [
    'snapshot restore FILE --data-dir FILE.d --initial-cluster a=http://127.0.0.1:2380',
    1,
    "couldn't find local name",
  ],
  ['defrag --data-dir FILE.d', 1, 'remove this step'],
])('etcdutl %s exits with %i on a file of raftbase', async (line, exitCode, text) => {
  const file = written((await sample(3)).bytes)
  const { code, stdout, stderr } = await command(
    'etcdutl',
    ...line.split(' ').map((word) => word.replace('FILE', file)),
  )
  expect(stdout + stderr).toContain(text)
  expect(code).toBe(exitCode)
})

test('members get identical snapshots from a file, a volume and a URL', async () => {
  const scratch = temporaryFolder()
  vi.stubEnv('TMPDIR', scratch)
  const url = await serve((_, response) =>
    response.write(SAVED.subarray(0, 7), () => response.end(SAVED.subarray(7))),
  )
  const sources = [
    ['snapshot', written(SAVED)],
    ['backup', written(SAVED)],
    ['backup', url],
  ] as const
  const cluster = sources.map((_, n) => `m${n}=http://127.0.0.1:238${n}`).join(',')
  const snapshots = new Set<string>()
  for (const [n, [group, source]] of sources.entries()) {
    const directory = join(folder, `m${n}`)
    const flags = [
      `--name=m${n}`,
      `--data-dir=${directory}`,
      `--initial-cluster=${cluster}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:238${n}`,
    ]
    expect(await command(group, 'restore', source, ...flags)).toMatchObject({ code: 0 })
    const snap = join(directory, 'snap')
    snapshots.add(sha256Of(readFileSync(join(snap, readdirSync(snap)[0]!))))
  }
  // The hash is pinned, because members may be restored by different versions of raftbase.
  expect([...snapshots]).toEqual([
    '370e870173da54303e7450ef6afbdc139d728879b3d4dec7c0bd483b2829b831',
  ])
  expect(readdirSync(scratch)).toEqual([])
})

test('only a download needs a writable TMPDIR', async () => {
  vi.stubEnv('TMPDIR', join(folder, 'missing'))
  const url = await serve((_, response) => response.end(SAVED))
  expect(await backup('verify', url)).toMatchObject(refused('CONFIG_INVALID', 'temporary copy'))
  expect(await backup('verify', written(SAVED))).toMatchObject({
    sha256: sha256Of(SAVED),
    revision: 16,
    authEnabled: true,
  })
})

test('a database without a hash needs --skip-hash-check or its checksum', async () => {
  const file = written(COPIED)
  expect(await command('snapshot', 'verify', file)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('--skip-hash-check'),
  })
  expect(await command('snapshot', 'verify', file, '--skip-hash-check')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('hash is missing'),
  })
  expect(await backup('verify', file)).toMatchObject(
    refused('BACKUP_DAMAGED', 'without an integrity hash'),
  )
  expect(await backup('verify', file, `--sha256=${sha256Of(COPIED)}`)).toMatchObject({
    result: 'verified',
  })
  expect(await backup('verify', file, `--sha256=${sha256Of(SAVED)}`)).toMatchObject(
    refused('CHECKSUM_MISMATCH'),
  )
})

test.each([
  ['SHA-256 does not match', damaged(SAVED, SAVED.indexOf('overflow'))],
  ['truncated to 20480 of', SAVED.subarray(0, 5 * PAGE_BYTES)],
  ['no valid meta page', SAVED.subarray(0, 40)],
  ['is used twice', withBranches((page) => page.copy(page, 24, 0, 8))],
  ['invalid header', withBranches((page) => page.writeUInt32LE(0xffff_ffff, 12))],
  ['misplaced', withBranches((page) => page[10]!--)],
  ['has no bucket', replaced('lease\0', 'leash\0')],
  ['changes are missing before revision 17', replaced('\0\0\x10_', '\0\0\x11_')],
  ['from etcd 3.8', replaced('storageVersion3.7', 'storageVersion3.8')],
])('a bad file is refused before anything is written: %s', async (text, bytes) => {
  const file = written(bytes)
  const code = text.includes('3.8') ? 'BACKUP_TOO_NEW' : 'BACKUP_DAMAGED'
  expect(
    await backup('restore', file, `--data-dir=${file}.d`, `--sha256=${sha256Of(bytes)}`),
  ).toMatchObject(refused(code, text))
  expect(existsSync(`${file}.d`)).toBe(false)
  expect(await command('etcdutl', 'snapshot', 'status', file)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(text),
  })
})

test('a changed byte ends in a refusal, or in a state that a member can read back', async () => {
  const outcomes = new Set<unknown>()
  for (let n = 0; n < 200; n++) {
    const bytes = Buffer.from(COPIED)
    bytes[((n * PAGE_BYTES) % bytes.length) + ((n * 37) % 700)]! ^= 1 << (n % 8)
    const loaded = await load(bytes).catch(
      (error: { code?: string }) => void outcomes.add(error.code),
    )
    if (loaded === undefined) continue
    const restorer = new StateMachineRestorer()
    for (const chunk of loaded.stateMachine.capture().chunks()) restorer.addChunk(chunk)
    expect(restorer.finish().hash()).toBe(loaded.stateMachine.hash())
  }
  expect([...outcomes]).toEqual(['SNAPSHOT_CORRUPT'])
})

test('a permission with an empty key is dropped with a warning, and does not open every key', async () => {
  const warnings: string[] = []
  // The key of the permission from "z" on becomes an unknown field.
  const { stateMachine } = await load(replaced('\x12\x01z', '\x7a\x01z'), (text) =>
    warnings.push(text),
  )
  expect(stateMachine.auth.permissionsOf('alice').read.covers({ key: Buffer.from('large') })).toBe(
    false,
  )
  expect(warnings[0]).toContain('role "alice" loses')
})

test('a file that changes while it is read is refused for that reason', async () => {
  const path = written(COPIED)
  await using file = await open(path)
  const reading = whileUnchanged(file.fd, () => {
    utimesSync(path, 1, 1)
    return load(COPIED.subarray(0, 40))
  })
  await expect(reading).rejects.toThrow('changed while')
})
