// Tests the parts of the page that need no browser: bytes as text, rates, and the health summary.

import { describe, expect, test } from 'vitest'
import {
  encodeText,
  escapeKey,
  notationOf,
  percentEncode,
  readValue,
  unescapeKey,
  writeValue,
} from '../../../../member/src/server/display/bytes.ts'
import { quantile, Rates } from '../../../../member/src/server/console/page/rates.ts'
import { healthSummaryOf } from '../../../../member/src/server/console/page/health-summary.ts'
import type {
  ConsoleState,
  Figures,
  MemberState,
} from '../../../../member/src/server/console/state.ts'
import { percentDecode } from '../../../../member/src/server/rest/target.ts'

const FIGURES: Figures = {
  uptimeMs: 0,
  committed: 0,
  applied: 0,
  reads: [0, 0],
  writes: [0, 0],
  alarms: [],
  quotaUsedBytes: 0,
  matches: {},
}

function member(name: string, fields: Partial<MemberState> = {}): MemberState {
  return { id: name, name, version: '', role: 'follower', isReachable: true, ...fields }
}

describe('bytes', () => {
  const PIECES = [
    ...['', 'a', '\\', 'x41', '\r', '\n', '\uFEFF', '\u202E', '😀', '%', '/', '+', '\0'].map(
      encodeText,
    ),
    Uint8Array.of(0xff),
    Uint8Array.of(0xc3),
  ]
  const ALL = PIECES.flatMap((a) =>
    PIECES.flatMap((b) => PIECES.map((c) => Uint8Array.of(...a, ...b, ...c))),
  )

  test('every key round-trips through its displayed form and its path', () => {
    expect(ALL.map((key) => unescapeKey(escapeKey(key))).join(' ')).toBe(ALL.join(' '))
    expect(ALL.map((key) => percentDecode(percentEncode(key), 'key')).join(' ')).toBe(ALL.join(' '))
    expect(escapeKey(encodeText('é\\n\u202E\n'))).toBe('é\\n\\xe2\\x80\\xae\\x0a')
  })

  test('every value round-trips through a text field, which has only LF line endings', () => {
    const edited = ALL.map((value) => {
      const notation = notationOf(value)
      return readValue(writeValue(value, notation).replaceAll(/\r\n?/g, '\n'), notation)
    })
    expect(edited.join(' ')).toBe(ALL.join(' '))
  })

  test.each(['0', '0 0', 'zz', '0x00'])('%s is not valid hex', (text) => {
    expect(readValue(text, 'hex')).toBeUndefined()
  })
})

describe('rates', () => {
  test('members are added up, each by its own clock, and one that restarted is left out once', () => {
    const rates = new Rates()
    const add = (...counted: readonly (readonly [uptimeMs: number, writes: number])[]) => {
      const members = counted.map(([uptimeMs, count], i) =>
        member(`n${i}`, { figures: { ...FIGURES, uptimeMs, writes: [count, count] } }),
      )
      rates.add({ nowMs: 0, members })
      return rates.samples.at(-1)?.writes.perSecond
    }
    expect(add([1000, 500], [7000, 900])).toBeUndefined()
    expect(add([2000, 510], [9000, 1000])).toBe(60)
    expect(add([3000, 530], [100, 5])).toBe(20)
    expect(add([3000, 530], [1100, 8])).toBe(23)
  })

  test('a quantile lies within its bucket, and beyond the last one at its bound', () => {
    expect([0.1, 0.5, 0.99].map((share) => quantile(share, [20, 80, 100], [2, 4]))).toEqual([
      1, 3, 4,
    ])
    expect(quantile(0.5, [0, 0, 0], [2, 4])).toBeUndefined()
  })
})

describe('the health summary', () => {
  const [n1, n2, n3] = [member('n1'), member('n2', { role: 'leader' }), member('n3')]
  const lost = (name: string) => member(name, { isReachable: false })
  const having = (figures: Partial<Figures>) =>
    member('n3', { figures: { ...FIGURES, ...figures } })

  test.each<[string, Partial<ConsoleState>]>([
    ['good Healthy: n2 leads. Writes continue if 1 voter fails.', { members: [n1, n2, n3] }],
    ['warn n3 is unreachable: n2 leads. Writes stop if', { members: [n1, n2, lost('n3')] }],
    ['warn n3, n4 and n5 are unreachable', { members: [n1, n2, ...['n3', 'n4', 'n5'].map(lost)] }],
    [
      'bad No majority: n1 reaches 1 of 3',
      { members: [n1, lost('n2'), lost('n3'), member('n4', { role: 'learner' })] },
    ],
    ['bad No majority', { members: [member('n1', { role: 'leader' }), lost('n2'), lost('n3')] }],
    ['bad No leader', { members: [n1, lost('n2'), n3] }],
    ['bad No space', { members: [n1, n2, having({ alarms: ['NOSPACE'] })] }],
    ['bad Damaged data', { members: [n1, n2, having({ alarms: ['NOSPACE', 'CORRUPT'] })] }],
    ['warn n3 is behind', { members: [n1, n2, member('n3', { lag: 1001 })] }],
    [
      'warn The quota is nearly',
      { members: [n1, n2, having({ quotaBytes: 100, quotaUsedBytes: 95 })] },
    ],
    [
      'warn n3 is nearly out of disk',
      { members: [n1, n2, having({ diskBytes: 100, diskFreeBytes: 5 })] },
    ],
    [
      'bad n1 is parked: The log is damaged.',
      { members: [], notReadyReason: 'parked', directoryProblem: 'the log is damaged' },
    ],
  ])('%s', (expected, state) => {
    const { tone, title, detail } = healthSummaryOf({
      name: 'n1',
      memberId: 'n1',
      ...state,
    } as ConsoleState)
    expect(`${tone} ${title}: ${detail}`).toContain(expected)
  })
})
