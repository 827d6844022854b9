// The JSON documents of the REST API, as TypeBox schemas and their static types. The schemas
// validate requests and describe responses in /openapi.json; clients import only the types. A
// refusal quotes the `x-accepted` annotation, so every property of a request has one.

import { type Static, Type, type TProperties } from 'typebox'
import { DOCS_URL } from '../../../lib/addresses.ts'

export const MEMBER_ID = {
  pattern: '^[0-9a-f]{16}$',
  description: 'Member identity, 16 hex digits; never reused.',
}
const PEER_URLS = {
  minItems: 1,
  maxItems: 8,
  'x-accepted': 'a list of 1 to 8 URLs, like ["http://HOST:2380"]',
}

export function positiveInteger(description: string, maximum = Number.MAX_SAFE_INTEGER) {
  const accepted = `an integer from 1 to ${maximum}`
  return Type.Integer({ minimum: 1, maximum, description, 'x-accepted': accepted })
}

const memberId = Type.String(MEMBER_ID)
export const count = (description: string) => Type.Integer({ minimum: 0, description })
const strings = (description: string) => Type.Array(Type.String(), { description })

export const NodeSchema = Type.Object({
  id: memberId,
  name: Type.String(),
  status: Type.Enum(['leader', 'follower', 'learner', 'unreachable']),
  peerUrls: strings('The URLs at which other members reach this member.'),
  clientUrls: strings('The URLs at which etcd clients reach this member.'),
  apiUrls: strings("The URLs of this member's REST API."),
  version: Type.String({ description: 'The raftbase version, or empty if it is not known yet.' }),
})
export type Node = Static<typeof NodeSchema>

export const NodesSchema = Type.Object({
  nodes: Type.Array(NodeSchema, {
    description: 'All members known to this member, sorted by name.',
  }),
})
export type Nodes = Static<typeof NodesSchema>

export const ClusterSchema = Type.Object({
  clusterId: Type.String(),
  memberId,
  name: Type.String({ description: 'The name of the responding member.' }),
  term: count('The Raft term.'),
  leader: Type.Optional(memberId),
  leaderName: Type.Optional(Type.String()),
  revision: count(
    "The revision of this member's state. It trails the leader's while the member catches up.",
  ),
})
export type Cluster = Static<typeof ClusterSchema>

export const TransferRequestSchema = Type.Object(
  {
    target: Type.Optional(
      Type.String({
        minLength: 1,
        description: 'The id or name of the new leader. The default is the most up-to-date voter.',
        'x-accepted': 'the id or the name of a voting member',
      }),
    ),
    from: Type.Optional(
      Type.String({
        pattern: '^[0-9a-f]{16}$',
        description:
          'The leader that should step down. If another member already leads, nothing changes, which makes the request idempotent.',
        'x-accepted': 'the id of a member, 16 hex digits',
      }),
    ),
  },
  { additionalProperties: false },
)
export type TransferRequest = Static<typeof TransferRequestSchema>

export const TransferResultSchema = Type.Object({
  leader: memberId,
  leaderName: Type.Optional(Type.String()),
})
export type TransferResult = Static<typeof TransferResultSchema>

export const PeerSchema = Type.Object({
  id: memberId,
  name: Type.String(),
  connected: Type.Boolean(),
  problem: Type.Optional(
    Type.String({ description: 'Why the last attempt to reach this peer failed.' }),
  ),
  match: Type.Optional(
    count("Leader only: the highest index at which the peer's log is known to match."),
  ),
  progress: Type.Optional(
    Type.Enum(['probe', 'replicate', 'snapshot'], {
      description:
        "Leader only: whether it is probing the peer's log, replicating entries, or sending a snapshot.",
    }),
  ),
  active: Type.Optional(
    Type.Boolean({
      description: 'Leader only: whether the peer responded within the last election timeout.',
    }),
  ),
})
export type Peer = Static<typeof PeerSchema>

/** A member of the configuration, according to the responding member's state. */
export const ConfiguredMemberSchema = Type.Object({
  id: memberId,
  name: Type.String({
    description: 'The name of the member, or empty until it has published one.',
  }),
  role: Type.Enum(['voter', 'learner']),
  peerUrls: strings('The URLs at which other members reach this member.'),
  clientUrls: strings('The URLs at which etcd clients reach this member.'),
  apiUrls: strings("The URLs of this member's REST API."),
  version: Type.String({ description: 'The raftbase version, or empty if it is not known yet.' }),
  featureLevel: Type.Optional(
    count('The highest feature level that the member reports supporting.'),
  ),
})
export type ConfiguredMember = Static<typeof ConfiguredMemberSchema>

const state = Type.Enum(['starting', 'recovering', 'running', 'parked', 'stopping', 'failed'], {
  description:
    'A parked member does not participate in the cluster, but keeps running to report the reason in dataDirectory.',
})
const startupPhase = Type.Enum(
  ['openingDirectory', 'askingPeers', 'readingLog', 'openingPeers', 'complete', 'parked'],
  { description: 'The startup phase. The final phases are complete and parked.' },
)
const dataDirectoryState = Type.Enum(
  ['Unknown', 'Fresh', 'Valid', 'Tombstoned', 'ForeignCluster', 'Corrupt', 'AwaitingReplacement'],
  {
    description:
      'Unknown: not inspected yet. Fresh: empty and about to be initialized. Valid: belongs to this ' +
      'member. Tombstoned: belongs to a removed member. ForeignCluster: belongs to another cluster or ' +
      'member. Corrupt: damaged. AwaitingReplacement: empty, although the cluster already knows this ' +
      'member.',
  },
)
const role = Type.Enum(['follower', 'preCandidate', 'candidate', 'leader', 'learner'])

export const DataDirectorySchema = Type.Object({
  state: dataDirectoryState,
  code: Type.Optional(
    Type.String({
      description: `An error code from ${DOCS_URL}/errors.md, if something is wrong.`,
    }),
  ),
  detail: Type.Optional(Type.String({ description: 'A human-readable explanation.' })),
  file: Type.Optional(Type.String({ description: 'The damaged file.' })),
  offset: Type.Optional(count('The byte offset of the damage in the file.')),
})
export type DataDirectory = Static<typeof DataDirectorySchema>
export type DataDirectoryState = DataDirectory['state']

const MembershipFileSchema = Type.Object({
  epoch: Type.Optional(count('The epoch of the most recent valid membership file.')),
  phase: Type.Optional(Type.Enum(['Bootstrapping', 'Running', 'Recovering'])),
  listed: Type.Optional(
    Type.Enum(['Voter', 'Learner', 'absent'], { description: 'How the file lists this member.' }),
  ),
  draining: Type.Optional(
    Type.Boolean({
      description: 'True while the file tells this member to send its clients away.',
    }),
  ),
  replaced: Type.Optional(
    Type.Boolean({
      description:
        'True while the file tells this member to refuse writes, because another cluster has replaced its own.',
    }),
  ),
  problem: Type.Optional(
    Type.String({
      description: 'Why the current file cannot be used. The previous version stays in effect.',
    }),
  ),
})

const TlsUseSchema = Type.Object({
  certificate: Type.Optional(
    Type.Object({
      sha256: Type.String({
        description: 'The SHA-256 fingerprint of the current certificate, in hex.',
      }),
      notAfter: Type.String({ description: 'When the certificate expires, in RFC 3339 format.' }),
    }),
  ),
  trusts: Type.Optional(strings('The SHA-256 fingerprint of each trusted CA, in hex.')),
  problem: Type.Optional(
    Type.String({
      description: 'Why newer files could not be loaded. The previous ones stay in effect.',
    }),
  ),
})

export const TlsSchema = Type.Object({
  client: Type.Optional(TlsUseSchema),
  peer: Type.Optional(TlsUseSchema),
  clientCertificates: Type.Optional(
    Type.Array(
      Type.Object({
        commonName: Type.String({
          description: "The certificate's common name, which is its user.",
        }),
        notBefore: Type.String({ description: 'When it became valid, in RFC 3339 format.' }),
        notAfter: Type.String({ description: 'When it expires, in RFC 3339 format.' }),
      }),
      {
        description:
          'For each of at most 128 common names, the first to expire among the certificates of open connections and of those opened in the last five minutes.',
      },
    ),
  ),
})

const ConfigFileSchema = Type.Object({
  epoch: Type.Optional(
    count('The epoch of the most recently loaded configuration, if it has one.'),
  ),
  pendingRestart: strings('Changed settings that take effect when the member restarts.'),
  problem: Type.Optional(
    Type.String({
      description: 'Why the current file was rejected. The previous version stays in effect.',
    }),
  ),
})

const MachineReportSchema = Type.Object({
  name: Type.String(),
  knownVersion: count('The newest rules that this program knows.'),
  activeVersion: count('The rules in force. It is 1 while the machine loads.'),
  isVerified: Type.Boolean({
    description: "The state has matched another program's, or there is nothing to compare.",
  }),
  failure: Type.Optional(Type.Object({ code: Type.String(), message: Type.String() })),
})

const ApplicationSchema = Type.Object(
  {
    notReady: Type.Optional(Type.String({ description: 'Why the program is not ready.' })),
    machines: Type.Array(MachineReportSchema),
    openRequests: Type.Optional(count('Its unfinished HTTP requests, while the member drains.')),
  },
  { description: 'The program that embeds this member, under the operator or `raftbase dev`.' },
)

const archivePoint = Type.Object({ revision: Type.Integer(), time: Type.String() })
const ARCHIVE_FAILURE = {
  task: Type.String(),
  code: Type.String(),
  detail: Type.String(),
  cure: Type.String({ description: 'The remedy.' }),
}

const ArchiveSchema = Type.Object(
  {
    lagSeconds: Type.Number({ description: 'The time since the archive last had the whole log.' }),
    window: Type.Optional(
      Type.Object(
        { from: archivePoint, to: archivePoint },
        { description: 'The newest span in which every point can be restored.' },
      ),
    ),
    gapCount: count('Spans that cannot be restored.'),
    needsBase: Type.Boolean({ description: 'The newest log cannot be restored yet.' }),
    sizeBytes: count("Size of the timeline's files."),
    clockSkewSeconds: Type.Number({ description: "The cluster's time minus the archiver's." }),
    failures: Type.Array(Type.Object(ARCHIVE_FAILURE), { description: 'The current failures.' }),
    lastError: Type.Optional(Type.Object({ ...ARCHIVE_FAILURE, time: Type.String() })),
  },
  { description: 'The archive of a program that has RAFTBASE_ARCHIVE, and no discovery.' },
)

/**
 * The log positions and Raft fields (role, term, leader, peers, members) are absent until the log
 * has been read, and on a parked member. A member that is parked for a recovery reports its term
 * and the end of its log.
 */
export const StatusSchema = Type.Object({
  clusterId: Type.Optional(Type.String({ description: 'Absent until it is known.' })),
  memberId: Type.Optional(memberId),
  name: Type.String(),
  incarnation: Type.Optional(count('How many times this member has started on a blank disk.')),
  version: Type.String(),
  storageFormatVersion: count('The storage format that this version writes.'),
  knownFeatureLevel: Type.Optional(count('The highest feature level that this version supports.')),
  featureLevel: Type.Optional(
    count(
      "The cluster's feature level, which determines the request and file formats in use. POST /cluster/finalize raises it.",
    ),
  ),
  state,
  startupPhase,
  dataDirectory: DataDirectorySchema,
  membershipFile: Type.Optional(MembershipFileSchema),
  configFile: Type.Optional(ConfigFileSchema),
  tls: Type.Optional(TlsSchema),
  ready: Type.Boolean({ description: 'The result of /readyz.' }),
  notReadyReason: Type.Optional(Type.String({ description: 'The reason that /readyz reports.' })),
  application: Type.Optional(ApplicationSchema),
  archive: Type.Optional(ArchiveSchema),
  alarms: Type.Array(Type.Enum(['NOSPACE', 'CORRUPT']), {
    description: 'The alarms known to this member.',
  }),
  diskBytes: Type.Optional(count('Size of the file system that the data is on.')),
  diskFreeBytes: Type.Optional(
    count('The free disk space available to this process. It may be a few seconds old.'),
  ),
  role: Type.Optional(role),
  term: Type.Optional(count('The Raft term.')),
  leader: Type.Optional(memberId),
  committed: Type.Optional(count('Highest log index known to be committed.')),
  applied: Type.Optional(count('Highest log index applied to the state.')),
  firstIndex: Type.Optional(count('The log of this member spans firstIndex to lastIndex.')),
  lastIndex: Type.Optional(count('The log of this member spans firstIndex to lastIndex.')),
  lastLogTerm: Type.Optional(count('Term of the entry at lastIndex.')),
  lineage: Type.Optional(Type.String({ description: 'Names the timelines of this log.' })),
  ageSeconds: Type.Optional(
    count(
      'Present only without a leader: the time since this member last knew one, or since its last log write if it has known none since startup.',
    ),
  ),
  persistedIndex: Type.Optional(count('Highest log index that this member has fsynced.')),
  membershipEpoch: Type.Optional(
    count('Log index of the newest membership change applied here; 0 for the initial membership.'),
  ),
  revision: Type.Optional(count('The current revision of the state.')),
  compactRevision: Type.Optional(count('Revisions below this one cannot be read any more.')),
  keyCount: Type.Optional(count('The number of keys that currently exist.')),
  stateBytes: Type.Optional(count('Memory of the state.')),
  reservedBytes: Type.Optional(count('Further memory that is allocated for future writes.')),
  quotaBytes: Type.Optional(count('The current space quota. It is absent if there is none.')),
  quotaUsedBytes: Type.Optional(
    count('Bytes counted against the quota: keys, values and retained history.'),
  ),
  liveBytes: Type.Optional(count('What the current keys and leases count against the quota.')),
  historyBytes: Type.Optional(count('About the size of the old versions, which compaction frees.')),
  slow: Type.Optional(
    Type.Boolean({
      description:
        'Present and true while this member takes much longer than another voter to hear from a majority.',
    }),
  ),
  coldStart: Type.Optional(
    Type.Boolean({
      description:
        'Present and true if this process was elected before it had seen a leader, as after a stop of all members.',
    }),
  ),
  compactsAtQuota: Type.Optional(
    Type.Boolean({
      description:
        'Whether the oldest history is compacted before it fills the quota. -compact-at-quota sets it.',
    }),
  ),
  snapshotIndex: Type.Optional(count('Log index of the newest snapshot file.')),
  members: Type.Array(ConfiguredMemberSchema, { description: 'The configuration applied here.' }),
  peers: Type.Array(PeerSchema),
  uptimeSeconds: Type.Number({ minimum: 0 }),
  residentBytes: count('Memory of the process.'),
})
export type Status = Static<typeof StatusSchema>

/**
 * The data of a `status` event of GET /v1/status/stream. One is sent at the start and whenever a
 * field changes. Each event is complete, so the newest replaces any that a slow reader has not
 * read.
 */
export const StatusEventSchema = Type.Object({
  name: Type.String(),
  clusterId: Type.Optional(Type.String()),
  memberId: Type.Optional(memberId),
  state,
  startupPhase,
  dataDirectory: dataDirectoryState,
  ready: Type.Boolean(),
  application: Type.Optional(ApplicationSchema),
  role: Type.Optional(role),
  term: Type.Optional(count('The Raft term.')),
  leader: Type.Optional(memberId),
  leaderName: Type.Optional(Type.String()),
  membershipEpoch: Type.Optional(count('As in Status.')),
})
export type StatusEvent = Static<typeof StatusEventSchema>

export const MembershipSchema = Type.Object({
  epoch: count('Log index of the newest membership change; 0 for the initial membership.'),
  id: Type.Optional(memberId),
  members: Type.Array(ConfiguredMemberSchema, {
    description: 'The membership as known to the responding member.',
  }),
})
export type Membership = Static<typeof MembershipSchema>

export const FinalizeRequestSchema = Type.Object(
  {
    level: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 65_535,
        description:
          'The target feature level. The default is the highest that all members support.',
        'x-accepted': 'a whole number up to 65535',
      }),
    ),
  },
  { additionalProperties: false },
)
export type FinalizeRequest = Static<typeof FinalizeRequestSchema>

export const FinalizeResultSchema = Type.Object({
  featureLevel: count("The cluster's feature level after the request."),
  epoch: count('Log index of the newest change of the membership.'),
})
export type FinalizeResult = Static<typeof FinalizeResultSchema>

export const ActivateMachineRequestSchema = Type.Object(
  {
    name: Type.String({ minLength: 1, 'x-accepted': 'the name of a state machine' }),
    version: positiveInteger('The rules to activate. Every program must know them.'),
  },
  { additionalProperties: false },
)
export type ActivateMachineRequest = Static<typeof ActivateMachineRequestSchema>

export const ActivateMachineResultSchema = Type.Object({
  activeVersion: count('The rules in force from now on.'),
})

export const AddMemberRequestSchema = Type.Object(
  {
    name: Type.String({
      minLength: 1,
      maxLength: 253,
      pattern: '^[A-Za-z0-9][A-Za-z0-9._-]*$',
      'x-accepted':
        'letters, digits, dots, dashes and underscores, 253 at the most, the first a letter or a digit',
    }),
    incarnation: Type.Optional(
      positiveInteger(
        'The incarnation of this member name, which increases with each lost disk. The default is 1. That of a removed member cannot be reused.',
      ),
    ),
    peerUrls: Type.Array(Type.String(), PEER_URLS),
  },
  { additionalProperties: false },
)
export type AddMemberRequest = Static<typeof AddMemberRequestSchema>

export const PromoteRequestSchema = Type.Object(
  {
    together: Type.Optional(
      Type.Array(memberId, {
        description:
          'Other learners to promote in the same change, for example to grow from 1 to 3 voters.',
        'x-accepted': 'ids of learners, 16 hex digits each',
      }),
    ),
  },
  { additionalProperties: false },
)
export type PromoteRequest = Static<typeof PromoteRequestSchema>

export const UpdateRequestSchema = Type.Object(
  {
    peerUrls: Type.Array(Type.String(), {
      ...PEER_URLS,
      description: 'The new peer URLs of the member.',
    }),
  },
  { additionalProperties: false },
)
export type UpdateRequest = Static<typeof UpdateRequestSchema>

export const ReplaceRequestSchema = Type.Object(
  { by: Type.String({ ...MEMBER_ID, 'x-accepted': 'the id of a learner, 16 hex digits' }) },
  { additionalProperties: false, description: 'The learner that replaces the voter.' },
)
export type ReplaceRequest = Static<typeof ReplaceRequestSchema>

export const PutResultSchema = Type.Object({
  revision: count('The revision of this put.'),
  version: count('Puts since the key was created; 1 for the one that created it.'),
  createRevision: count('The revision at which the key was created.'),
})
export type PutResult = Static<typeof PutResultSchema>

export const DeleteResultSchema = Type.Object({
  deleted: count('Keys deleted, 0 or 1.'),
  revision: count(
    'The revision of the deletion, or the current revision if the key did not exist.',
  ),
})
export type DeleteResult = Static<typeof DeleteResultSchema>

export const ExpirySchema = Type.Object({
  expiresAt: Type.String({
    format: 'date-time',
    description: "The key's deadline in the cluster's time, in UTC.",
  }),
  remainingMs: count('The time that was left when the write was applied.'),
})
export type Expiry = Static<typeof ExpirySchema>

export const IncrementResultSchema = Type.Object({
  value: Type.Integer({ description: "The counter's value after the increment." }),
  revision: count('The revision of this increment.'),
  ...Type.Partial(ExpirySchema).properties,
})
export type IncrementResult = Static<typeof IncrementResultSchema>

export const KeyEntrySchema = Type.Object({
  key: Type.Optional(Type.String()),
  keyBase64: Type.Optional(
    Type.String({ description: 'This replaces a `key` that is not UTF-8.' }),
  ),
  value: Type.Optional(Type.String()),
  valueBase64: Type.Optional(
    Type.String({ description: 'This replaces a `value` that is not UTF-8.' }),
  ),
  createRevision: count('The revision at which the key was created.'),
  modRevision: count('The revision at which the value was written.'),
  version: count('Puts since the key was created.'),
})
export type KeyEntry = Static<typeof KeyEntrySchema>

export const KeyListSchema = Type.Object({
  revision: count('The revision of the store at the time of the read.'),
  keys: Type.Array(KeyEntrySchema, { description: 'The keys in byte order.' }),
  next: Type.Optional(
    Type.String({
      description: 'Present if there are more keys. Pass it as `after`, with the same prefix.',
    }),
  ),
})
export type KeyList = Static<typeof KeyListSchema>

export const CompactionRequestSchema = Type.Object(
  {
    revision: positiveInteger(
      'The oldest revision to keep. It can be at most the current revision.',
    ),
  },
  { additionalProperties: false },
)
export type CompactionRequest = Static<typeof CompactionRequestSchema>

export const CompactionResultSchema = Type.Object({
  compactRevision: count('The oldest revision that can be read from now on.'),
  revision: count('The current revision, which compaction does not change.'),
})
export type CompactionResult = Static<typeof CompactionResultSchema>

/**
 * A problem document (RFC 9457). The fields from `field` on depend on the code, and docs/errors.md
 * lists the codes.
 */
export const ProblemSchema = Type.Object(
  {
    type: Type.String({ format: 'uri', description: '`urn:raftbase:error:` and the code.' }),
    title: Type.String(),
    status: Type.Integer({ minimum: 400, maximum: 599 }),
    detail: Type.String(),
    code: Type.String({ description: 'The stable error code. Match on this, not on the message.' }),
    see: Type.Optional(
      Type.String({ description: 'A link to the documentation of the error code.' }),
    ),
    outcome: Type.Optional(
      Type.Enum(['notApplied', 'unknown'], {
        description:
          'notApplied: the request was not applied and never will be. unknown: it may have been applied, or may still be.',
      }),
    ),
    field: Type.Optional(Type.String()),
    accepted: Type.Optional(Type.String()),
    instead: Type.Optional(
      Type.String({ description: 'A suggested correction or a safe alternative.' }),
    ),
    limitBytes: Type.Optional(count('The limit that was exceeded.')),
    reason: Type.Optional(Type.String()),
    revision: Type.Optional(count('The current revision.')),
    compactRevision: Type.Optional(count('The oldest revision that can be read.')),
    leader: Type.Optional(memberId),
    leaderName: Type.Optional(Type.String()),
    leaderApiUrls: Type.Optional(strings('Where to send this request instead.')),
  },
  { additionalProperties: true },
)
export type Problem = Static<typeof ProblemSchema>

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
  expiresAt: Type.Optional(
    Type.String({ format: 'date-time', description: 'The last deadline that this version had.' }),
  ),
  cause: Type.Optional(
    Type.Enum(['expiry', 'maybeEviction', 'maybeLease'], {
      description:
        'The deleted key was past its deadline, was disposable, or had a lease that has ended. This is absent if the version before the deletion has been compacted.',
    }),
  ),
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
