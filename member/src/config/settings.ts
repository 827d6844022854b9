// The settings of a member as its user sees them: spellings, meaning, default, accepted range. `--help`,
// docs/configuration.md and error messages are made from this table; `config.ts` gives the values their types.

import type { SettingNames } from '../../../lib/config/config.ts'
import { QUOTA_BACKEND_BYTES_DEFAULT } from '../../../lib/contracts/default-quota.ts'
import {
  CLIENT_CONNECTIONS_MAX,
  CLIENT_MEMORY_BYTES_MAX,
  CLIENT_MEMORY_BYTES_MIN,
  CLUSTER_MEMBERS_MAX,
  COMPACTION_RETENTION_REVISIONS_MAX,
  ELECTION_HEARTBEATS_MIN,
  ELECTION_MS_DEFAULT,
  ELECTION_MS_MAX,
  HEARTBEAT_MS_DEFAULT,
  HEARTBEAT_MS_MAX,
  HEARTBEAT_MS_MIN,
  NAME_LENGTH_MAX,
  PORT_CONNECTIONS_MIN,
  REQUEST_BYTES_DEFAULT,
  REQUEST_BYTES_MAX,
  REQUEST_BYTES_MIN,
  ARCHIVE_HOLD_BYTES_DEFAULT,
  ARCHIVE_HOLD_BYTES_MAX,
  SNAPSHOT_LOG_BYTES_DEFAULT,
  SNAPSHOT_LOG_BYTES_MAX,
  SNAPSHOT_LOG_BYTES_MIN,
  STREAMS_DEFAULT,
  STREAMS_MAX,
  TOKEN_LENGTH_MAX,
  TXN_KEYS_DEFAULT,
  TXN_KEYS_MAX,
  TXN_KEYS_MIN,
  TXN_OPS_DEFAULT,
  TXN_OPS_MAX,
} from './limits.ts'
import { AUTH_SETTINGS } from './auth-settings.ts'
import { TLS_SETTINGS } from './tls-settings.ts'

export const ENVIRONMENT_PREFIX = 'RAFTBASE_'

/** A setting that a command accepts, with its text for `--help`. */
export interface Setting extends SettingNames {
  /** One sentence fragment for `--help`. */
  readonly help: string
  /** The default in words; undefined for a switch. */
  readonly fallback: string | undefined
  /** The accepted range in words, as error messages give it. */
  readonly accepted: string
  /**
   * If set, a change in the file takes effect while the member runs (live-config.ts). Other
   * settings need a restart.
   */
  readonly isDynamic?: true
}

const LISTEN_URLS =
  'http://IP:PORT or https://IP:PORT, several separated by commas; localhost stands for 127.0.0.1; also unix://PATH, unixs://PATH'
const PLAIN_LISTEN_URLS =
  'http://IP:PORT, several separated by commas; localhost stands for 127.0.0.1'
const ADVERTISE_URLS =
  'http://HOST:PORT or https://HOST:PORT with a name or an IP, several separated by commas'
const PING_TIME = '0 (off), or 100ms to 24h'

export const HELP_SWITCH: Setting = {
  name: 'help',
  aliases: ['h'],
  isSwitch: true,
  help: 'show this text',
  fallback: undefined,
  accepted: 'no value',
}

const VERSION_SWITCH: Setting = {
  name: 'version',
  aliases: [],
  isSwitch: true,
  help: 'show the version',
  fallback: undefined,
  accepted: 'no value',
}

export const MEMBER_SWITCHES: readonly Setting[] = [HELP_SWITCH, VERSION_SWITCH]

export const MEMBER_SETTINGS = [
  {
    name: 'name',
    aliases: [],
    help: 'name of this member, unique in its cluster',
    fallback: 'n1',
    accepted: `1 to ${NAME_LENGTH_MAX} letters, digits, dots, dashes, underscores; first a letter or digit`,
  },
  {
    name: 'data-dir',
    aliases: [],
    help: "directory for this member's log and snapshots; members cannot share one",
    fallback: './data/<name>',
    accepted: 'a directory, or a path where one can be created',
  },
  {
    name: 'client-url',
    aliases: ['client-urls', 'listen-client-urls'],
    help: 'URLs to listen on for clients',
    fallback: 'http://127.0.0.1:2379',
    accepted: LISTEN_URLS,
  },
  {
    name: 'peer-url',
    aliases: ['peer-urls', 'listen-peer-urls'],
    help: 'URLs to listen on for the other members',
    fallback: 'http://127.0.0.1:2380',
    accepted: LISTEN_URLS,
  },
  {
    name: 'advertise-client-url',
    aliases: ['advertise-client-urls'],
    help: 'client URLs to advertise',
    fallback: '-client-url; required if that is a wildcard address',
    accepted: ADVERTISE_URLS,
  },
  {
    name: 'advertise-peer-url',
    aliases: ['advertise-peer-urls', 'initial-advertise-peer-urls'],
    help: "peer URLs to advertise; they must match this member's entry in -initial-cluster",
    fallback: '-peer-url; required if that is a wildcard address',
    accepted: ADVERTISE_URLS,
  },
  {
    name: 'api-addr',
    aliases: [],
    help: 'address of the REST API; it uses TLS if -cert-file or -auto-tls is set',
    fallback: ':8080 (every address)',
    accepted: 'IP:PORT, or :PORT for every address',
  },
  {
    name: 'listen-metrics-urls',
    aliases: ['listen-metrics-url'],
    help: 'URLs to serve probes and metrics on, always without TLS; -api-addr serves them as well',
    fallback: 'none',
    accepted: PLAIN_LISTEN_URLS,
  },
  {
    name: 'advertise-api-url',
    aliases: ['advertise-api-urls'],
    help: 'REST API URLs to advertise',
    fallback: '-api-addr; for a wildcard address, the host of the first advertised client URL',
    accepted: ADVERTISE_URLS,
  },
  {
    name: 'cors',
    aliases: [],
    help: 'origins that may send cross-origin (CORS) requests to the client URLs',
    fallback: 'none',
    accepted: '* for all, or origins like https://HOST:PORT, several separated by commas',
  },
  {
    name: 'host-whitelist',
    aliases: [],
    help: 'host names accepted in the Host header of plain HTTP requests to the client URLs',
    fallback: '*',
    accepted: '* for all, or host names or IP addresses, several separated by commas',
  },
  {
    name: 'initial-cluster',
    aliases: [],
    help: 'initial members of a new cluster',
    fallback: '<name>=<advertise-peer-url>: this member alone',
    accepted: `NAME=URL separated by commas, each name once, up to ${CLUSTER_MEMBERS_MAX} members`,
  },
  {
    name: 'initial-cluster-state',
    aliases: [],
    help: 'whether to bootstrap a new cluster or join an existing one',
    fallback: 'new',
    accepted: 'new or existing',
  },
  {
    name: 'initial-cluster-token',
    aliases: [],
    help: 'token that identifies the cluster; use a different one for each cluster',
    fallback: 'raftbase',
    accepted: `1 to ${TOKEN_LENGTH_MAX} printable ASCII characters without spaces`,
  },
  {
    name: 'trust-data-dir',
    aliases: [],
    isBoolean: true,
    help: 'like etcd, ignore -name, the -initial settings and a changed peer URL once the member has data',
    fallback: 'false',
    accepted: 'true or false',
  },
  {
    name: 'max-learners',
    aliases: [],
    help: 'maximum number of learners that can be added through the etcd API',
    fallback: '1',
    accepted: `0 to ${CLUSTER_MEMBERS_MAX}`,
  },
  {
    name: 'strict-reconfig-check',
    aliases: [],
    isBoolean: true,
    help: 'reject membership changes through the etcd API while too few members are healthy',
    fallback: 'true',
    accepted: 'true or false',
  },
  {
    name: 'membership-file',
    aliases: [],
    help: 'membership file written by the operator, used instead of -initial-cluster',
    fallback: 'none',
    accepted: 'a file; it is reloaded when it changes',
  },
  {
    name: 'termination-log',
    aliases: [],
    help: "file that receives the reason for the process's exit, as one line of JSON",
    fallback: '/dev/termination-log where it exists and can be written',
    accepted: 'a file',
  },
  {
    name: 'heartbeat-interval',
    aliases: [],
    help: 'milliseconds between heartbeats of the leader',
    fallback: String(HEARTBEAT_MS_DEFAULT),
    accepted: `${HEARTBEAT_MS_MIN} to ${HEARTBEAT_MS_MAX} (milliseconds)`,
  },
  {
    name: 'election-timeout',
    aliases: [],
    help: 'milliseconds without a leader before an election; the same on every member',
    fallback: String(ELECTION_MS_DEFAULT),
    accepted: `${ELECTION_HEARTBEATS_MIN} times -heartbeat-interval to ${ELECTION_MS_MAX} (milliseconds)`,
  },
  {
    name: 'snapshot-log-bytes',
    aliases: [],
    help: 'minimum growth of the log between two snapshots; a large state waits longer',
    fallback: String(SNAPSHOT_LOG_BYTES_DEFAULT),
    accepted: `${SNAPSHOT_LOG_BYTES_MIN} to ${SNAPSHOT_LOG_BYTES_MAX} (bytes)`,
    isDynamic: true,
  },
  {
    name: 'archive-hold-bytes',
    aliases: [],
    help: 'maximum bytes of log retained for a lagging archiver; less if disk space is low',
    fallback: String(ARCHIVE_HOLD_BYTES_DEFAULT),
    accepted: `0 to ${ARCHIVE_HOLD_BYTES_MAX} (bytes)`,
  },
  {
    name: 'quota-backend-bytes',
    aliases: [],
    help: 'size of the state in bytes above which writes are rejected; negative for no quota',
    fallback: `${QUOTA_BACKEND_BYTES_DEFAULT}; less under a memory limit`,
    accepted: '0 (the default), negative (off), or a number of bytes',
    isDynamic: true,
  },
  {
    name: 'client-memory-bytes',
    aliases: [],
    help: 'bytes of memory for the unread responses, queued requests and watchers of all clients',
    fallback: '1/16 of the memory limit, from 16 to 256 MiB',
    accepted: `${CLIENT_MEMORY_BYTES_MIN} to ${CLIENT_MEMORY_BYTES_MAX} (bytes)`,
  },
  {
    name: 'sticky-alarms',
    aliases: [],
    isBoolean: true,
    help: 'keep the NOSPACE alarm raised until it is disarmed',
    fallback: 'false',
    accepted: 'true or false',
  },
  {
    name: 'corrupt-check-time',
    aliases: ['experimental-corrupt-check-time'],
    help: 'how often members compare hashes of their states',
    fallback: '5m',
    accepted: '0 (off), or 1s to 8760h',
  },
  {
    name: 'initial-corrupt-check',
    aliases: ['experimental-initial-corrupt-check'],
    isBoolean: true,
    help: 'also compare states right after this member has started',
    fallback: 'false',
    accepted: 'true or false',
  },
  {
    name: 'auto-compaction-mode',
    aliases: [],
    help: 'what -auto-compaction-retention counts: time, or revisions',
    fallback: 'periodic',
    accepted: 'periodic or revision',
    isDynamic: true,
  },
  {
    name: 'auto-compaction-retention',
    aliases: [],
    help: 'how much history to keep; older revisions are compacted and can no longer be read',
    fallback: '0: keep all history',
    accepted: `0; hours, or a duration from 1s to 87600h (30m, 1h30m); with -auto-compaction-mode revision 1 to ${COMPACTION_RETENTION_REVISIONS_MAX} (revisions)`,
    isDynamic: true,
  },
  {
    name: 'max-request-bytes',
    aliases: [],
    help: 'largest request accepted from a client',
    fallback: String(REQUEST_BYTES_DEFAULT),
    accepted: `${REQUEST_BYTES_MIN} to ${REQUEST_BYTES_MAX} (bytes)`,
    isDynamic: true,
  },
  {
    name: 'watch-progress-notify-interval',
    aliases: ['experimental-watch-progress-notify-interval'],
    help: 'interval of progress notifications for idle etcd watchers that request them',
    fallback: '10m',
    accepted: 'a duration from 100ms to 24h',
  },
  {
    name: 'max-txn-ops',
    aliases: [],
    help: 'maximum number of operations in a transaction',
    fallback: String(TXN_OPS_DEFAULT),
    accepted: `1 to ${TXN_OPS_MAX}`,
  },
  {
    name: 'max-txn-keys',
    aliases: [],
    help: 'maximum number of keys that a write transaction may examine',
    fallback: String(TXN_KEYS_DEFAULT),
    accepted: `${TXN_KEYS_MIN} to ${TXN_KEYS_MAX}`,
  },
  {
    name: 'max-concurrent-streams',
    aliases: [],
    help: 'maximum number of concurrent streams per client connection',
    fallback: String(STREAMS_DEFAULT),
    accepted: `1 to ${STREAMS_MAX}`,
  },
  {
    name: 'max-client-connections',
    aliases: [],
    help: 'maximum number of client connections across all ports',
    fallback: 'derived from the file descriptor and memory limits',
    accepted: `${PORT_CONNECTIONS_MIN} to ${CLIENT_CONNECTIONS_MAX}`,
  },
  {
    name: 'grpc-keepalive-interval',
    aliases: [],
    help: 'idle time after which a client is sent a keepalive ping',
    fallback: '2h',
    accepted: PING_TIME,
  },
  {
    name: 'grpc-keepalive-timeout',
    aliases: [],
    help: 'how long to wait for the response to a keepalive ping',
    fallback: '20s',
    accepted: PING_TIME,
  },
  {
    name: 'grpc-keepalive-min-time',
    aliases: [],
    help: 'minimum interval allowed between a client’s keepalive pings',
    fallback: '0',
    accepted: PING_TIME,
  },
  {
    name: 'listen-client-http-urls',
    aliases: [],
    help: 'separate URLs for HTTP; -client-url then serves only gRPC',
    fallback: 'none',
    accepted: LISTEN_URLS,
  },
  {
    name: 'enable-grpc-gateway',
    aliases: [],
    isBoolean: true,
    help: 'serve the JSON gateway under /v3',
    fallback: 'true',
    accepted: 'true or false',
  },
  {
    name: 'client-http2',
    aliases: [],
    help: 'HTTP/2 implementation for the client URLs: the built-in one, or that of Node.js, which uses more CPU',
    fallback: 'own',
    accepted: 'node or own',
  },
  {
    name: 'warning-unary-request-duration',
    aliases: [],
    help: 'log requests that take longer than this',
    fallback: '300ms',
    accepted: '0 (off), or a duration up to 24h',
  },
  {
    name: 'log-level',
    aliases: [],
    help: 'minimum level of log messages',
    fallback: 'info',
    accepted: 'debug, info, warn, error or fatal',
    isDynamic: true,
  },
  {
    name: 'log-format',
    aliases: [],
    help: 'format of the log on standard error',
    fallback: 'json',
    accepted: 'json',
  },
  {
    name: 'config',
    aliases: ['config-file'],
    help: 'JSON file with settings; flags and environment variables override it',
    fallback: 'none',
    accepted: 'a file with one JSON object whose keys are the names of settings',
  },
  ...AUTH_SETTINGS,
  ...TLS_SETTINGS,
] as const satisfies readonly Setting[]

export type MemberSettingName = (typeof MEMBER_SETTINGS)[number]['name']

/**
 * The etcd flags that are not implemented. Each is refused by name rather than accepted and
 * ignored.
 */
export const UNSUPPORTED_ETCD_SETTINGS: ReadonlySet<string> = new Set(
  `backend-batch-interval backend-batch-limit backend-bbolt-freelist-type
  bootstrap-defrag-threshold-megabytes client-cert-file client-key-file
  compact-hash-check-time compaction-batch-limit compaction-sleep-interval
  discovery discovery-cert discovery-dial-timeout discovery-endpoints
  discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time
  discovery-keepalive-timeout discovery-key discovery-password discovery-request-timeout
  discovery-srv discovery-srv-name discovery-token discovery-user distributed-tracing-address
  distributed-tracing-instance-id distributed-tracing-sampling-rate
  distributed-tracing-service-name downgrade-check-time enable-distributed-tracing
  enable-log-rotation enable-pprof feature-gates
  experimental-compact-hash-check-enabled experimental-snapshot-catchup-entries
  experimental-warning-apply-duration
  force-new-cluster
  initial-election-tick-advance log-outputs
  log-rotation-config-json logger max-snapshots
  max-wals memory-mlock metrics pre-vote raft-read-timeout raft-write-timeout
  snapshot-catchup-entries snapshot-count socket-reuse-address socket-reuse-port
  unsafe-no-fsync v2-deprecation wal-dir warning-apply-duration`.split(/\s+/),
)

/** The cluster sizes that `raftbase dev` can start. */
export const DEV_MEMBER_COUNTS: readonly number[] = [1, 3, 5]

/** The highest port without an offset is 8084. */
export const DEV_PORT_OFFSET_MAX = 57_000

export const DEV_SETTINGS: readonly Setting[] = [
  {
    name: 'members',
    aliases: [],
    help: 'how many members to start',
    fallback: '3',
    accepted: '1, 3 or 5',
  },
  {
    name: 'data-dir',
    aliases: [],
    help: 'directory for the data, with one directory for each member in it',
    fallback: './data/dev-<members>, with -<port-offset> and -tls appended if set',
    accepted: 'a directory, or a path where one can be created',
  },
  {
    name: 'port-offset',
    aliases: [],
    help: 'offset added to every port, for when the default ports are in use',
    fallback: '0',
    accepted: `0 to ${DEV_PORT_OFFSET_MAX}`,
  },
  {
    name: 'tls',
    aliases: [],
    isSwitch: true,
    help: 'use mutual TLS for all connections',
    fallback: undefined,
    accepted: 'no value',
  },
]
