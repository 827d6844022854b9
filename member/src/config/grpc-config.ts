// The settings that bound clients of etcd's API: operations of a transaction, calls of a connection, and pings.

import type { Fields, SettingsReader } from './settings-reader.ts'

/** Zero turns each of these off. */
export interface PingTimes {
  /** How long a client may be silent before it is pinged. */
  readonly intervalMs: number
  /** How much longer the client may be silent before it is disconnected. */
  readonly timeoutMs: number
  /** The minimum time between two pings from a client to which nothing is sent. */
  readonly spacingMs: number
}

export interface GrpcConfig extends Fields<'config.grpc'> {
  readonly pings: PingTimes
}

export function readGrpc(reader: SettingsReader): GrpcConfig {
  return { ...reader.fields('config.grpc'), pings: reader.fields('config.grpc.pings') }
}
