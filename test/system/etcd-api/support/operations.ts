// Builders for the parts of key requests: intervals, and the operations and guards of transactions.

import * as kv from '../../../../member/src/wire/kv.gen.ts'
import { bytes, encoded, type EtcdClient, type Fields, text } from './etcd-client.ts'

/** As the start of an interval this means "before all keys", and as its end "after all keys". */
export const ZERO = new Uint8Array(1)

const RESULTS = { '=': 0, '>': 1, '<': 2, '!=': 3 } as const
const TARGETS = { version: 0, create: 1, mod: 2, value: 3, lease: 4 } as const
const OPERANDS = { version: 'version', create: 'createRevision', mod: 'modRevision' } as const

type Operand = number | bigint | string

export function put(fields: Fields<kv.PutRequest>): kv.RequestOp {
  return { request: { type: 'requestPut', value: kv.newPutRequest(encoded(fields)) } }
}

export function get(fields: Fields<kv.RangeRequest>): kv.RequestOp {
  return { request: { type: 'requestRange', value: kv.newRangeRequest(encoded(fields)) } }
}

export function remove(fields: Fields<kv.DeleteRangeRequest>): kv.RequestOp {
  const value = kv.newDeleteRangeRequest(encoded(fields))
  return { request: { type: 'requestDeleteRange', value } }
}

export function nested(fields: Partial<kv.TxnRequest>): kv.RequestOp {
  return { request: { type: 'requestTxn', value: kv.newTxnRequest(fields) } }
}

/**
 * Builds the guard `stored <result> operand`. With `rangeEnd`, it applies to every key of the
 * interval.
 */
export function guard(
  key: string,
  target: keyof typeof TARGETS,
  result: keyof typeof RESULTS,
  operand: Operand,
  rangeEnd: string | Uint8Array = '',
): kv.Compare {
  return kv.newCompare({
    key: bytes(key),
    rangeEnd: typeof rangeEnd === 'string' ? bytes(rangeEnd) : rangeEnd,
    result: RESULTS[result],
    target: TARGETS[target],
    targetUnion: operandOf(target, operand),
  })
}

function operandOf(target: keyof typeof TARGETS, operand: Operand): kv.Compare['targetUnion'] {
  if (target === 'value') return { type: 'value', value: bytes(String(operand)) }
  if (target === 'lease') return { type: 'lease', value: BigInt(operand) }
  return { type: OPERANDS[target], value: BigInt(operand) }
}

/** Returns the range end for a prefix whose last byte is `/`. */
export function endOf(prefix: string): string {
  return `${prefix.slice(0, -1)}0`
}

/** Returns the interval of all keys with a test's prefix. */
export function below(prefix: string): { readonly key: string; readonly rangeEnd: string } {
  return { key: prefix, rangeEnd: endOf(prefix) }
}

/** Puts the keys in sequence, and returns the last revision. */
export async function fill(
  client: EtcdClient,
  prefix: string,
  keys: readonly string[],
): Promise<number> {
  let revision = 0
  for (const key of keys) {
    revision = (await client.put({ key: prefix + key, value: `of ${key}` })).header!.revision
  }
  return revision
}

/** Returns the part of each key after its last slash. */
export function namesOf({ kvs }: Pick<kv.RangeResponse, 'kvs'>): string[] {
  return kvs.map(({ key }) => text(key).split('/').at(-1)!)
}

/** Returns the responses to a transaction's operations. Throws if one has another type. */
export function responsesOf(
  { responses }: kv.TxnResponse,
  type: 'responseRange',
): kv.RangeResponse[]
export function responsesOf({ responses }: kv.TxnResponse, type: 'responseTxn'): kv.TxnResponse[]
export function responsesOf({ responses }: kv.TxnResponse, type: string): unknown[] {
  return responses.map(({ response }) => {
    if (response?.type !== type) throw new Error(`${response?.type} instead of ${type}`)
    return response.value
  })
}

export async function revisionOf(client: EtcdClient): Promise<number> {
  return (await client.range({ key: ZERO })).header!.revision
}

/**
 * Returns the first `count` events of an interval from a revision on, as `PUT name` or `DELETE
 * name` with their mod revision.
 */
export async function eventsFrom(
  client: EtcdClient,
  interval: { readonly key: string | Uint8Array; readonly rangeEnd?: string | Uint8Array },
  { revision, count }: { readonly revision: number; readonly count: number },
): Promise<[string, number][]> {
  const stream = client.watch()
  stream.create({ ...interval, startRevision: BigInt(revision) })
  const events: [string, number][] = []
  while (events.length < count) {
    for (const { type, kv: record } of (await stream.next()).events) {
      const name = text(record!.key).split('/').at(-1)!
      events.push([`${type === 0 ? 'PUT' : 'DELETE'} ${name}`, record!.modRevision])
    }
  }
  stream.call.cancel()
  return events
}
