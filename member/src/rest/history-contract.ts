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

const KeyVersionSchema = Type.Object({
  revision: count('The revision of the change.'),
  type: Type.Enum(['put', 'delete']),
  time: Type.Optional(
    Type.String({
      format: 'date-time',
      description: 'This is absent for changes before feature level 2 or before a compaction.',
    }),
  ),
  user: Type.Optional(Type.String({ description: 'The writer, if authentication was on.' })),
  version: Type.Optional(
    count('The number of puts since the key was created. It restarts at 1 after a deletion.'),
  ),
  createRevision: Type.Optional(
    count('The revision at which the key was created, as of this version.'),
  ),
  lease: Type.Optional(Type.String({ description: 'The id of the lease, in hex.' })),
  value: Type.Optional(Type.String()),
  valueBase64: Type.Optional(
    Type.String({ description: 'This replaces a `value` that is not UTF-8.' }),
  ),
})
export type KeyVersion = Static<typeof KeyVersionSchema>

export const KeyHistorySchema = Type.Object({
  revision: count('The current revision of the store.'),
  compactRevision: count('How far the history of this key is compacted, or 0.'),
  older: Type.Enum(['more', 'none', 'compacted', 'unknown'], {
    description:
      'What precedes this page. more: see `next`. none: the key has no older version. compacted: older versions are lost. unknown: compaction may have removed versions from before a deletion.',
  }),
  next: Type.Optional(count('Give this as `revision` to get the next page.')),
  versions: Type.Array(KeyVersionSchema, { description: 'The newest comes first.' }),
})
export type KeyHistory = Static<typeof KeyHistorySchema>
