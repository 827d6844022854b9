// The settings that bound clients of etcd's API: operations of a transaction, calls of a connection, and pings.

import { type Parsed, parseDuration } from '../../../lib/config/typed-text.ts'
import {
  PING_INTERVAL_MS_DEFAULT,
  PING_MS_MAX,
  PING_MS_MIN,
  PING_TIMEOUT_MS_DEFAULT,
  SLOW_REQUEST_MS_DEFAULT,
  SLOW_REQUEST_MS_MAX,
  STREAMS_DEFAULT,
  STREAMS_MAX,
  TXN_KEYS_DEFAULT,
  TXN_KEYS_MAX,
  TXN_KEYS_MIN,
  TXN_OPS_DEFAULT,
  TXN_OPS_MAX,
} from './limits.ts'
import { inRange, integerIn } from './setting-values.ts'
import type { SettingsReader } from './settings-reader.ts'

/** Zero turns each of these off. */
export interface PingTimes {
  /** How long a client may be silent before it is pinged. */
  readonly intervalMs: number
  /** How much longer the client may be silent before it is disconnected. */
  readonly timeoutMs: number
  /** The minimum time between two pings from a client to which nothing is sent. */
  readonly spacingMs: number
}

export interface GrpcConfig {
  readonly txnOpsMax: number
  readonly txnKeysMax: number
  readonly callsMax: number
  readonly pings: PingTimes
  /** Requests that take longer are logged, those over REST too. 0 turns that off. */
  readonly slowRequestMs: number
}

export function readGrpc(reader: SettingsReader): GrpcConfig {
  return {
    txnOpsMax: reader.read('max-txn-ops', TXN_OPS_DEFAULT, integerIn(1, TXN_OPS_MAX)),
    txnKeysMax: reader.read(
      'max-txn-keys',
      TXN_KEYS_DEFAULT,
      integerIn(TXN_KEYS_MIN, TXN_KEYS_MAX),
    ),
    callsMax: reader.read('max-concurrent-streams', STREAMS_DEFAULT, integerIn(1, STREAMS_MAX)),
    slowRequestMs: readSlowRequestMs(reader),
    pings: {
      intervalMs: reader.read('grpc-keepalive-interval', PING_INTERVAL_MS_DEFAULT, parsePingTime),
      timeoutMs: reader.read('grpc-keepalive-timeout', PING_TIMEOUT_MS_DEFAULT, parsePingTime),
      // The default is not etcd's five seconds, because our own client pings every two.
      spacingMs: reader.read('grpc-keepalive-min-time', 0, parsePingTime),
    },
  }
}

function readSlowRequestMs(reader: SettingsReader): number {
  return reader.read('warning-unary-request-duration', SLOW_REQUEST_MS_DEFAULT, (text) =>
    inRange(parseDuration, 0, SLOW_REQUEST_MS_MAX)(text === '0' ? '0s' : text),
  )
}

/** Zero needs no unit. */
function parsePingTime(text: string): Parsed<number> {
  const parsed = parseDuration(text === '0' ? '0s' : text)
  if (parsed.ok && parsed.value === 0) return parsed
  return inRange(parseDuration, PING_MS_MIN, PING_MS_MAX)(text)
}
