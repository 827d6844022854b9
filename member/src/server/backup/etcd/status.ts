// Computes the figures of `etcdutl snapshot status`. For a file of etcd they equal those of etcdutl
// 3.7, so that a script can compare them with what it recorded when the backup was taken.

import { ETCD_CLUSTER_VERSION } from '../../../config/etcd-version.ts'
import type { LoadedSnapshot } from '../../../store/node/snapshots/restore.ts'
import { parseRevision } from './database.ts'
import type { LoadedEtcdFile } from './load.ts'

const CASTAGNOLI = 0x82f6_3b78

/** The names and their order are those of etcdutl's JSON. */
export interface SnapshotStatus {
  readonly hash: number
  readonly revision: number
  readonly totalKey: number
  readonly totalSize: number
  readonly version: string
}

export function statusOf(loaded: LoadedSnapshot | LoadedEtcdFile): SnapshotStatus {
  if ('database' in loaded) return statusOfEtcd(loaded)
  const { hash, revision, keyCount, bytes } = loaded.description
  return {
    hash: Number(`0x0${hash}`),
    revision,
    totalKey: keyCount,
    totalSize: bytes,
    version: ETCD_CLUSTER_VERSION,
  }
}

function statusOfEtcd({ database, description }: LoadedEtcdFile): SnapshotStatus {
  const { bolt, storageVersion: version } = database
  const crc = new Crc32c()
  let revision = 0
  let totalKey = description.keyCount
  for (const bucket of bolt.entries()) {
    crc.add(bucket.key)
    const isHistory = bucket.key.toString() === 'key'
    for (const { key, value } of bolt.entries(bucket)) {
      crc.add(key)
      crc.add(value)
      if (!isHistory) continue
      revision = parseRevision(key).main
      // etcdutl counts the empty records that --bump-revision leaves as one more key.
      if (value.length === 0) totalKey = description.keyCount + 1
    }
  }
  return { hash: crc.value, revision, totalKey, totalSize: bolt.usedBytes, version }
}

/** Node.js only has the CRC-32 with the IEEE polynomial. */
class Crc32c {
  readonly #table = Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) * CASTAGNOLI)
    return crc
  })
  #crc = -1

  get value(): number {
    return ~this.#crc >>> 0
  }

  add(bytes: Uint8Array): void {
    let crc = this.#crc
    for (let i = 0; i < bytes.length; i++)
      crc = this.#table[(crc ^ bytes[i]!) & 0xff]! ^ (crc >>> 8)
    this.#crc = crc
  }
}
