// Writes a fixture: `node record.ts NAME PROGRAM`, where PROGRAM is the etcd that saves the
// snapshot. etcd, etcdctl and etcdutl 3.7 must be on the PATH. A NAME may end in "-empty" or
// "-bumped".

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { freePorts } from '../../../../support/free-ports.ts'
import { TestProcess } from '../../../../support/test-process.ts'
import { gateway, PASSWORDS, servedBy, TESTDATA } from './fixtures.ts'

const [name, program] = process.argv.slice(2) as [string, string]
const cwd = mkdtempSync(join(tmpdir(), 'raftbase-record-'))
const [url, peerUrl] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [
  string,
  string,
]

function run(command: string, ...argv: readonly string[]): string {
  return execFileSync(command, argv, { cwd, encoding: 'utf8', stdio: 'pipe' })
}

async function withEtcd<T>(
  command: string,
  directory: string,
  use: () => Promise<T> | T,
): Promise<T> {
  const urls = [
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
  ]
  const flags = [`--data-dir=${directory}`, '--bcrypt-cost=4', ...urls]
  const etcd = new TestProcess(command, flags, { cwd, stdio: 'ignore' })
  try {
    await etcd.until('etcd to serve', () =>
      gateway(url)('maintenance/status').catch(() => undefined),
    )
    return await use()
  } finally {
    await etcd.kill()
  }
}

async function call(path: string, request: object = {}): Promise<void> {
  const { message } = await gateway(url)(path, request)
  if (message !== undefined) throw new Error(`${path}: ${message}`)
}

function pair(key: string, value: string, lease = '0'): object {
  return { key: btoa(key), value: btoa(value), lease }
}

async function fill(): Promise<void> {
  for (const ID of ['7', '9223372036854775807', '8', '9'])
    await call('lease/grant', { ID, TTL: 86_400 + ID.length })
  const many = Array.from({ length: 100 }, (_, n) => pair(`many/${n}`, `${n} `.repeat(20)))
  await call('kv/txn', { success: many.map((request_put) => ({ request_put })) })
  for (const value of ['1', '2', '3']) await call('kv/put', pair('app/counter', value))
  // Versions of etcd differ in whether a compaction keeps the deletions of its own revision.
  await call('kv/deleterange', { key: btoa('many/1'), range_end: btoa('many/2') })
  await call('kv/put', pair('app/counter', '4'))
  await call('kv/put', pair('many/1', 'created again'))
  await call('kv/put', pair('large', 'overflow '.repeat(2000)))
  await call('kv/put', pair('\x00\xff binary', ''))
  await call('kv/put', pair('app/leased', 'first', '7'))
  await call('kv/put', pair('app/leased', 'moved', '9223372036854775807'))
  await call('kv/put', pair('app/lock', 'held', '7'))
  await call('kv/put', pair('app/revoked', 'gone', '8'))
  await call('lease/revoke', { ID: '8' })
  await call('kv/deleterange', { key: btoa('many/3'), range_end: btoa('many/5') })
  await call('kv/compaction', { revision: 6, physical: true })
  for (const [user, password] of Object.entries(PASSWORDS)) {
    await call('auth/user/add', { name: user, password, options: {} })
    await call('auth/role/add', { name: user })
    await call('auth/user/grant', { user, role: user })
  }
  await call('auth/user/add', { name: 'certified', options: { no_password: true } })
  for (const perm of [
    { permType: 'READ', key: btoa('app/'), range_end: btoa('app0') },
    { permType: 'WRITE', key: btoa('large') },
    { permType: 'READWRITE', key: btoa('z'), range_end: 'AA==' },
  ]) {
    await call('auth/role/grant', { name: 'alice', perm })
  }
  await call('auth/enable')
}

function save(): void {
  run('etcdctl', `--endpoints=${url}`, `--user=root:${PASSWORDS.root}`, 'snapshot', 'save', 'db')
}

function restore(directory: string, ...flags: readonly string[]): string {
  run('etcdutl', 'snapshot', 'restore', 'db', `--data-dir=${directory}`, ...flags)
  return directory
}

try {
  await withEtcd(program, 'source', async () => {
    if (!name.endsWith('-empty')) await fill()
    save()
  })
  if (name.endsWith('-bumped')) {
    // The database is copied before etcd has started, so its compaction is only scheduled.
    const bumped = restore('bumped', '--bump-revision=5000000000', '--mark-compacted')
    writeFileSync(join(cwd, 'db'), readFileSync(join(cwd, bumped, 'member/snap/db')))
  }
  const status = Object.fromEntries(
    ['simple', 'json', 'table', 'fields'].map((format) => [
      format,
      run('etcdutl', 'snapshot', 'status', 'db', '-w', format),
    ]),
  )
  const served = await withEtcd('etcd', restore('restored', '--skip-hash-check'), () =>
    servedBy(url),
  )
  writeFileSync(join(TESTDATA, `${name}.db.gz`), gzipSync(readFileSync(join(cwd, 'db'))))
  writeFileSync(join(TESTDATA, `${name}.json`), `${JSON.stringify({ status, served }, null, 2)}\n`)
} finally {
  rmSync(cwd, { recursive: true })
}
