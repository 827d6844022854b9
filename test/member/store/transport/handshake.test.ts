// A member's identity must survive the handshake with any name and URLs, and failed lookups must
// not block others.

import { expect, test } from 'vitest'
import {
  helloFields,
  validateHello,
  validateWelcome,
  type KnownMembers,
  welcomeFields,
} from '../../../../member/src/store/transport/handshake.ts'
import type { PeerIdentity } from '../../../../member/src/store/transport/options.ts'
import { type Lookup, sharedLookup } from '../../../../lib/net/shared-lookup.ts'
import { identityOf } from './raw-peer.ts'

const SELF = identityOf(1)
const KNOWN: KnownMembers = {
  isPeer: () => true,
  admits: () => false,
  isRemoved: () => false,
  peerUrlsOf: () => undefined,
  incarnationOf: () => undefined,
  evidenceOf: () => undefined,
}

/** Converts headers as HTTP would, and checks that they are printable ASCII. */
function delivered(fields: Record<string, string>): Record<string, string> {
  expect(Object.values(fields).join('')).toMatch(/^[ -~]*$/)
  return Object.fromEntries(
    Object.entries(fields).map(([name, text]) => [name.toLowerCase(), text]),
  )
}

const urls = (count: number, host = 'n'): string[] =>
  Array.from({ length: count }, (_, i) => `https://${host}${i}.example:2380`)

test.each<[string, Partial<PeerIdentity>, Partial<PeerIdentity>?]>([
  ['no name yet', { name: '', incarnation: 0 }],
  ['a name of any script', { name: 'né 漢 100%, a=b' }],
  ['the longest name', { name: '漢'.repeat(256) }],
  [
    'addresses of every kind',
    { peerUrls: ['http://[::1]:2380', 'unix:///run/a,b.sock', 'unixs://n2:2380'] },
  ],
  ['eight addresses', { peerUrls: urls(8) }],
  ['an initial cluster', { initialCluster: 'né=http://[::1]:2380,100%=unix:///a b' }],
  ['addresses that are too long to send', { peerUrls: urls(8, 'n'.repeat(250)) }, { peerUrls: [] }],
  ['an initial cluster that is too long to send', { initialCluster: 'n'.repeat(5000) }, {}],
])('a member with %s is accepted as dialler and as acceptor', (_, sent, heard = sent) => {
  const other = identityOf(2, sent)
  const result = [
    validateHello(SELF, delivered(helloFields(other, SELF.memberId)), KNOWN),
    validateWelcome(SELF, delivered(welcomeFields(other)), {
      member: other.memberId,
      known: KNOWN,
    }),
  ]
  const accepted = { accepted: true, identity: identityOf(2, { peerUrls: [], ...heard }) }
  expect(result).toEqual([accepted, accepted])
})

test('a removed member is refused as removed, even while it is still a peer', () => {
  const fields = delivered(helloFields(identityOf(2), SELF.memberId))
  const result = validateHello(SELF, fields, { ...KNOWN, isRemoved: () => true })
  expect(result).toMatchObject({ refusal: { code: 'MEMBER_REMOVED' } })
})

test('a failed lookup notifies all waiters, frees its slot, and is retried', () => {
  const running: Parameters<Lookup>[2][] = []
  const lookup = sharedLookup((_name, _options, answer) => void running.push(answer))
  const failure = new Error('no such name')
  for (let round = 0; round < 3; round++) {
    const errors: unknown[] = []
    for (const name of ['a', 'b', 'a', 'c', 'd']) lookup(name, {}, (error) => errors.push(error))
    expect(running).toHaveLength(1)
    while (running.length > 0) running.shift()!(failure, [])
    expect(errors).toEqual(Array.from({ length: 5 }, () => failure))
  }
})
