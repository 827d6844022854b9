// The one table of what each operation requires while authentication is on, however it arrives:
// over REST or as a method of etcd's API (gRPC, JSON gateway or embedding). Whatever the table
// does not name requires root. Log entries are checked again, by store/apply/operations.ts.

export interface AccessRule {
  /** The last three require a user whose roles cover the keys that the request names. */
  readonly needs: 'nothing' | 'user' | 'root' | 'compact' | 'readKey' | 'writeKey' | 'readPrefix'
  /**
   * The credential that suffices over REST instead, at a member that the operator runs. The status
   * requires nothing there: the operator may have no certificate, and must still see the status if
   * a password is lost.
   */
  readonly operatorPresents?: 'certificate' | 'nothing'
  /** The stream opens for any caller, and each request on it is authorized separately. */
  readonly isPerMessage?: true
}

interface Row extends AccessRule {
  /** The operation ids of /openapi.json. */
  readonly rest?: readonly string[]
  readonly methods?: readonly string[]
}

const service =
  (name: string) =>
  (...methods: readonly string[]): readonly string[] =>
    methods.map((method) => `/${name}/${method}`)

const kv = service('etcdserverpb.KV')
const lease = service('etcdserverpb.Lease')
const cluster = service('etcdserverpb.Cluster')
const maintenance = service('etcdserverpb.Maintenance')
const auth = service('etcdserverpb.Auth')

const TABLE = [
  {
    needs: 'nothing',
    rest: ['getHealth', 'getStartup', 'getLiveness', 'getReadiness', 'getMetrics'],
    methods: service('grpc.health.v1.Health')('Check', 'Watch'),
  },
  { needs: 'nothing', methods: auth('AuthStatus', 'Authenticate') },

  { needs: 'readKey', rest: ['getKey', 'getHistory'] },
  { needs: 'readPrefix', rest: ['getKeys'], methods: kv('Range', 'RangeStream') },
  {
    needs: 'readPrefix',
    rest: ['watchKeys'],
    methods: service('etcdserverpb.Watch')('Watch'),
    isPerMessage: true,
  },
  {
    needs: 'writeKey',
    rest: ['putKey', 'deleteKey'],
    methods: kv('Put', 'DeleteRange', 'Txn'),
  },
  { needs: 'readPrefix', methods: service('raftbase.Keys')('Deadlines') },
  {
    needs: 'writeKey',
    rest: ['touchKey', 'incrementKey'],
    methods: service('raftbase.Keys')('Txn', 'Touch', 'Increment', 'Batch'),
  },
  { needs: 'writeKey', methods: service('raftbase.Machines')('TrimHistory') },
  { needs: 'writeKey', methods: lease('LeaseRevoke', 'LeaseKeepAlive') },
  { needs: 'writeKey', methods: service('v3lockpb.Lock')('Lock', 'Unlock') },
  {
    needs: 'writeKey',
    methods: service('v3electionpb.Election')('Campaign', 'Proclaim', 'Resign'),
  },
  { needs: 'readPrefix', methods: service('v3electionpb.Election')('Leader', 'Observe') },

  { needs: 'user', rest: ['getOpenApi', 'getRevision'] },
  { needs: 'user', methods: lease('LeaseGrant', 'LeaseTimeToLive', 'LeaseLeases') },
  { needs: 'user', methods: service('raftbase.Machines')('Usage') },
  {
    needs: 'user',
    operatorPresents: 'nothing',
    rest: ['getStatus', 'watchStatus'],
    methods: maintenance('Status'),
  },
  {
    needs: 'user',
    operatorPresents: 'certificate',
    rest: ['getCluster', 'getNodes', 'getMembers'],
    methods: cluster('MemberList'),
  },
  // Raising or clearing an alarm also requires root, as does reading another's user or role.
  { needs: 'user', methods: maintenance('Alarm') },
  { needs: 'user', methods: auth('UserGet', 'RoleGet') },

  {
    needs: 'root',
    operatorPresents: 'certificate',
    rest: ['addMember', 'removeMember', 'updateMember', 'promoteMember', 'replaceMember'],
    methods: cluster('MemberAdd', 'MemberRemove', 'MemberUpdate', 'MemberPromote'),
  },
  {
    needs: 'root',
    operatorPresents: 'certificate',
    rest: ['transferLeader'],
    methods: maintenance('MoveLeader'),
  },
  { needs: 'root', operatorPresents: 'certificate', rest: ['finalize'] },
  { needs: 'root', operatorPresents: 'certificate', rest: ['activateMachine'] },
  { needs: 'compact', rest: ['compact'], methods: kv('Compact') },
  { needs: 'root', rest: ['getSnapshot', 'getLog'], methods: maintenance('Snapshot') },
  { needs: 'root', methods: maintenance('Hash', 'HashKV', 'Defragment', 'Downgrade') },
  { needs: 'root', rest: ['getUsage'] },
  { needs: 'root', methods: service('raftbase.Migration')('RaiseRevision') },
  { needs: 'root', methods: auth('AuthEnable', 'AuthDisable', 'UserGrantRole', 'UserRevokeRole') },
  { needs: 'root', methods: auth('UserAdd', 'UserList', 'UserDelete', 'UserChangePassword') },
  { needs: 'root', methods: auth('RoleAdd', 'RoleList', 'RoleDelete') },
  { needs: 'root', methods: auth('RoleGrantPermission', 'RoleRevokePermission') },
] as const satisfies readonly Row[]

type OperationId = Extract<(typeof TABLE)[number], { rest: unknown }>['rest'][number]

export const REST_RULES = Object.fromEntries(rulesBy('rest')) as Readonly<
  Record<OperationId, AccessRule>
>
export const METHOD_RULES = rulesBy('methods')

function rulesBy(column: 'rest' | 'methods'): ReadonlyMap<string, AccessRule> {
  return new Map(TABLE.flatMap((row: Row) => (row[column] ?? []).map((name) => [name, row])))
}
