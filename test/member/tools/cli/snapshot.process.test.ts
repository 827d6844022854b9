// Tests `raftbase snapshot …` as a user sees it: files, exit codes, and members that disconnect,
// send corrupt data or are down. test/system/faults/restore.test.ts saves and restores whole clusters.

import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { fileOf, SOURCE_CLUSTER, stateOf } from '../../../support/snapshot-files.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { LAUNCHER, raftbase } from './support.ts'

const FILE = await fileOf(
  stateOf([
    ['k1', 'a'],
    ['k2', 'b'],
  ]),
)
const DIGEST = FILE.subarray(-32).toString('hex')

let directory = ''
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbase-snapshot-'))
  return () => rm(directory, { recursive: true })
})

/**
 * Starts a fake follower that serves snapshot requests with the given function, and lists one
 * follower at `apiUrls`.
 */
async function member(
  answer: (response: ServerResponse, query: string) => void,
  { clusterId = SOURCE_CLUSTER, apiUrls = [] }: { clusterId?: string; apiUrls?: string[] } = {},
): Promise<string> {
  const server = createServer((request, response) => {
    const url = new URL(request.url!, 'http://member')
    if (url.pathname === '/v1/snapshot') return answer(response, url.search)
    const nodes = [{ id: 'a'.repeat(16), name: 'n1', status: 'follower', apiUrls }]
    response.end(JSON.stringify({ nodes, clusterId, dataDirectory: {} }))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const HEADERS = { 'raftbase-revision': '3', 'raftbase-member-count': '2' }

function good(response: ServerResponse): void {
  response.writeHead(200, HEADERS)
  response.end(FILE)
}

function cutOff(response: ServerResponse): void {
  response.writeHead(200, HEADERS)
  response.write(FILE.subarray(0, 300), () => response.destroy())
}

function save(name: string, endpoints: readonly string[], ...flags: string[]) {
  return raftbase(
    'snapshot',
    'save',
    join(directory, name),
    '--endpoints',
    endpoints.join(','),
    ...flags,
  )
}

test('save writes and describes the file, and verify reports the same and more (X19)', async () => {
  const path = join(directory, 'a.snap')
  const saved = await save('a.snap', [await member(good)], '-o', 'json')
  expect({ ...saved, stdout: undefined }).toEqual({ code: 0, stderr: '', stdout: undefined })
  const facts = { file: path, bytes: FILE.length, digest: DIGEST, clusterId: SOURCE_CLUSTER }
  const position = { index: 2, term: 2, revision: 3 }
  expect(JSON.parse(saved.stdout)).toMatchObject({ ...facts, ...position, memberCount: 2 })
  expect((await readFile(path)).equals(FILE)).toBe(true)
  // Only the owner can read the file.
  expect((await stat(path)).mode & 0o777).toBe(0o600)
  const verified = await raftbase('snapshot', 'verify', path, '-o=json')
  expect(verified.code).toBe(0)
  expect(JSON.parse(verified.stdout)).toMatchObject({
    ...facts,
    ...position,
    compactRevision: 0,
    keyCount: 2,
    members: ['n1', 'n2'],
    hash: expect.stringMatching(/^[0-9a-f]{8}$/) as string,
  })
  const table = await raftbase('snapshot', 'verify', path)
  expect(table.stdout).toMatch(new RegExp(`^FILE +${path}$`, 'm'))
  expect(table.stdout).toMatch(new RegExp(`^SHA-256 +${DIGEST}$`, 'm'))
  expect(table.stdout).toMatch(/^KEYS +2$/m)
})

test('save tries the next member when one disconnects, sends corrupt data or refuses', async () => {
  const damaged = Buffer.from(FILE)
  damaged[400]! ^= 4
  const asked: string[] = []
  const endpoints = [
    await member(cutOff),
    await member((response) => response.writeHead(200, HEADERS).end(damaged)),
    await member((response) => {
      response.statusCode = 503
      response.end(JSON.stringify({ code: 'OVERLOADED', detail: 'too many', status: 503 }))
    }),
    await member((response, query) => {
      asked.push(query)
      good(response)
    }),
  ]
  const { code, stdout } = await save('a.snap', endpoints)
  expect(code).toBe(0)
  expect(stdout).toMatch(new RegExp(`^FROM +${endpoints[3]!}$`, 'm'))
  expect(asked[0]).toMatch(/^\?consistency=linearizable&timeout=\d+ms$/)
  expect(await readdir(directory)).toEqual(['a.snap'])
})

test.each([
  ['its own cluster', SOURCE_CLUSTER, 'follower'],
  ['another cluster', 'f'.repeat(16), 'endpoint'],
] as const)(
  'save picks the right source if a follower’s address belongs to %s',
  async (_, id, from) => {
    const follower = await member(good, { clusterId: id })
    const endpoint = await member(good, { apiUrls: [follower] })
    const saved = await save('a.snap', [endpoint], '-o', 'json')
    expect(JSON.parse(saved.stdout)).toMatchObject({ from: { follower, endpoint }[from] })
  },
)

test('save refuses endpoints of different clusters', async () => {
  const endpoints = [await member(good), await member(good, { clusterId: 'f'.repeat(16) })]
  const { code, stderr } = await save('a.snap', endpoints)
  expect(code).toBe(1)
  expect(stderr).toMatch(/2 different clusters.*CLUSTER_MISMATCH/)
  expect(await readdir(directory)).toEqual([])
})

test('save leaves no file when no member delivers a complete snapshot', async () => {
  const endpoints = [await member(cutOff), 'http://127.0.0.1:9']
  const { code, stderr } = await save('a.snap', endpoints, '--consistency=serializable')
  expect(code).toBe(1)
  expect(stderr).toMatch(/^raftbase snapshot save: .*127\.0\.0\.1:9.* \(PEER_UNREACHABLE\)\n$/)
  expect(await readdir(directory)).toEqual([])
})

test('save suggests a remedy when no majority confirms the read', async () => {
  const problem = { code: 'TIMEOUT', detail: 'no leader took the request', status: 504 }
  const url = await member((response) => response.writeHead(504).end(JSON.stringify(problem)))
  const { code, stderr } = await save('a.snap', [url])
  expect([code, stderr]).toEqual([
    1,
    `raftbase snapshot save: ${url}: no leader took the request; if the majority is lost, "--consistency serializable" saves what the member at --endpoints has (PEER_UNREACHABLE)\n`,
  ])
})

test('save replaces a file only with --force, and only with a complete snapshot', async () => {
  const path = join(directory, 'a.snap')
  await writeFile(path, 'mine')
  const refused = await save('a.snap', [await member(good)])
  expect(refused).toMatchObject({ code: 1, stdout: '' })
  expect(refused.stderr).toBe(
    `raftbase snapshot save: ${path} exists already: --force replaces it (INVALID_ARGUMENT)\n`,
  )
  expect((await save('a.snap', [await member(cutOff)], '--force')).code).toBe(1)
  expect(await readFile(path, 'utf8')).toBe('mine')
  expect((await save('a.snap', [await member(good)], '--force')).code).toBe(0)
  expect((await readFile(path)).equals(FILE)).toBe(true)
})

test('save cleans up when it is interrupted, and leaves only a .part file when it is killed', async () => {
  const endpoint = await member((response) => {
    response.writeHead(200, HEADERS)
    response.write(FILE.subarray(0, 300))
  })
  const path = join(directory, 'a.snap')
  const start = async (): Promise<TestProcess> => {
    const argv = ['snapshot', 'save', path, '--endpoints', endpoint]
    const save = killAfterTest(TestProcess.node([LAUNCHER, ...argv]))
    await save.until('a file', async () => (await readdir(directory)).length > 0)
    return save
  }
  const interrupted = await start()
  expect(await interrupted.stop('SIGINT')).toBe(1)
  expect(await readdir(directory)).toEqual([])
  const killed = await start()
  await killed.kill()
  expect(await readdir(directory)).toEqual([expect.stringMatching(/^a\.snap\.[0-9a-f]{16}\.part$/)])
})

test('verify and restore refuse a damaged snapshot, with file and offset, and change nothing (F54) [nightly]', async () => {
  const path = join(directory, 'a.snap')
  const dataDir = join(directory, 'n1')
  const damaged = Buffer.from(FILE)
  damaged[200]! ^= 1
  for (const [bytes, code] of [
    [damaged, 'SNAPSHOT_CORRUPT'],
    [FILE.subarray(0, 500), 'SNAPSHOT_CORRUPT'],
    [Buffer.from(FILE).fill(9, 8, 9), 'SNAPSHOT_REFUSED'],
    [Buffer.alloc(0), 'SNAPSHOT_CORRUPT'],
  ] as const) {
    await writeFile(path, bytes)
    const verified = await raftbase('snapshot', 'verify', path, '-o', 'json')
    expect(verified.code).toBe(1)
    expect(JSON.parse(verified.stderr)).toMatchObject({ code, file: path })
    const restored = await raftbase('snapshot', 'restore', path, '-data-dir', dataDir)
    expect(restored.code).toBe(1)
    expect(restored.stderr).toContain(`(${code})`)
  }
  expect(await readdir(directory)).toEqual(['a.snap'])
  const missing = await raftbase('snapshot', 'verify', join(directory, 'none'))
  expect(missing.stderr).toContain('none does not exist (NOT_FOUND)')
})

test('restore creates a directory, prints the start command, and refuses to run twice', async () => {
  const path = join(directory, 'a.snap')
  const dataDir = join(directory, 'data/n1')
  await writeFile(path, FILE)
  const flags = ['-data-dir', dataDir, '-initial-cluster-token', 'again']
  const first = await raftbase('snapshot', 'restore', path, ...flags)
  expect({ ...first, stdout: '' }).toEqual({ code: 0, stderr: '', stdout: '' })
  expect(first.stdout).toContain(
    `raftbase -name n1 -data-dir ${dataDir} -peer-url http://127.0.0.1:2380 ` +
      '-initial-cluster-token again -initial-cluster n1=http://127.0.0.1:2380',
  )
  expect(await readdir(dataDir)).toEqual(['LOCK', 'proxy', 'restored.json', 'snap'])
  const second = await raftbase('snapshot', 'restore', path, ...flags, '-o', 'json')
  expect(second.code).toBe(1)
  expect(JSON.parse(second.stderr)).toMatchObject({ code: 'DATA_DIR_UNUSABLE', directory: dataDir })
  const other = [...flags.slice(2), '-data-dir', join(directory, 'n2'), '-name', 'n2', '-o', 'json']
  const alike = await raftbase('snapshot', 'restore', path, ...other, '-exact-revision')
  expect(JSON.parse(alike.stdout)).toMatchObject({
    name: 'n2',
    token: 'again',
    revision: 3,
    source: { clusterId: SOURCE_CLUSTER, keyCount: 2 },
  })
})

test('restore -if-blank keeps this member’s existing directory, and refuses any other', async () => {
  const path = join(directory, 'a.snap')
  const dataDir = join(directory, 'n1')
  await writeFile(path, FILE)
  const flags = ['snapshot', 'restore', path, '-data-dir', dataDir, '-if-blank', '-o', 'json']
  const first = await raftbase(...flags, '-initial-cluster-token', 'a')
  expect(JSON.parse(first.stdout)).toMatchObject({ restored: true })
  const before = await readFile(join(dataDir, 'restored.json'), 'utf8')
  await writeFile(path, 'damaged by now, and not even looked at')
  const second = await raftbase(...flags, '-initial-cluster-token', 'a')
  expect(second).toMatchObject({ code: 0, stderr: '' })
  expect(JSON.parse(second.stdout)).toEqual({ dataDir, name: 'n1', restored: false })
  const other = await raftbase(...flags, '-initial-cluster-token', 'b')
  expect(other.code).toBe(1)
  expect(JSON.parse(other.stderr)).toMatchObject({ code: 'DATA_DIR_UNUSABLE' })
  expect(await readFile(join(dataDir, 'restored.json'), 'utf8')).toBe(before)
})

test.each([
  [['save'], 'FILE: is missing'],
  [
    ['restore', 'f', '-name', 'n4', '-initial-cluster', 'n1=http://a:1'],
    `couldn't find local name "n4"`,
  ],
  [
    ['restore', 'f', '-initial-cluster', 'n1=http://a:1'],
    'is http://127.0.0.1:2380 but -initial-cluster has n1=http://a:1',
  ],
  [['restore', 'f', '-bump-revision', '5'], '-bump-revision: is given without -mark-compacted'],
  [
    ['restore', 'f', '-mark-compacted', '-exact-revision'],
    '-mark-compacted: is given without -bump-revision',
  ],
  [['restore', 'f', '-bump-revision', '9007199254740993', '-mark-compacted'], '-bump-revision: is'],
  [['verfy', 'f'], 'did you mean verify?'],
])('a malformed command line exits with 2: %j', async (argv, problem) => {
  const { code, stderr } = await raftbase('snapshot', ...argv)
  expect(code).toBe(2)
  expect(stderr).toContain(problem)
})
