// Builds the transactions that change a partition table. Each is conditional on the keys that it
// changes, so one that is repeated, delayed or planned from an outdated table does no harm.

import { prefixEnd } from '../../../../lib/bytes.ts'
import {
  type Compare,
  CompareResult,
  CompareTarget,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newTxnRequest,
  type RequestOp,
  type TxnRequest,
} from '../../wire/kv.gen.ts'
import { heldBy, unchanged } from '../compares.ts'
import { keyBytes } from '../entry.ts'
import type { Enrolment, Layout, Ownership, Table } from './table.ts'

/** Members allow 128 compares by default, and a claim needs three besides those of its keys. */
export const BATCH_MAX = 125

export interface Writer {
  readonly layout: Layout
  readonly table: Table
  readonly id: string
  readonly lease: bigint
}

/** A withdrawal empties the key. If it deleted it, a delayed enrolment could create it again. */
export function enrol({ table, lease }: Writer, enrolment: Enrolment | undefined): TxnRequest {
  const value = enrolment === undefined ? '' : JSON.stringify(enrolment)
  return newTxnRequest({
    compare: [ownKeyUnchanged(table)],
    success: [putOf(table.ownKey, value, lease)],
  })
}

/** The cluster refuses a claim after a withdrawal, and while another count has any owner. */
export function claim(writer: Writer, count: number, partitions: readonly number[]): TxnRequest {
  const { layout, table, id, lease } = writer
  const [all, own] = [keyBytes(layout.owners), keyBytes(layout.ownerKey(count, ''))]
  const otherCounts = [withoutLeases(all, own), withoutLeases(prefixEnd(own), prefixEnd(all))]
  const keys = partitions.map((partition) => layout.ownerKey(count, partition))
  const areFree = keys.map((key) => unchanged(keyBytes(key), 0))
  return newTxnRequest({
    compare: [ownKeyUnchanged(table), ...otherCounts, ...areFree],
    success: keys.map((key) => putOf(key, id, lease)),
  })
}

export function release(ownerships: readonly Ownership[]): TxnRequest {
  const held = ownerships.map(({ key, token }) => ({ key: keyBytes(key), token }))
  return newTxnRequest({
    compare: held.map(heldBy),
    success: held.map(({ key }) => ({
      request: { type: 'requestDeleteRange', value: newDeleteRangeRequest({ key }) },
    })),
  })
}

function ownKeyUnchanged({ ownKey, ownEntry }: Table): Compare {
  return unchanged(keyBytes(ownKey), ownEntry?.revision ?? 0)
}

function withoutLeases(key: Uint8Array, rangeEnd: Uint8Array): Compare {
  const targetUnion = { type: 'lease', value: 0n } as const
  const { EQUAL: result } = CompareResult
  return newCompare({ key, rangeEnd, result, target: CompareTarget.LEASE, targetUnion })
}

function putOf(key: string, text: string, lease: bigint): RequestOp {
  const value = newPutRequest({ key: keyBytes(key), value: Buffer.from(text), lease })
  return { request: { type: 'requestPut', value } }
}
