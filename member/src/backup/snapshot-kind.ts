// What a file is that was taken for a snapshot, told by its first bytes: for somebody who picked the wrong one.

import { open } from 'node:fs/promises'
import { hasCode, RaftbaseError } from '../../../lib/errors.ts'

const HEAD_BYTES = 512

/** Files that begin with these bytes, and what to do with them. */
const KINDS: readonly (readonly [hex: string, offset: number, what: string])[] = [
  ['1f8b', 0, 'is compressed: unpack it with gunzip first'],
  ['28b52ffd', 0, 'is compressed: unpack it with "zstd -d" first'],
  ['fd377a585a00', 0, 'is compressed: unpack it with unxz first'],
  ['425a68', 0, 'is compressed: unpack it with bunzip2 first'],
  ['504b0304', 0, 'is an archive: unpack it first'],
  ['7573746172', 257, 'is an archive: unpack it with "tar -x" first'],
  // The magic number of bbolt, in the first of its pages.
  [
    'edda0ced',
    16,
    'is of etcd, whose snapshots raftbase cannot read: copy the keys with a client instead',
  ],
]

/** The error of reading `file` as a snapshot, with what the file is in place of "not a snapshot" where that can be told. */
export async function withKind(error: unknown, file: string): Promise<unknown> {
  if (!hasCode(error, 'SNAPSHOT_CORRUPT')) return error
  const { details } = error as RaftbaseError
  if (details['offset'] !== 0) return error
  const message = kindOf(await headOf(file))
  return new RaftbaseError('SNAPSHOT_CORRUPT', message, { details: { file }, cause: error })
}

/** Goes on after the name of the file. */
export function kindOf(head: Buffer): string {
  if (head.length === 0) return 'is empty'
  const known = KINDS.find(([hex, offset]) => {
    return head.subarray(offset, offset + hex.length / 2).toString('hex') === hex
  })
  if (known !== undefined) return known[2]
  const text = head.toString('latin1').trimStart()
  // What `curl -o` without --fail leaves.
  if (/^[{<]/.test(text))
    return `is no snapshot but text, perhaps the answer of a server: ${text.trim().slice(0, 200)}`
  return 'is no snapshot of raftbase'
}

async function headOf(path: string): Promise<Buffer> {
  const file = await open(path, 'r')
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0)
    return buffer.subarray(0, bytesRead)
  } finally {
    await file.close()
  }
}
