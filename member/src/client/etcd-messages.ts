// Translates the messages of gRPC statuses into reasons. etcd's protocol tells most refusals apart
// only by their text, and members use the same texts. Other code branches on these reasons.

export const MEMBER_REMOVED =
  "this program's member has been removed from its cluster: use another instance"

const TEXTS = {
  noLeader: 'no leader',
  notServing: 'member is not serving yet',
  notLeader: 'not leader',
  stopped: 'server stopped',
  tooManyRequests: 'too many requests',
  timedOut: 'request timed out',
  deadlineExceeded: 'context deadline exceeded',
  canceled: 'context canceled',
  tooLarge: 'request is too large',
  tooManyOps: 'too many operations in txn request',
  noSpace: 'database space exceeded',
  compacted: 'required revision has been compacted',
  future: 'required revision is a future revision',
  corrupt: 'corrupt cluster',
  keyNotFound: 'key not found',
  leaseNotFound: 'requested lease not found',
  leaseExists: 'lease already exists',
  learner: 'rpc not supported for learner',
  fenceLost: 'the fence does not hold',
  memberNotFound: 'member not found',
  peerUrlExists: 'Peer URLs already exists',
  unhealthy: 'unhealthy cluster',
  notEnoughStarted: 're-configuration failed due to not enough started members',
  badTransferee: 'bad leader transferee',
  silentTransferee: 'bad leader transferee: that member does not answer',
  authNotEnabled: 'authentication is not enabled',
  userEmpty: 'user name is empty',
  userNotFound: 'user name not found',
  wrongPassword: 'authentication failed, invalid user ID or password',
  noPassword: 'auth: authentication failed, password was given for no password user',
  invalidToken: 'invalid auth token',
  oldAuthRevision: 'revision of auth store is old',
  permissionDenied: 'permission denied',
  memberRemoved: MEMBER_REMOVED,
  // These are parts of longer messages, which `mentions` finds.
  anyLeaseNotFound: 'lease not found',
  messageTooLarge: 'message larger than max',
  notCapable: 'not capable',
  unknownService: 'unknown service',
  unknownMethod: 'unknown method',
} as const

export type EtcdReason = keyof typeof TEXTS | 'other'

const REASONS: ReadonlyMap<string, EtcdReason> = new Map(
  Object.entries(TEXTS).map(([reason, text]) => [text, reason as EtcdReason]),
)

/** Matches the whole message, because a reason may prove that a write was not applied. */
export function reasonOf(message: string): EtcdReason {
  return message === '' ? 'other' : (REASONS.get(sentenceOf(message)) ?? 'other')
}

/** Also finds a reason inside a longer message, as etcd and its proxies sometimes send it. */
export function mentions(message: string, reasons: readonly EtcdReason[]): boolean {
  return reasons.some((reason) => reason !== 'other' && message.includes(TEXTS[reason]))
}

/** Strips etcd's prefixes. The reason of a cancelled watch is a whole status, as Go prints it. */
export function sentenceOf(message: string): string {
  return message.replace(/^(rpc error: code = \w+ desc = )?(etcdserver: )?(mvcc: )?/, '')
}
