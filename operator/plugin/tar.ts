// Writes files as a .tar.gz (POSIX ustar), for reports and for the plugin's own archive. The same
// files give the same bytes.

import { gzipSync } from 'node:zlib'
import { invariant } from '../../lib/assert.ts'

const BLOCK_BYTES = 512
const NAME_BYTES_MAX = 100
const FOLDER_BYTES_MAX = 155

export interface ArchivedFile {
  readonly path: string
  readonly content: string | Buffer
  readonly mode?: number
}

export function archiveOf(files: readonly ArchivedFile[], modifiedMs: number): Buffer {
  const blocks = files.flatMap((file) => {
    const content = Buffer.from(file.content)
    const padding = Buffer.alloc(-content.length & (BLOCK_BYTES - 1))
    return [headerOf(file, content.length, modifiedMs), content, padding]
  })
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]))
}

function headerOf({ path, mode = 0o644 }: ArchivedFile, size: number, modifiedMs: number): Buffer {
  const slash = path.lastIndexOf('/')
  const [folder, name] = [path.slice(0, Math.max(slash, 0)), path.slice(slash + 1)]
  invariant(name.length <= NAME_BYTES_MAX && folder.length <= FOLDER_BYTES_MAX, 'path too long', {
    path,
  })
  const header = Buffer.alloc(BLOCK_BYTES)
  const octal = (value: number, at: number, digits: number) =>
    header.write(value.toString(8).padStart(digits, '0'), at)
  header.write(name, 0)
  octal(mode, 100, 7)
  octal(0, 108, 7)
  octal(0, 116, 7)
  octal(size, 124, 11)
  octal(Math.floor(modifiedMs / 1000), 136, 11)
  // The checksum counts its own field as spaces. A file of type 0 is a regular one.
  header.write(`${' '.repeat(8)}0`, 148)
  header.write('ustar\x0000', 257)
  header.write(folder, 345)
  const checksum = header.reduce((sum, byte) => sum + byte, 0)
  octal(checksum, 148, 6)
  header[154] = 0
  return header
}
