// A leader recovers its whole window after losing it, however and how often it learns of the loss.

import { expect, test } from 'vitest'
import type { Message, PeerMessage } from '../../../../member/src/wire/raft-message.ts'
import { appendResp, lone } from './builders.ts'
import { memberId } from './cluster.ts'

const WINDOW = 4
const DATA = new Uint8Array(100)

/** The indexes of the entries that go to member 2. */
function sent(messages: readonly PeerMessage[]): number[] {
  return messages.flatMap((message) =>
    message.type === 'MsgApp' && message.to === memberId(2)
      ? message.entries.map(({ index }) => index)
      : [],
  )
}

function indexesAfter(index: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => index + 1 + i)
}

const LOSSES: Readonly<Record<string, (match: number) => Message>> = {
  'a closed connection': () => ({
    type: 'MsgUnreachable',
    from: memberId(2),
    to: memberId(1),
    term: 1,
  }),
  'a refusal': (match) => appendResp({ from: 2, term: 1, index: match + 2, hint: [match, 1] }),
}

const BOUNDS = [{ maxInflightMessages: WINDOW }, { maxInflightBytes: WINDOW * DATA.length }]

test.each(Object.keys(LOSSES).flatMap((loss) => BOUNDS.map((bound) => [loss, bound] as const)))(
  'after %s a whole window of %j is sent again',
  (loss, bound) => {
    const leader = lone({ config: { maxBytesPerMessage: 1, ...bound } })
    const acknowledge = (index: number) => leader.step(appendResp({ from: 2, term: 1, index }))
    leader.lead()
    acknowledge(1)
    for (let match = 1; match < 4 * WINDOW; match += WINDOW + 1) {
      leader.node.propose(Array.from({ length: WINDOW + 1 }, () => DATA))
      expect(sent(leader.flush())).toEqual(indexesAfter(match, WINDOW))
      leader.node.step(LOSSES[loss]!(match))
      leader.node.step(appendResp({ from: 2, term: 1, index: match }))
      expect(sent(leader.flush())).toEqual(indexesAfter(match, WINDOW))
      expect(sent(acknowledge(match + WINDOW))).toEqual([match + WINDOW + 1])
      acknowledge(match + WINDOW + 1)
    }
  },
)
