// Where the commands and snapshots of a state machine are kept: each command is a key of its own, whose revision is its place. A
// snapshot holds the state up to a revision; commands that it covers go later, when nobody can ask about them any more.

import { Buffer } from 'node:buffer'
import { prefixEnd } from '../../../lib/bytes.ts'
import {
  type Compare,
  CompareResult,
  CompareTarget,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newTxnRequest,
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  type RequestOp,
  type ResponseOp,
} from '../wire/kv.gen.ts'
import type { KeyValue } from '../wire/mvcc.gen.ts'
import type { Caller, Method } from './caller.ts'
import type { CallOptions } from './channel.ts'
import type { Json } from './entry.ts'
import type { Keys } from './keys.ts'
import { RANGE, TXN } from './methods.ts'

/** Either a command or a version, never both. */
export interface MachineEntry {
  readonly command?: unknown
  /** Of the rules that are in force from here on. */
  readonly version?: number
}

export interface PlacedEntry {
  readonly id: string
  readonly revision: number
  readonly entry: MachineEntry
}

interface Snapshot {
  /** Of the last command in it. */
  readonly revision: number
  readonly version: number
  readonly state: Json
}

/** What the key of the snapshot says: the state itself is in pieces, which fit into requests. */
interface SnapshotHead {
  readonly revision: number
  readonly version: number
  readonly pieces: number
  /** Revisions that snapshots had reached, with the time. */
  readonly reached: readonly { readonly revision: number; readonly atMs: number }[]
}

export interface LoadedMachine {
  readonly snapshot: Snapshot | undefined
  readonly entries: readonly PlacedEntry[]
  /** Everything up to here is in it. */
  readonly revision: number
}

export const MACHINES_PREFIX = 'machine/'

const PIECE_BYTES = 512 * 1024
const DELETES_MAX = 100
/** Commands stay for longer than anybody goes on sending one whose answer was lost. */
const KEPT_MS = 300_000
const REACHED_EVERY_MS = 60_000
const REACHED_MAX = 10

/** Sent again after any doubt: its condition lets it happen once. */
const ONCE: Method<Parameters<typeof TXN.encode>[0], ReturnType<typeof TXN.decode>> = {
  ...TXN,
  isRepeatable: true,
}

export class MachineLog {
  readonly #caller: Caller
  readonly #keys: Keys
  readonly #name: string
  readonly prefix: string

  constructor(caller: Caller, keys: Keys, name: string) {
    this.#caller = caller
    this.#keys = keys
    this.#name = name
    this.prefix = `${MACHINES_PREFIX}${name}/log/`
  }

  get #headKey(): string {
    return `${MACHINES_PREFIX}${this.#name}/snapshot`
  }

  /** Returns the place of the entry. */
  async append(id: string, entry: MachineEntry, options: CallOptions): Promise<number> {
    const key = Buffer.from(this.prefix + id)
    const put = newPutRequest({ key, value: Buffer.from(JSON.stringify(entry)) })
    const request = newTxnRequest({
      compare: [absent(key)],
      success: [{ request: { type: 'requestPut', value: put } }],
      failure: [rangeOp(newRangeRequest({ key, keysOnly: true }))],
    })
    const answer = await this.#caller.call(ONCE, request, options)
    if (answer.succeeded) return answer.header?.revision ?? 0
    return kvsOf(answer.responses[0])[0]?.createRevision ?? 0
  }

  /** Place of the last entry that anybody was told about. */
  async lastRevision(options: CallOptions): Promise<number> {
    const key = Buffer.from(this.prefix)
    const newest = newRangeRequest({
      key,
      rangeEnd: prefixEnd(key),
      limit: 1n,
      keysOnly: true,
      sortOrder: RangeRequestSortOrder.DESCEND,
      sortTarget: RangeRequestSortTarget.MOD,
    })
    const head = newRangeRequest({ key: Buffer.from(this.#headKey) })
    const request = newTxnRequest({ success: [rangeOp(newest), rangeOp(head)] })
    const { responses } = await this.#caller.call(ONCE, request, options)
    const [last] = kvsOf(responses[0])
    const [snapshot] = kvsOf(responses[1])
    const covered = snapshot === undefined ? 0 : headOf(snapshot).revision
    return Math.max(last?.modRevision ?? 0, covered)
  }

  /** Snapshot and entries behind it, all as they were at one moment. */
  async load(): Promise<LoadedMachine> {
    const key = Buffer.from(this.#headKey)
    const { kvs, header } = await this.#caller.call(RANGE, newRangeRequest({ key }))
    const revision = header?.revision ?? 0
    const head = kvs[0] === undefined ? undefined : headOf(kvs[0])
    const snapshot = head === undefined ? undefined : await this.#readSnapshot(head, revision)
    const entries: PlacedEntry[] = []
    for await (const page of this.#keys.pages({ prefix: this.prefix, revision })) {
      for (const kv of page.kvs) {
        if (kv.modRevision > (head?.revision ?? 0)) entries.push(this.placed(kv))
      }
    }
    entries.sort((a, b) => a.revision - b.revision)
    return { snapshot, entries, revision }
  }

  placed({
    key,
    value,
    modRevision,
  }: Pick<KeyValue, 'key' | 'value' | 'modRevision'>): PlacedEntry {
    const id = textOf(key).slice(this.prefix.length)
    return { id, revision: modRevision, entry: JSON.parse(textOf(value)) as MachineEntry }
  }

  /** Nothing happens if there is a newer one. */
  async save({ revision, version, state }: Snapshot): Promise<void> {
    const found = await this.#keys.get(this.#headKey)
    const last = found.value === undefined ? undefined : (JSON.parse(found.value) as SnapshotHead)
    if (last !== undefined && last.revision >= revision) return
    const bytes = Buffer.from(JSON.stringify(state))
    const pieces = Math.ceil(bytes.length / PIECE_BYTES)
    for (let i = 0; i < pieces; i++) {
      const piece = bytes.subarray(i * PIECE_BYTES, (i + 1) * PIECE_BYTES)
      await this.#keys.put(this.#pieceKey(revision, i), piece)
    }
    const nowMs = this.#caller.clock.wallMs()
    const before = last?.reached ?? []
    const isDue = nowMs - (before.at(-1)?.atMs ?? 0) >= REACHED_EVERY_MS
    const reached = (isDue ? [...before, { revision, atMs: nowMs }] : before).slice(-REACHED_MAX)
    const head = { revision, version, pieces, reached }
    await this.#keys.put(this.#headKey, head, { ifRevision: found.revision })
    if (last !== undefined) await this.#keys.delete({ prefix: this.#piecesOf(last.revision) })
    const covered = reached.findLast(({ atMs }) => atMs <= nowMs - KEPT_MS)
    if (covered !== undefined) await this.#trim(covered.revision)
  }

  async #readSnapshot(head: SnapshotHead, at: number): Promise<Snapshot> {
    const pieces: Uint8Array[] = []
    const prefix = this.#piecesOf(head.revision)
    for await (const { kvs } of this.#keys.pages({ prefix, revision: at })) {
      for (const { value } of kvs) pieces.push(value)
    }
    const state = JSON.parse(Buffer.concat(pieces).toString()) as Json
    return { revision: head.revision, version: head.version, state }
  }

  async #trim(revision: number): Promise<void> {
    const key = Buffer.from(this.prefix)
    const rangeEnd = prefixEnd(key)
    const limit = BigInt(DELETES_MAX)
    const maxModRevision = BigInt(revision)
    for (;;) {
      const covered = newRangeRequest({ key, rangeEnd, limit, maxModRevision, keysOnly: true })
      const { kvs } = await this.#caller.call(RANGE, covered)
      if (kvs.length === 0) return
      const success = kvs.map((kv): RequestOp => {
        return {
          request: { type: 'requestDeleteRange', value: newDeleteRangeRequest({ key: kv.key }) },
        }
      })
      await this.#caller.call(ONCE, newTxnRequest({ success }))
    }
  }

  #piecesOf(revision: number): string {
    return `${this.#headKey}/${revision}/`
  }

  #pieceKey(revision: number, piece: number): string {
    return this.#piecesOf(revision) + String(piece).padStart(6, '0')
  }
}

function absent(key: Uint8Array): Compare {
  const targetUnion = { type: 'createRevision', value: 0n } as const
  return newCompare({ key, result: CompareResult.EQUAL, target: CompareTarget.CREATE, targetUnion })
}

function rangeOp(value: ReturnType<typeof newRangeRequest>): RequestOp {
  return { request: { type: 'requestRange', value } }
}

function kvsOf(response: ResponseOp | undefined): readonly KeyValue[] {
  return response?.response?.type === 'responseRange' ? response.response.value.kvs : []
}

function headOf({ value }: KeyValue): SnapshotHead {
  return JSON.parse(textOf(value)) as SnapshotHead
}

function textOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString()
}
