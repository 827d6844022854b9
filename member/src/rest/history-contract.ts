// The JSON documents about the past of the key space: revisions with their times, and the versions
// of a key. contract.ts explains how such schemas are used.

import { type Static, Type } from 'typebox'
import { count } from './contract.ts'

export const RevisionSchema = Type.Object({
  revision: count('The revision that the store had at `time`.'),
  time: Type.String({
    format: 'date-time',
    description: "The time that was asked for, or else the cluster's present time, in UTC.",
  }),
  compactRevision: count('The oldest revision that can be read. It is 0 before any compaction.'),
  clusterId: Type.String(),
  lineage: Type.Optional(
    Type.String({
      description:
        'This tells apart clusters with the same id, and changes with every restore. It needs feature level 2.',
    }),
  ),
})
export type Revision = Static<typeof RevisionSchema>
