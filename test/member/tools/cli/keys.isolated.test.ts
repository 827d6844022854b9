// Tests `raftbase get`, `put`, `delete` and `watch` against fake members: which members are
// contacted, and that a write that may have been applied is never sent twice.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { command, type FakeMember, fakeMember, type Reply } from './support.ts'

const WRITTEN: Reply = { json: { revision: 7, version: 1, createRevision: 7 } }

function problem(status: number, code: string, outcome = 'notApplied'): Reply {
  return { status, json: { type: 'x', title: 'X', status, detail: 'why not', code, outcome } }
}

async function gone(): Promise<string> {
  const member = await fakeMember(() => undefined)
  await member.close()
  return member.url
}

const putAt = (...urls: readonly string[]) =>
  command('put', 'a/b c', '7', '--endpoints', urls.join(','))

const getAt = (...members: readonly FakeMember[]) =>
  command('get', 'a', '--endpoints', members.map(({ url }) => url).join(','))

describe('a write', () => {
  test.each([
    ['is overloaded', problem(503, 'OVERLOADED')],
    ['has no leader', problem(503, 'NO_LEADER')],
    ['is stopping', problem(503, 'SHUTTING_DOWN')],
  ])(
    'that was definitely not applied, because the member %s, is sent to the next member',
    async (_, reply) => {
      const [first, second] = [await fakeMember(() => reply), await fakeMember(() => WRITTEN)]
      expect(await putAt(await gone(), first.url, second.url)).toEqual({
        code: 0,
        stdout: 'revision 7\n',
        stderr: '',
      })
      for (const { requests } of [first, second]) {
        expect(requests.map(({ method, path }) => [method, path])).toEqual([
          ['PUT', '/v1/kv/a%2Fb%20c'],
        ])
      }
      // Every endpoint but the last leaves most of the time to the others.
      const timeouts = [first, second].map(({ requests }) => requests[0]!.query.get('timeout')!)
      expect(timeouts[0]).toBe('3000ms')
      expect(Number.parseInt(timeouts[1]!, 10)).toBeGreaterThan(3000)
    },
  )

  test.each([
    ['whose response was lost', undefined],
    ['that lost its leader midway', problem(504, 'OUTCOME_UNKNOWN', 'unknown')],
    ['that met a failure of the member', problem(500, 'INTERNAL', 'unknown')],
  ])(
    '%s is not sent to another member, and its outcome is reported as unknown',
    async (_, reply) => {
      const [first, second] = [await fakeMember(() => reply), await fakeMember(() => WRITTEN)]
      const { code, stderr } = await putAt(first.url, second.url)
      expect([code, stderr]).toEqual([
        1,
        expect.stringMatching(/read the key before you retry.*\(OUTCOME_UNKNOWN\)\n$/),
      ])
      expect([first.requests.length, second.requests.length]).toEqual([1, 0])
    },
  )

  test('that is invalid fails at once, and one that no member accepts fails with each reason', async () => {
    const large = await fakeMember(() => problem(413, 'REQUEST_TOO_LARGE'))
    const other = await fakeMember(() => WRITTEN)
    const refused = await putAt(large.url, other.url)
    expect([refused.code, refused.stderr, other.requests]).toEqual([
      1,
      expect.stringContaining('(REQUEST_TOO_LARGE)'),
      [],
    ])
    const busy = await fakeMember(() => problem(503, 'OVERLOADED'))
    const nobody = await putAt(busy.url, await gone())
    expect(nobody.code).toBe(1)
    expect(nobody.stderr).toMatch(/why not.*connection refused.*\(PEER_UNREACHABLE\)\n$/)
  })

  test('that deletes a missing key says so', async () => {
    const { url } = await fakeMember(() => ({ json: { deleted: 0, revision: 7 } }))
    const ended = await command('delete', 'a', '--endpoints', url)
    expect(ended).toEqual({ code: 0, stdout: 'there is no such key\n', stderr: '' })
  })
})

describe('a read', () => {
  test('moves to the next member after a failure, but stops at NOT_FOUND', async () => {
    const failing = await fakeMember(() => problem(503, 'NO_LEADER'))
    const missing = await fakeMember(() => problem(404, 'NOT_FOUND'))
    const last = await fakeMember(() => ({ json: {} }))
    expect(await getAt(failing, missing, last)).toEqual({
      code: 1,
      stdout: '',
      stderr: 'raftbase get: there is no such key (NOT_FOUND)\n',
    })
    expect([failing, missing, last].map(({ requests }) => requests.length)).toEqual([1, 1, 0])
    expect((await getAt(failing, last)).code).toBe(0)
  })

  test('of many keys says when there are more', async () => {
    const key = { key: 'a\n', value: 'x', modRevision: 3, createRevision: 3, version: 1 }
    const list = { revision: 9, keys: [key] }
    const { url, requests } = await fakeMember(({ query }) => {
      return { json: query.get('prefix') === 'a' ? { ...list, next: 'YQ' } : list }
    })
    const more = await command('get', 'a', '--prefix', '--endpoints', url)
    expect(more.stdout).toMatch(
      /^KEY .*\na\S* +3 +x\nThere are more keys: give a longer prefix\.\n$/,
    )
    expect((await command('get', 'b', '--prefix', '--endpoints', url)).stdout).not.toContain('more')
    expect(requests[0]!.query.get('limit')).toBe('1000')
  })
})

test.for([
  ['whole queues', 'l', undefined, ['ROLE', 'holder', '-', 'waiting', 'holder']],
  ['a queue that goes on', 'l', 'YQ', ['ROLE', 'holder', '-', '-', '-']],
  ['a part of a queue', 'lock/a/1', undefined, ['VALUE', 'x']],
] as const)('a list of %s marks the holders that are certain', async ([, prefix, next, roles]) => {
  const common = { value: 'x', modRevision: 9, version: 1 }
  const keys = [
    { ...common, key: 'lead/a/3f0c4e19b7a35d62', createRevision: 8 },
    { ...common, key: 'lead/b/17', createRevision: 2 },
    { ...common, key: 'lock/a/1f0c4e19b7a35d62', createRevision: 7 },
    { ...common, key: 'lock/a/2f0c4e19b7a35d62', createRevision: 6 },
  ].filter(({ key }) => key.startsWith(prefix))
  const { url } = await fakeMember(() => ({ json: { revision: 9, keys, next } }))
  const { stdout } = await command('get', prefix, '--prefix', '--endpoints', url)
  expect(stdout.match(/(?<= {2})\S+$/gm)).toEqual(roles)
})

const GONE = { code: 'REVISION_COMPACTED', detail: 'compacted', status: 410 }

test.each([
  ['when it connects', 410, JSON.stringify(GONE)],
  ['from the stream', 200, 'event: compacted\ndata: {"compactRevision":9}\n\n'],
])(
  'a watch resumes after its last event on the next member, until it learns %s that the revision is compacted',
  async (_, status, end) => {
    let aheadMs = 0
    const now = performance.now.bind(performance)
    vi.spyOn(performance, 'now').mockImplementation(() => now() + aheadMs)
    onTestFinished(() => void vi.restoreAllMocks())
    const asked: (string | null)[] = []
    const answers = [
      'retry: 500\n\nid: 5\n\n: heartbeat\n\nevent: put\nid: 6\ndata: {"key":"a","value":"é"}\n\nevent: put\nda',
      '',
      // This is the first of two changes in one revision.
      'id: 6\n\nevent: delete\ndata: {"key":"a","modRevision":7}\n\n',
      'id: 6\n\nevent: delete\ndata: {"key":"a","modRevision":7}\n\nevent: put\nid: 7\ndata: {"key":"b","value":"y"}\n\n',
    ]
    const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      asked.push(new URL(request.url!, 'http://member').searchParams.get('since'))
      // In total, this exceeds the time for which the command retries without a response.
      aheadMs += 4000
      const answer = answers.shift()
      response.writeHead(answer === undefined ? status : 200)
      const bytes = Buffer.from(answer ?? end)
      // The response is split within a character, and each part is sent separately.
      const cut = Math.max(0, bytes.indexOf(0xa9))
      response.write(bytes.subarray(0, cut))
      for (let turns = 0; turns < 20; turns++) await setImmediate()
      response.end(bytes.subarray(cut))
    }
    const server = createServer((request, response) => void serve(request, response))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => {
      server.closeAllConnections()
      server.close()
    })
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const endpoints = `${url},${url.replace('127.0.0.1', 'localhost')}`
    expect(await command('watch', '--endpoints', endpoints)).toEqual({
      code: 1,
      stdout: 'put a é\ndelete a\ndelete a\nput b y\n',
      stderr: expect.stringContaining('(REVISION_COMPACTED)') as string,
    })
    expect(asked).toEqual([null, '6', '6', '6', '7'])
  },
)

test('a watch that has long received only heartbeats reconnects when its response ends', async () => {
  let aheadMs = 0
  const now = performance.now.bind(performance)
  vi.spyOn(performance, 'now').mockImplementation(() => now() + aheadMs)
  onTestFinished(() => void vi.restoreAllMocks())
  const answers = [': heartbeat\n\n', 'event: compacted\ndata: {}\n\n']
  const server = createServer((_, response) => {
    aheadMs += 3_600_000
    response.setHeader('connection', 'close').end(answers.shift())
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  expect((await command('watch', '--endpoints', url)).stderr).toContain('(REVISION_COMPACTED)')
})

test.each([['get', '--prefix'], ['watch'], ['watch', '--prefix']])(
  '%s encodes a space in its prefix as %%20, because a member reads a plus sign literally',
  async (...argv) => {
    const targets: string[] = []
    const server = createServer((request, response) => {
      targets.push(request.url!)
      response.setHeader('connection', 'close').end('event: compacted\ndata: {}\n\n')
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void server.close())
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    await command(...argv, 'a b+c', '--endpoints', url)
    expect(targets[0]).toContain('prefix=a%20b%2Bc')
  },
)
