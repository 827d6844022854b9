// Tests `raftbase member …` and `raftbase leader …` against fake members: which member gets which
// request, how often, and the result. test/member/store/node tests how members handle these requests, and
// test/system/faults/operations.test.ts tests them end to end.

import { describe, expect, test } from 'vitest'
import {
  type RecordedRequest,
  type FakeMember,
  fakeMember,
  LAUNCHER,
  command,
  type Reply,
  run,
} from './support.ts'

const [A, B, C, D] = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(16)) as [
  string,
  string,
  string,
  string,
]

interface Described {
  readonly id: string
  readonly name: string
  readonly role?: 'voter' | 'learner'
}

const MEMBERS: readonly Described[] = [
  { id: A, name: 'n1' },
  { id: B, name: 'n2' },
  { id: C, name: 'n3' },
  { id: D, name: 'n3', role: 'learner' },
]

const LOOKUPS = new Set(['/cluster/nodes', '/cluster/members'])

function isLookup({ method, path }: RecordedRequest): boolean {
  return method === 'GET' && LOOKUPS.has(path)
}

function described(members: readonly Described[], epoch = 12): object {
  return {
    epoch,
    members: members.map(({ id, name, role = 'voter' }) => ({
      id,
      name,
      role,
      peerUrls: [`http://${name}:2380`],
      clientUrls: [],
      apiUrls: [],
      version: '0.1.0',
    })),
  }
}

/**
 * Starts a fake member that serves membership lookups itself. `n1` leads, and advertises
 * `leaderUrl()` or no API URL.
 */
function cluster(
  change: (asked: RecordedRequest) => Reply,
  options: { readonly leaderUrl?: () => string; readonly epoch?: () => number } = {},
): Promise<FakeMember> {
  const { leaderUrl, epoch } = options
  return fakeMember((asked) => {
    if (!isLookup(asked)) return change(asked)
    if (asked.path === '/cluster/members') return { json: described(MEMBERS, epoch?.()) }
    const apiUrls = leaderUrl === undefined ? [] : [leaderUrl()]
    const nodes = MEMBERS.map(({ id, name }) => {
      return {
        id,
        name,
        status: id === A ? 'leader' : 'follower',
        apiUrls: id === A ? apiUrls : [],
      }
    })
    return { json: { nodes } }
  })
}

function changes({ requests }: FakeMember): readonly string[] {
  return requests
    .filter((one) => !isLookup(one))
    .map(({ method, path, query, body }) => {
      const epoch = query.has('expectedEpoch') ? ` at ${query.get('expectedEpoch')}` : ''
      return `${method} ${path}${epoch}${body === undefined ? '' : ` ${JSON.stringify(body)}`}`
    })
}

const done: Reply = { json: described(MEMBERS, 13) }

function problem(status: number, code: string, details: object = {}): Reply {
  const outcome = code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'notApplied'
  const json = { type: 'x', title: 'X', status, detail: 'why not', code, outcome, ...details }
  return { status, json }
}

describe('member', () => {
  test('list shows a table for people and JSON for programs', async () => {
    const member = await cluster(() => undefined)
    const table = await command('member', 'list', '--endpoints', member.url)
    expect(table.stdout).toBe(`epoch 12
ID                NAME  ROLE     PEER URLS       CLIENT URLS  API URLS  VERSION
${A}  n1    voter    http://n1:2380  -            -         0.1.0
${B}  n2    voter    http://n2:2380  -            -         0.1.0
${C}  n3    voter    http://n3:2380  -            -         0.1.0
${D}  n3    learner  http://n3:2380  -            -         0.1.0
`)
    const json = await command('member', 'list', '-o', 'json', '--endpoints', member.url)
    expect(JSON.parse(json.stdout)).toEqual(described(MEMBERS))
    expect([table.code, json.code]).toEqual([0, 0])
  })

  test.each([
    [
      ['add', 'n4', '--peer-urls', 'http://n4:2380', '--incarnation=2'],
      'POST /cluster/members at 12 {"name":"n4","peerUrls":["http://n4:2380"],"incarnation":2}',
    ],
    [['promote', 'n3'], `POST /cluster/members/${D}/promote at 12 {"together":[]}`],
    [['promote', D, B], `POST /cluster/members/${D}/promote at 12 {"together":["${B}"]}`],
    [['remove', 'n2'], `DELETE /cluster/members/${B} at 12`],
    [['remove', C, '--expected-epoch', '7'], `DELETE /cluster/members/${C} at 7`],
    [
      ['update', 'n2', '--peer-urls', 'http://10.0.0.9:2380'],
      `PATCH /cluster/members/${B} at 12 {"peerUrls":["http://10.0.0.9:2380"]}`,
    ],
    [['replace', 'n3'], `POST /cluster/members/${C}/replace at 12 {"by":"${D}"}`],
    [['replace', 'n2', 'n3'], `POST /cluster/members/${B}/replace at 12 {"by":"${D}"}`],
  ])('%j sends %s', async (argv, asked) => {
    const member = await cluster(() => done)
    const { code, stderr } = await command('member', ...argv, '--endpoints', member.url)
    expect({ code, stderr, asked: changes(member) }).toEqual({
      code: 0,
      stderr: '',
      asked: [asked],
    })
  })

  test('add of a removed name uses its next incarnation, unless one is given', async () => {
    const member = await cluster(({ body }) => {
      const { incarnation } = body as { readonly incarnation: number }
      if (incarnation === 3) return { json: { ...described(MEMBERS, 13), id: D } }
      return problem(409, 'MEMBERSHIP_CONFLICT', {
        reason: 'removed',
        field: 'incarnation',
        accepted: 'unused',
      })
    })
    const argv = ['member', 'add', 'n3', '--peer-urls', 'http://n3:2380', '--endpoint', member.url]
    expect((await command(...argv)).stdout).toContain(`n3 is a learner with the id ${D}`)
    expect(changes(member)).toHaveLength(3)
    expect(await command(...argv, '--incarnation=2')).toMatchObject({
      code: 1,
      stderr: 'raftbase member add: -incarnation has to be unused (MEMBERSHIP_CONFLICT)\n',
    })
  })

  test('add of an existing voter says so, and explains what to do if its disk was lost', async () => {
    const member = await cluster(() => ({ json: { ...described(MEMBERS, 13), id: B } }))
    const argv = ['member', 'add', 'n2', '--peer-urls', 'http://n2:2380', '--endpoint', member.url]
    const { code, stdout } = await command(...argv)
    expect({ code, stdout }).toEqual({
      code: 0,
      stdout: `n2 is a voter already, with the id ${B}, reached at http://n2:2380 (epoch 13)
if its disk was lost, add it again with a higher --incarnation
`,
    })
  })

  test.each([
    ['n3', 'replace'],
    ['n4', 'promote'],
  ])('add of %s suggests the next step: %s', async (name, then) => {
    const learner: Described = { id: 'e'.repeat(16), name, role: 'learner' }
    const answer = { ...described([...MEMBERS.slice(0, 3), learner]), id: learner.id }
    const { url } = await cluster(() => ({ json: answer }))
    const flags = ['--peer-urls', `http://${name}:2380`, '--incarnation', '2', '--endpoint', url]
    const { stdout } = await command('member', 'add', name, ...flags)
    expect(stdout).toContain(`\nthen: raftbase member ${then} ${name} --wait\n`)
  })

  test.each([
    [['remove', 'n9'], 'there is no member n9; there are: n1, n2, n3, n3'],
    [['remove', 'n3'], `several members are called n3; give an id: ${C} (voter), ${D} (learner)`],
    [['replace', 'n2'], 'there is no learner called n2: add it first'],
  ])('%j sends no change: %s', async (argv, reason) => {
    const member = await cluster(() => done)
    const { code, stderr } = await command('member', ...argv, '--endpoints', member.url)
    expect({ code, stderr }).toEqual({
      code: 1,
      stderr: `raftbase member ${argv[0]}: ${reason} (INVALID_ARGUMENT)\n`,
    })
    expect(changes(member)).toEqual([])
  })
})

describe('a change', () => {
  test('finds the leader from any endpoint, skipping unreachable ones', async () => {
    const gone = await fakeMember(() => undefined)
    await gone.close()
    const leader = await cluster(() => done)
    const follower = await cluster(() => {
      return problem(409, 'NOT_LEADER', { leader: A, leaderApiUrls: [leader.url] })
    })
    const endpoints = `${gone.url},${follower.url}`
    const { code } = await run(process.execPath, [LAUNCHER, 'member', 'remove', 'n2'], {
      RAFTBASE_ENDPOINTS: endpoints,
    })
    expect({ code, asked: changes(leader) }).toEqual({
      code: 0,
      asked: [`DELETE /cluster/members/${B} at 12`],
    })
  })

  test('is retried unchanged if its response was lost', async () => {
    let answers = 0
    const member = await cluster(() => (answers++ === 0 ? undefined : done))
    const { code, stdout } = await command('member', 'remove', 'n2', '--endpoint', member.url)
    expect({ code, stdout }).toEqual({ code: 0, stdout: 'n2 is removed (epoch 13)\n' })
    const [first, second, ...more] = changes(member)
    expect([second, more]).toEqual([first, []])
  })

  test.each(['NO_LEADER', 'OVERLOADED', 'OUTCOME_UNKNOWN', 'SHUTTING_DOWN', 'NOT_READY'])(
    'is retried after %s',
    async (code) => {
      let answers = 0
      const member = await cluster(() => (answers++ === 0 ? problem(503, code) : done))
      const result = await command('member', 'remove', 'n2', '--endpoint', member.url)
      expect([result.code, changes(member).length]).toEqual([0, 2])
    },
  )

  test('is fenced by the epoch of its name lookup, and repeats the lookup if the epoch has changed', async () => {
    let epoch = 12
    const member = await cluster(
      ({ query }) => {
        if (query.get('expectedEpoch') === '13') return done
        epoch = 13
        return problem(409, 'MEMBERSHIP_CONFLICT', { expectedEpoch: 12, epoch })
      },
      { epoch: () => epoch },
    )
    const result = await command('member', 'remove', 'n2', '--endpoint', member.url)
    expect(result.code).toBe(0)
    expect(changes(member)).toEqual([12, 13].map((n) => `DELETE /cluster/members/${B} at ${n}`))
  })

  test('with an explicit epoch is refused once the epoch has changed', async () => {
    const member = await cluster(() => problem(409, 'MEMBERSHIP_CONFLICT', { epoch: 13 }))
    const argv = ['member', 'remove', 'n2', '--expected-epoch=12', '--endpoint', member.url]
    expect(await command(...argv)).toEqual({
      code: 1,
      stdout: '',
      stderr: 'raftbase member remove: why not (epoch 13) (MEMBERSHIP_CONFLICT)\n',
    })
    const json = await command(...argv, '-o', 'json')
    expect([json.code, json.stdout]).toEqual([1, ''])
    expect(JSON.parse(json.stderr)).toMatchObject({ code: 'MEMBERSHIP_CONFLICT', epoch: 13 })
  })

  test('of a lagging learner is refused with its progress, or waits for it', async () => {
    const behind = problem(503, 'NOT_READY', { member: D, match: 5, lastIndex: 90_000 })
    let answers = 0
    const member = await cluster(() => (answers++ < 2 ? behind : done))
    const argv = ['member', 'promote', 'n3', '--endpoint', member.url]
    const refused = await command(...argv)
    expect([refused.code, refused.stderr]).toEqual([
      1,
      'raftbase member promote: n3 has not caught up: it has 5 of 90000 log entries; --wait waits for it (NOT_READY)\n',
    ])
    expect((await command(...argv, '--wait')).code).toBe(0)
    expect(changes(member)).toHaveLength(3)
    answers = -1000
    const waited = await command(...argv, '--wait', '--timeout=3s')
    expect([waited.code, waited.stderr]).toEqual([1, refused.stderr])
  })

  test.each([
    ['retries', ['member', 'remove', 'n2'], { reason: 'silent', member: B }],
    [
      'waits for a learner',
      ['member', 'promote', 'n3', '--wait'],
      { member: D, match: 5, lastIndex: 9 },
    ],
  ])('keeps the reason of a refusal if it times out while it %s', async (_, argv, fields) => {
    const member = await cluster(() => {
      // The process is frozen from within the retry delay until after the deadline.
      setTimeout(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000), 50)
      return problem(503, 'NOT_READY', fields)
    })
    const { code, stderr } = await command(...argv, '--timeout=3s', '--endpoint', member.url)
    expect([code, stderr]).toEqual([1, expect.stringContaining('(NOT_READY)')])
  })

  test.each([
    ['a response', undefined],
    ['a member that knows its outcome', problem(504, 'OUTCOME_UNKNOWN')],
  ])('without %s in time reports an unknown outcome', async (_, reply) => {
    let answers = 0
    // The outcome stays unknown, whatever later responses say.
    const member = await cluster(() => (answers++ === 0 ? reply : problem(503, 'NO_LEADER')))
    const argv = ['member', 'remove', 'n2', '--timeout=3s', '--endpoint', member.url]
    const { code, stderr } = await command(...argv)
    expect([code, stderr]).toEqual([1, expect.stringContaining('(OUTCOME_UNKNOWN)')])
    expect(changes(member).length).toBeGreaterThan(1)
  })

  test("with an unknown outcome is not reported as refused because a new leader lacks the learner's progress", async () => {
    const behind = problem(503, 'NOT_READY', { member: D, match: 0, lastIndex: 9 })
    const answers = [problem(504, 'OUTCOME_UNKNOWN'), behind, done]
    const member = await cluster(() => answers.shift())
    const { code, stderr } = await command('member', 'promote', 'n3', '--endpoint', member.url)
    expect([code, stderr, answers]).toEqual([0, '', []])
  })

  test('fails at once if no endpoint is reachable', async () => {
    const gone = await fakeMember(() => undefined)
    await gone.close()
    const { code, stderr } = await command('member', 'remove', 'n2', '--endpoint', gone.url)
    expect({ code, stderr }).toEqual({
      code: 1,
      stderr: `raftbase member remove: ${gone.url}: connection refused; is the member running, and is this its -api-addr? (PEER_UNREACHABLE)\n`,
    })
  })
})

describe('leader transfer', () => {
  test('to a learner is refused with a hint to promote it first', async () => {
    const member = await cluster(() => done)
    const { stderr } = await command('leader', 'transfer', D, '--endpoint', member.url)
    expect(stderr).toContain(
      `${D} is a learner and has no vote; promote it first: raftbase member promote`,
    )
    expect(changes(member)).toEqual([])
  })

  test('that failed is reported at once, and one to an unresponsive member after the timeout', async () => {
    const failed = await cluster(() => problem(504, 'TIMEOUT'))
    const tried = await command('leader', 'transfer', 'n2', '--endpoint', failed.url)
    expect([tried.code, tried.stderr]).toEqual([1, 'raftbase leader transfer: why not (TIMEOUT)\n'])
    expect(changes(failed)).toHaveLength(1)

    const leader = await cluster(() => problem(503, 'NOT_READY', { reason: 'silent', member: B }))
    const other = await cluster(() => problem(409, 'NOT_LEADER', { leaderApiUrls: [leader.url] }))
    const endpoints = `${other.url},${leader.url},${other.url.replace('127.0.0.1', 'localhost')}`
    const argv = ['leader', 'transfer', 'n2', '--timeout=3s', '--endpoints', endpoints]
    const silent = await command(...argv)
    expect([silent.code, silent.stderr]).toEqual([
      1,
      'raftbase leader transfer: n2 does not answer: start it, or choose another one (NOT_READY)\n',
    ])
    expect(changes(leader).length).toBeGreaterThan(1)
    // The deadline can fall between the two.
    expect([0, 1]).toContain(changes(other).length - changes(leader).length)
  })

  test('names the target, or the leader that should step down', async () => {
    const member = await cluster(() => ({ json: { leader: B, leaderName: 'n2' } }))
    const named = await command('leader', 'transfer', 'n2', '--endpoint', member.url)
    const any = await command('leader', 'transfer', '--endpoint', member.url, '-o=json')
    expect([named.code, named.stdout, any.code]).toEqual([0, 'n2 leads\n', 0])
    expect(JSON.parse(any.stdout)).toEqual({ leader: B, leaderName: 'n2' })
    expect(changes(member)).toEqual([
      'POST /cluster/leader {"target":"n2"}',
      `POST /cluster/leader {"from":"${A}"}`,
    ])
  })
})

describe('finalize', () => {
  test('reports the resulting feature level, and is fenced by the given epoch', async () => {
    const member = await cluster(() => ({ json: { featureLevel: 3, epoch: 12 } }))
    const plain = await command('finalize', '--endpoint', member.url)
    const json = await command(
      'finalize',
      '--expected-epoch=12',
      '-o=json',
      '--endpoint',
      member.url,
    )
    expect([plain.code, plain.stdout, json.code]).toEqual([0, 'feature level 3\n', 0])
    expect(JSON.parse(json.stdout)).toEqual({ featureLevel: 3, epoch: 12 })
    expect(changes(member)).toEqual([
      'POST /cluster/finalize {}',
      'POST /cluster/finalize at 12 {}',
    ])
  })

  test('names the members that are too old', async () => {
    const member = await cluster(() => problem(409, 'LEVEL_UNSUPPORTED', { members: ['n2'] }))
    const { code, stderr } = await command('finalize', '--endpoint', member.url)
    expect([code, stderr]).toEqual([1, expect.stringContaining('(LEVEL_UNSUPPORTED)')])
    expect(stderr).toContain('n2')
    expect(changes(member)).toHaveLength(1)
  })
})

describe('compaction', () => {
  test('reports its result, and treats an earlier compaction as success', async () => {
    let isDone = false
    const member = await fakeMember(({ method }) => {
      if (method !== 'POST') return { json: {} }
      if (isDone) return problem(410, 'REVISION_COMPACTED', { compactRevision: 9, revision: 12 })
      isDone = true
      return { json: { compactRevision: 9, revision: 12 } }
    })
    const first = await command('compaction', '9', '--endpoint', member.url)
    const again = await command('compaction', '9', '--endpoint', member.url, '-o=json')
    expect([first.code, first.stdout]).toEqual([0, 'compacted revision 9\n'])
    expect([again.code, JSON.parse(again.stdout)]).toEqual([
      0,
      { compactRevision: 9, revision: 12 },
    ])
    expect(changes(member)).toEqual(Array(2).fill('POST /v1/compaction {"revision":9}'))
  })

  test('of a future or invalid revision is refused', async () => {
    const member = await cluster(() => problem(400, 'REVISION_FUTURE', { revision: 12 }))
    const future = await command('compaction', '13', '--endpoint', member.url)
    expect([future.code, future.stderr]).toEqual([1, expect.stringContaining('revision 12')])
    for (const argv of [['x'], ['0'], [], ['1', '2'], ['-5']]) {
      expect((await command('compaction', ...argv, '--endpoint', member.url)).code).toBe(2)
    }
    expect(changes(member)).toHaveLength(1)
  })
})
