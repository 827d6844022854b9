// The options with which a program registers as an instance.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Value } from '../entry.ts'
import { jsonText } from '../json-value.ts'
import { HOLD_VALIDATORS } from '../locks.ts'
import { checkArgument, checkOptions, type Validator, type Validators } from '../options.ts'

/** Every instance receives the records of all others, so they have to be small. */
const DATA_BYTES_MAX = 8192
const TEXT_LENGTH_MAX = 512

export interface InstanceOptions {
  /** The default is the name of the member or pod, or else `HOST/PID`. */
  readonly name?: string | undefined
  /**
   * Tells other programs how to reach this one. In a pod of a RaftCluster and under `raftbase dev`,
   * the default is `http://IP:PORT`. Elsewhere there is no default.
   */
  readonly address?: string | undefined
  /** Any JSON value of up to 8 KiB, such as a version or a zone. */
  readonly data?: Exclude<Value, Uint8Array> | undefined
  /**
   * A crashed instance leaves the list and loses its partitions after this time: at least 2, and 10
   * by default. So can one that blocks its event loop for two thirds of it.
   */
  readonly ttlSeconds?: number | undefined
}

const TEXT: Validator = {
  accepted: `text of 1 to ${TEXT_LENGTH_MAX} characters`,
  isValid: (value) => typeof value === 'string' && value !== '' && value.length <= TEXT_LENGTH_MAX,
}

export const INSTANCE_VALIDATORS: Validators<InstanceOptions> = {
  name: TEXT,
  address: TEXT,
  data: { accepted: 'a JSON value', isValid: () => true },
  ttlSeconds: HOLD_VALIDATORS.ttlSeconds,
}

export const INSTANCE: Validator = {
  accepted: 'true, false or { name, address, data, ttlSeconds }',
  isValid: (value) => typeof value === 'boolean' || (typeof value === 'object' && value !== null),
}

/** Validates the option `instance` of a call. Returns undefined if the program does not register. */
export function readInstanceOption(
  call: string,
  instance: boolean | InstanceOptions | undefined,
): InstanceOptions | undefined {
  if (instance === undefined || instance === false) return undefined
  checkArgument(call, 'instance', instance, INSTANCE)
  if (instance === true) return {}
  checkOptions(`${call}'s instance`, instance, INSTANCE_VALIDATORS)
  return { ...instance, data: copyOfData(instance.data) }
}

/** Throws INVALID_ARGUMENT. The copy is not affected by later changes to the caller's object. */
export function copyOfData(data: InstanceOptions['data']): InstanceOptions['data'] {
  if (data === undefined) return undefined
  const text = jsonText(data, 'data')
  const bytes = Buffer.byteLength(text)
  if (bytes <= DATA_BYTES_MAX) return JSON.parse(text) as InstanceOptions['data']
  const message = `data of an instance takes at most ${DATA_BYTES_MAX} bytes of JSON, not ${bytes}: store larger values in keys`
  throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'data' } })
}
