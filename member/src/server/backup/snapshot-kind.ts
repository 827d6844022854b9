// Identifies a file that is not a snapshot by its first bytes, to help a user who picked the wrong
// one.

/** This much of a file is enough to identify its kind. */
export const HEAD_BYTES = 512

export const HASH_CHECKED_ANYWAY =
  '-skip-hash-check: ignored, because it applies only to snapshots of etcd'

/** Files that begin with these bytes, and what to do with them. */
const KINDS: readonly (readonly [hex: string, offset: number, what: string])[] = [
  ['1f8b', 0, 'is compressed: unpack it with gunzip first'],
  ['28b52ffd', 0, 'is compressed: unpack it with "zstd -d" first'],
  ['fd377a585a00', 0, 'is compressed: unpack it with unxz first'],
  ['425a68', 0, 'is compressed: unpack it with bunzip2 first'],
  ['504b0304', 0, 'is an archive: unpack it first'],
  ['7573746172', 257, 'is an archive: unpack it with "tar -x" first'],
  [
    Buffer.from('RBSEALED').toString('hex'),
    0,
    'is one file of a continuous archive: give the whole archive to "raftbase archive restore"',
  ],
  // This is the magic number of bbolt in big-endian byte order.
  [
    'ed0cdaed',
    16,
    'is from etcd on a big-endian machine: start etcd there and use "raftbase migrate"',
  ],
]

/** Returns a description that continues a sentence starting with the file's name. */
export function kindOf(head: Buffer): string {
  if (head.length === 0) return 'is empty'
  const known = KINDS.find(([hex, offset]) => {
    return head.subarray(offset, offset + hex.length / 2).toString('hex') === hex
  })
  if (known !== undefined) return known[2]
  const text = head.toString('latin1').trimStart()
  // `curl -o` without --fail leaves such a file.
  if (/^[{<]/.test(text))
    return `is not a snapshot but text, perhaps a server's error response: ${text.trim().slice(0, 200)}`
  return 'is not a raftbase snapshot'
}
