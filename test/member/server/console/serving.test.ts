// Tests the member's side of the console: its routes, its peers' statistics, and its leader
// history.

import { describe, expect, onTestFinished, test } from 'vitest'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { Registry } from '../../../../lib/telemetry/metrics.ts'
import {
  ClusterView,
  FRESH_MS,
  ROUND_MS,
} from '../../../../member/src/server/console/cluster-view.ts'
import {
  decodeFigures,
  encodeFigures,
  figuresOf,
} from '../../../../member/src/server/console/figures.ts'
import { encodeLoad } from '../../../../member/src/server/console/peer-load.ts'
import {
  LEADERSHIPS_MAX,
  LeaderHistory,
} from '../../../../member/src/server/console/leader-history.ts'
import { Traffic } from '../../../../member/src/server/console/traffic.ts'
import { admissionLimits } from '../../../../member/src/config/limits.ts'
import type { NodeStatus } from '../../../../member/src/store/node/types.ts'
import { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import type { MemberView } from '../../../../member/src/store/node/facade.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import { createRestApp } from '../../../../member/src/server/rest/app.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'

const TIMES = { clock: systemClock, timers: systemTimers }

function serve() {
  const node = Object.assign(new MemoryMemberNode(), { access: undefined })
  const app = createRestApp({
    budget: new ByteBudget(),
    node,
    view: new ClusterView({ node, electionMs: 1000, ...TIMES }),
    admission: new Admission({ limits: admissionLimits(1000), read: async () => {}, ...TIMES }),
    log: { debug() {}, info() {}, warn() {}, error() {} },
    metrics: new Registry(),
  })
  onTestFinished(() => app.close())
  return app
}

function decode(value: unknown) {
  return decodeFigures(Buffer.from(JSON.stringify(value)))
}

describe('the routes', () => {
  test('every file that the page names is served under a strict policy, and names no other host', async () => {
    const app = serve()
    const names = new Set([''])
    for (const name of names) {
      const { statusCode, headers, body } = await app.inject({ url: `/console/${name}` })
      expect([name, statusCode]).toEqual([name, 200])
      expect(headers['content-security-policy']).toMatch(
        /^default-src 'none';.*frame-ancestors 'none'/,
      )
      expect(headers['content-security-policy']).not.toMatch(/unsafe|\*|:/)
      expect(body.replaceAll('http://www.w3.org/2000/svg', '')).not.toMatch(/https?:\/\//)
      for (const found of body.matchAll(/(?:src|href)="([^"]+)"|from '(?:\.\/)?([^']+)'/g)) {
        names.add(found[1] ?? found[2]!)
      }
    }
    expect([...names]).toEqual(
      expect.arrayContaining(['style.css', 'key-editor.js', 'health.js', 'format.js']),
    )
  })

  test.each(['main.ts', 'tsconfig.json', '..%2Ffiles.js', 'page/main.js', '__proto__', 'state/'])(
    '/console/%s is not served',
    async (name) => {
      expect((await serve().inject({ url: `/console/${name}` })).statusCode).toBe(404)
    },
  )

  test('a browser is redirected from the root to the console, and a program is not', async () => {
    const app = serve()
    const { statusCode, headers } = await app.inject({ url: '/', headers: { accept: 'text/html' } })
    expect([statusCode, headers.location]).toEqual([302, 'console/'])
    expect((await app.inject({ url: '/', headers: { accept: '*/*' } })).statusCode).toBe(404)
    expect((await app.inject({ method: 'POST', url: '/console/' })).statusCode).toBe(405)
  })

  test("the console's header does not authorize a page from another site", async () => {
    const headers = { origin: 'http://other.example', 'x-requested-with': 'raftbase-console' }
    const answer = await serve().inject({ method: 'PUT', url: '/v1/kv/a', headers })
    expect(answer.json()).toMatchObject({ code: 'ORIGIN_REFUSED' })
  })
})

describe('the statistics of peers', () => {
  const [A, B, C] = ['a', 'b', 'c'] as unknown as [MemberId, MemberId, MemberId]
  const BLANK = new MemoryMemberNode().status()
  const figuresWith = (status: Partial<NodeStatus>) =>
    figuresOf({ ...BLANK, ...status }, new Traffic(), 1)

  /** Builds the view of the follower A, whose leader is B. */
  function follower(featureLevel: number) {
    const peers = [B, C].map((id) => {
      return {
        id,
        name: id,
        connected: true,
        match: undefined,
        progress: undefined,
        active: undefined,
      }
    })
    const status = {
      ...BLANK,
      memberId: A,
      leader: B,
      committed: 90,
      applied: 90,
      featureLevel,
      peers,
    }
    const urls = { peerUrls: [], clientUrls: [], apiUrls: [], version: '' }
    const node: MemberView = Object.assign(new MemoryMemberNode(), {
      status: () => status,
      nodes: () => [A, B, C].map((id) => ({ id, name: id, status: 'follower' as const, ...urls })),
    })
    let nowMs = 0
    const due: (() => void)[] = []
    const after = (_delayMs: number, callback: () => void) => {
      due.push(callback)
      return { cancel() {} }
    }
    const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs }
    const view = new ClusterView({
      node,
      electionMs: 1000,
      clock,
      timers: { ...systemTimers, after },
    })
    const sent: MemberId[] = []
    view.useLinks({
      sendFigures: (to) => sent.push(to) > 0,
      peerStatus: () => ({ connected: true, lastHeardMs: nowMs }),
    })
    const pass = (ms: number): void => {
      nowMs += ms
      for (const callback of due.splice(0)) callback()
    }
    return { view, sent, pass }
  }

  test('load is collected once for concurrent callers, without silent peers or malformed samples', async () => {
    const { view, sent, pass } = follower(1)
    const loads = Promise.all([view.loadOfPeers(), view.loadOfPeers()])
    const samples = [{ key: 'a\u00ff', user: 'anna', isWrite: true, perSecond: 2 }]
    expect(view.received(B, encodeLoad(samples))).toBe(true)
    expect(view.received(C, Buffer.from('[["YQ==","",true,-1]]'))).toBe(false)
    pass(500)
    expect([sent, ...(await loads)[1]]).toEqual([
      [B, C],
      [B, samples],
    ])
    expect((await follower(0).view.loadOfPeers()).size).toBe(0)
  })

  test('peers are polled once for all pages, and a silent one delays the response by one round', async () => {
    const { view, sent, pass } = follower(1)
    expect(sent).toEqual([])
    const states = Promise.all([view.state(), view.state()])
    expect(sent).toEqual([B, C])
    const ofLeader = { ...figuresWith({ committed: 100, applied: 100 }), matches: { [C]: 40 } }
    view.received(B, encodeFigures(ofLeader))
    pass(ROUND_MS)
    const [{ members }] = await states
    expect(members.map(({ lag }) => lag)).toEqual([10, 0, 60])
    expect(members.map(({ figures }) => figures !== undefined)).toEqual([true, true, false])

    const later = view.state()
    pass(FRESH_MS)
    expect((await later).members[1]!.figures).toBeUndefined()
  })

  test('nothing is sent while a peer may be of 0.1.0', async () => {
    const { view, sent } = follower(0)
    expect(await view.state()).toMatchObject({ sharesFigures: false })
    expect(sent).toEqual([])
  })

  test('fields from a newer version are ignored, and malformed statistics are refused', () => {
    const figures = figuresWith({})
    expect(decode({ ...figures, ofTomorrow: 1 })).toEqual(figures)
    const wrong = [{ applied: '1' }, { reads: [1] }, { alarms: [1] }, { matches: { a: -1 } }]
    for (const fields of wrong) expect(decode({ ...figures, ...fields })).toBeUndefined()
    expect(decode(null)).toBeUndefined()
    expect(follower(1).view.received(B, Buffer.from('{'))).toBe(false)
  })
})

describe('the history of leaders', () => {
  type Step = readonly [
    nowMs: number,
    term: number,
    leader?: string | undefined,
    lostSinceMs?: number,
  ]

  function after(steps: readonly Step[]) {
    const history = new LeaderHistory({ electionMs: 1000 })
    for (const [nowMs, term, id, lostSinceMs] of [[0, 1, 'a'] as Step, ...steps]) {
      const leader = id === undefined ? undefined : { id, name: id }
      history.saw({ nowMs, term, leader, lostSinceMs: () => lostSinceMs })
    }
    return history.leaderships.map(({ leader, fromMs, untilMs = '', isFailover }) => {
      return `${isFailover ? 'failover ' : ''}${leader} ${fromMs}-${untilMs}`
    })
  }

  test.each<[string, Step[], string[]]>([
    [
      'a leadership transfer is not a failover',
      [
        [50, 2],
        [55, 2, 'b'],
      ],
      ['a 0-50', 'b 55-'],
    ],
    [
      'a failover counts from the last message of the leader',
      [
        [1500, 2, undefined, 400],
        [1510, 2, 'b', 400],
      ],
      ['a 0-400', 'failover b 1510-'],
    ],
    [
      'a leader that lost its majority is failed over',
      [
        [50, 1],
        [5000, 3, 'b'],
      ],
      ['a 0-50', 'failover b 5000-'],
    ],
    [
      'a moment without the leader leaves no trace',
      [
        [50, 1],
        [90, 1, 'a'],
      ],
      ['a 0-'],
    ],
    [
      'a long time without the leader does',
      [
        [50, 1],
        [5000, 1, 'a'],
      ],
      ['a 0-50', 'a 5000-'],
    ],
  ])('%s', (_name, steps, expected) => {
    expect(after(steps)).toEqual(expected)
  })

  test('only the newest are kept', () => {
    const kept = after(Array.from({ length: 300 }, (_, i): Step => [i + 1, i + 2, 'a']))
    expect([kept.length, kept.at(-1)]).toEqual([LEADERSHIPS_MAX, 'a 300-'])
  })
})
