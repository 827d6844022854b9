// The options that all adapters share. An adapter adds its own to ADAPTER_VALIDATORS.

import type { Cluster } from '../cluster.ts'
import {
  checkArgument,
  checkOptions,
  FLAG,
  type Validator,
  type Validators,
  NAME,
} from '../options.ts'

/** This is long enough for an election after the leader has failed. */
export const ADAPTER_TIMEOUT_MS = 2000
const TIMEOUT_MS_MAX = 3_600_000

/** A structured logger, such as pino or `console`. */
export interface AdapterLogger {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
}

/** A member or a client, or the promise of one that `openCluster` returns. */
export type ClusterSource = Cluster | PromiseLike<Cluster>

export interface AdapterOptions {
  /**
   * Every key of the adapter begins with this text. The default is `session/`, `rate-limit/` or
   * `cache/`.
   */
  readonly prefix?: string | undefined
  /**
   * A call waits this long for the cluster. The default of 2,000 outlasts an election. During an
   * outage, only the first calls wait.
   */
  readonly timeoutMs?: number | undefined
  /**
   * The logger is told of each outage once, and of other failures at most once a minute for each
   * error code. Without a logger, they become process warnings.
   */
  readonly logger?: AdapterLogger | undefined
  /**
   * With false, the adapter accepts a version of its library that it was not tested with. The
   * default is true.
   */
  readonly checkVersion?: boolean | undefined
}

export const ADAPTER_VALIDATORS: Validators<AdapterOptions> = {
  prefix: NAME,
  timeoutMs: {
    accepted: 'a number of milliseconds above 0, up to 3,600,000',
    isValid: (value) => typeof value === 'number' && value > 0 && value <= TIMEOUT_MS_MAX,
  },
  logger: {
    accepted: 'a logger with the methods info and warn, such as pino or console',
    isValid: (value) => hasMethod(value, 'info') && hasMethod(value, 'warn'),
  },
  checkVersion: FLAG,
}

/** This tests the shape, because a program may have two copies of the package. */
export const CLUSTER: Validator = {
  accepted: 'a member or a client as its first argument: pass the result of openCluster()',
  isValid: (value) => hasMethod(value, 'watch') && hasMethod((value as Cluster).kv, 'get'),
}

/** Throws INVALID_ARGUMENT unless an adapter was given a cluster or a promise, and only these options. */
export function checkAdapterArguments(
  adapter: string,
  cluster: ClusterSource,
  options: unknown,
  validators: Readonly<Record<string, Validator>>,
): void {
  if (!hasMethod(cluster, 'then')) checkArgument(adapter, 'cluster', cluster, CLUSTER)
  checkOptions(adapter, options, validators)
}

function hasMethod(value: unknown, name: string): boolean {
  return typeof (value as Record<string, unknown> | null | undefined)?.[name] === 'function'
}
