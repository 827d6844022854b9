// The JSON document that reports the largest and the busiest prefixes, and their users. contract.ts
// explains how such schemas are used.

import { type Static, type TProperties, Type } from 'typebox'
import { count } from './contract.ts'

const NAME = {
  prefix: Type.Optional(Type.String()),
  prefixBase64: Type.Optional(
    Type.String({ description: 'This replaces a `prefix` that is not UTF-8.' }),
  ),
  isKey: Type.Boolean({ description: 'Whether the row is this one key alone.' }),
}

const SIZE = {
  keys: count('The keys that exist now.'),
  liveBytes: count('The records of their current versions: keys, values and headers.'),
  historyBytes: count('The records of older versions and deletions, which compaction frees.'),
}

const RATES = { readsPerSecond: Type.Number(), writesPerSecond: Type.Number() }

const LOAD = {
  ...RATES,
  users: Type.Array(Type.Object({ user: Type.String(), ...RATES }), {
    description: 'The five busiest users. It is empty while authentication is off.',
  }),
}

function ranking<Figures extends TProperties>(figures: Figures, description: string) {
  return Type.Object(
    {
      prefixes: Type.Array(Type.Object({ ...NAME, ...figures }), {
        description: 'They never overlap.',
      }),
      other: Type.Object(figures, { description: 'Everything that is not listed.' }),
      total: Type.Object(figures),
    },
    { description },
  )
}

export const UsageSchema = Type.Object({
  revision: count("The revision of this member's state."),
  quotaBytes: Type.Optional(count('The space quota, if there is one.')),
  quotaUsedBytes: count('What the whole store counts against the quota.'),
  largest: ranking(SIZE, "These figures are counted in this member's state."),
  busiest: ranking(
    LOAD,
    'These are estimates from samples of the last ten seconds, of all members.',
  ),
  missingMembers: Type.Array(Type.String(), {
    description: 'The names of the members whose requests are not in `busiest`.',
  }),
})
export type Usage = Static<typeof UsageSchema>
