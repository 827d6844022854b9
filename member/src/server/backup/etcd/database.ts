// Knows etcd's buckets, and the encodings of the numbers and revisions in them. The layout is the
// same from etcd 3.4 to 3.7, except that newer versions have more entries in the bucket "meta".

import { RaftbaseError } from '../../../../../lib/errors.ts'
import { type BoltEntry, type BoltFile, damaged } from './bolt.ts'

/** etcd creates all of these at its first start, so a missing one means damage. */
const BUCKETS = [
  'key',
  'meta',
  'lease',
  'alarm',
  'members',
  'auth',
  'authUsers',
  'authRoles',
] as const
const STORAGE_MINOR_MAX = 7
/** A revision is its main part (8 bytes), "_", its sub part (8 bytes), and "t" for a deletion. */
const REVISION_BYTES = 17
const SEPARATOR = 0x5f
const TOMBSTONE = 0x74

type Bucket = (typeof BUCKETS)[number]

export class EtcdDatabase {
  readonly bolt: BoltFile
  /** This is empty before etcd 3.6. */
  readonly storageVersion: string
  readonly #buckets = new Map<Bucket, BoltEntry>()

  /** Throws SNAPSHOT_CORRUPT, or SNAPSHOT_REFUSED for the file of a newer etcd. */
  constructor(bolt: BoltFile) {
    this.bolt = bolt
    for (const entry of bolt.entries()) {
      const name = BUCKETS.find((known) => known === entry.key.toString())
      if (name !== undefined) this.#buckets.set(name, entry)
    }
    this.storageVersion = this.get('meta', 'storageVersion')?.toString('latin1', 0, 32) ?? ''
    if (this.storageVersion === '') return
    const [, major, minor] = /^(\d+)\.(\d+)\.\d+$/.exec(this.storageVersion) ?? []
    if (major === undefined) throw damaged('its storage version is malformed')
    if (major !== '3' || Number(minor) > STORAGE_MINOR_MAX) {
      throw unsupported(
        `it is from etcd ${major}.${minor}, which is newer than 3.${STORAGE_MINOR_MAX}`,
      )
    }
  }

  entries(name: Bucket): Generator<BoltEntry, void, undefined> {
    const bucket = this.#buckets.get(name)
    if (bucket !== undefined) return this.bolt.entries(bucket)
    throw damaged(`it has no bucket "${name}", and may belong to another program that uses bbolt`)
  }

  get(name: 'meta' | 'auth', key: string): Buffer | undefined {
    for (const entry of this.entries(name)) if (entry.key.toString() === key) return entry.value
    return undefined
  }

  /** Returns 0 if the entry is absent. */
  getNumber(name: 'meta' | 'auth', key: string): number {
    const value = this.get(name, key)
    if (value === undefined) return 0
    if (value.length !== 8) throw damaged(`its ${key} is malformed`)
    return numberAt(value, 0)
  }
}

export interface Revision {
  readonly main: number
  readonly sub: number
  readonly isTombstone: boolean
}

export function parseRevision(bytes: Buffer): Revision {
  const isTombstone = bytes[REVISION_BYTES] === TOMBSTONE
  if (bytes.length !== REVISION_BYTES + Number(isTombstone) || bytes[8] !== SEPARATOR) {
    throw damaged('a revision is malformed')
  }
  return { main: numberAt(bytes, 0), sub: numberAt(bytes, 9), isTombstone }
}

/** The message continues a sentence that starts with the name of the file. */
export function unsupported(why: string): RaftbaseError {
  return new RaftbaseError(
    'SNAPSHOT_REFUSED',
    `is an etcd database that raftbase cannot import (${why})`,
  )
}

function numberAt(bytes: Buffer, offset: number): number {
  const value = bytes.readUInt32BE(offset) * 2 ** 32 + bytes.readUInt32BE(offset + 4)
  if (!Number.isSafeInteger(value)) throw damaged('a revision or an index is above 2^53')
  return value
}
