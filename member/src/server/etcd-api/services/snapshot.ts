// Streams the whole state for `etcdctl snapshot save`, as the same file that `raftbase snapshot
// save` writes. The snapshot holds what this member has applied, so it needs no quorum and can come
// from a learner.

import { ETCD_CLUSTER_VERSION } from '../../../config/etcd-version.ts'
import { invariant } from '../../../../../lib/assert.ts'
import { SNAPSHOT_EXPORT_MS_MAX, SNAPSHOT_EXPORT_STALL_MS } from '../../../config/limits.ts'
import type { SizedExport } from '../../../store/node/facade.ts'
import {
  decodeSnapshotRequest,
  type SnapshotRequest,
  writeSnapshotResponse,
} from '../../../wire/maintenance.gen.ts'
import type { Writer } from '../../../wire/writer.ts'
import { long, type LongRequest } from '../long-call.ts'
import { newMessage } from '../unary.ts'

const BLOB_BYTES_MAX = 32 * 1024
const AROUND_BLOB_BYTES = 32

export const snapshot = long<SnapshotRequest>({
  decode: decodeSnapshotRequest,
  isForLearners: true,
  // The snapshot keeps its state in memory until the call is over.
  timeouts: { stallMs: SNAPSHOT_EXPORT_STALL_MS, totalMs: SNAPSHOT_EXPORT_MS_MAX },
  async respond(call) {
    const state = call.member.exporter.open()
    try {
      return messageOf(await sendData(call, state), 0)
    } finally {
      state.release()
    }
  },
})

/** Sends all but the digest and returns that: clients expect it in a message of its own. */
async function sendData(call: LongRequest<unknown>, state: SizedExport): Promise<Uint8Array> {
  let remainingBytes = await state.bytesBeforeDigest()
  let digest: Uint8Array | undefined
  for await (const chunk of state.chunks()) {
    invariant(digest === undefined, 'a snapshot is longer than it was counted')
    const data = chunk.subarray(0, remainingBytes)
    for (let at = 0; at < data.length; at += BLOB_BYTES_MAX) {
      const blob = data.subarray(at, at + BLOB_BYTES_MAX)
      remainingBytes -= blob.length
      await call.send(messageOf(blob, remainingBytes))
    }
    if (data.length < chunk.length) digest = chunk.subarray(data.length)
  }
  invariant(digest !== undefined, 'a snapshot is shorter than it was counted')
  return digest
}

function messageOf(blob: Uint8Array, remainingBytes: number): Writer {
  const w = newMessage(blob.length + AROUND_BLOB_BYTES)
  writeSnapshotResponse(w, {
    header: undefined,
    remainingBytes,
    blob,
    version: ETCD_CLUSTER_VERSION,
  })
  return w
}
