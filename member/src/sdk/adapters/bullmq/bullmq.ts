// The entry point of `raftbase/bullmq`, a backend for BullMQ 6. It imports only types from BullMQ, so
// it works with whichever copy the program loads. `rules/` decides what happens to jobs, and `store/`
// makes that atomic and durable with the public methods of a cluster.

/** @ts-ignore The published declarations must also compile where this library is missing. */
import type { IQueueBackend } from 'bullmq'
import type { Validators } from '../../options.ts'
import {
  ADAPTER_VALIDATORS,
  type AdapterOptions,
  checkAdapterArguments,
  type ClusterSource,
} from '../adapter-options.ts'
import { ClusterHandle } from '../cluster-handle.ts'
import { checkVersion } from '../versions.ts'
import { backendOf } from './backend.ts'
import { Connection } from './connection.ts'
import { RULES } from './rules/commands.ts'
import { Host } from './store/host.ts'
import { Store } from './store/store.ts'

export interface BackendOptions extends Pick<AdapterOptions, 'logger' | 'checkVersion'> {
  /**
   * Programs with the same name share their queues, whose keys are below `machine/NAME/`. A flow
   * cannot span names. The default is `bullmq`.
   */
  readonly name?: string | undefined
  /** A producer's call waits this long, and so does a closing worker's. The default is 10,000. */
  readonly timeoutMs?: number | undefined
}

/** This is BullMQ's `BackendFactory` for any type of `connection`, which is ignored. */
export type QueueBackendFactory = (
  name: string,
  options: object,
  use?: { readonly blocking?: boolean; readonly withBlockingConnection?: boolean },
) => IQueueBackend

const ADAPTER = 'raftbase/bullmq'
const VALIDATORS: Validators<BackendOptions> = {
  name: {
    accepted: 'text that is not empty, without a slash',
    isValid: (value) => typeof value === 'string' && /^[^/]+$/.test(value),
  },
  // A call must end before its receipt expires.
  timeoutMs: {
    accepted: 'a number of milliseconds above 0, up to 300,000',
    isValid: (value) => typeof value === 'number' && value > 0 && value <= 300_000,
  },
  logger: ADAPTER_VALIDATORS.logger,
  checkVersion: ADAPTER_VALIDATORS.checkVersion,
}

/**
 * Returns a factory for BullMQ's `setDefaultBackendFactory`. Call it once in a program, because the
 * queues of one factory share their requests and their cache. It never closes the cluster.
 * @example
 * import { setDefaultBackendFactory } from 'bullmq'
 * import { createBackend } from 'raftbase/bullmq'
 *
 * setDefaultBackendFactory(createBackend(cluster))
 */
export function createBackend(
  cluster: ClusterSource,
  options: BackendOptions = {},
): QueueBackendFactory {
  checkAdapterArguments(ADAPTER, cluster, options, VALIDATORS)
  checkVersion(ADAPTER, ['bullmq'], options)
  const { name = 'bullmq', timeoutMs = 10_000, logger } = options
  const store = new Store(
    new Host(new ClusterHandle(ADAPTER, cluster), { name, timeoutMs, logger }),
    RULES,
  )
  return (queueName, queueOptions, { blocking = false, withBlockingConnection = false } = {}) => {
    const other = blocking ? 'listener' : 'producer'
    const role = withBlockingConnection ? 'worker' : other
    return backendOf(new Connection(store), { name: queueName, options: queueOptions, role })
  }
}
