// Text as people and their editors save it: with or without a byte-order mark, in UTF-8 or in the UTF-16 of Windows. What is
// no text is refused with a reason that says how to save it. Every file of text that we read is decoded here.

import { closeSync, openSync, readSync } from 'node:fs'
import { NOT_A_FILE, readFileContent } from './watched-files.ts'

const READ_BYTES = 64 * 1024

type DecodedText =
  | { readonly ok: true; readonly text: string }
  /** `reason` goes on after the name of the file: "is no text …". */
  | { readonly ok: false; readonly reason: string }

interface Encoding {
  readonly name: string
  readonly label: 'utf-8' | 'utf-16le' | 'utf-16be'
}

const UTF_8: Encoding = { name: 'UTF-8', label: 'utf-8' }
const UTF_16_LE: Encoding = { name: 'UTF-16', label: 'utf-16le' }
const UTF_16_BE: Encoding = { name: 'UTF-16', label: 'utf-16be' }

/** The text without its byte-order mark; line ends stay as they are. */
export function decodeText(bytes: Uint8Array): DecodedText {
  const { name, label } = encodingOf(bytes)
  let text: string
  try {
    // It takes a byte-order mark away by itself.
    text = new TextDecoder(label, { fatal: true }).decode(bytes)
  } catch {
    const where = label === 'utf-8' ? `: line ${lineOfDamage(bytes)} has invalid bytes` : ''
    return refused(`is not valid ${name}${where}; save it as UTF-8`)
  }
  if (text.includes('\0')) return refused('is not a text file: it contains NUL bytes')
  return { ok: true, text }
}

/** A file that cannot be read or is no text. The message goes on after the name of the file. */
export class UnreadableFile extends Error {}

/**
 * The text of a file of at most `bytesMax`. It may be a pipe, as a shell makes of `<(…)`. Throws nothing but
 * {@link UnreadableFile}.
 */
export function readTextFile(path: string, bytesMax: number): string {
  let bytes: Uint8Array | undefined
  try {
    bytes = readAtMost(path, bytesMax)
  } catch (error) {
    throw new UnreadableFile(whyUnreadable((error as NodeJS.ErrnoException).code))
  }
  if (bytes === undefined) throw new UnreadableFile(whyUnreadable('EFBIG'))
  return mustDecode(bytes)
}

/** As {@link readTextFile}, for a file that is read while other things go on; a pipe is refused. */
export async function readRegularText(path: string, bytesMax: number): Promise<string> {
  const { bytes, error } = await readFileContent(path, bytesMax)
  if (bytes === undefined) throw new UnreadableFile(whyUnreadable(error))
  return mustDecode(bytes)
}

function mustDecode(bytes: Uint8Array): string {
  const decoded = decodeText(bytes)
  if (!decoded.ok) throw new UnreadableFile(decoded.reason)
  return decoded.text
}

/** What the code of a system error (`ENOENT`, …) means for somebody who named a file; goes on after the name of the file. */
export function whyUnreadable(code: string | undefined): string {
  switch (code) {
    case 'ENOENT':
    case 'ENOTDIR':
      return 'does not exist'
    case 'EACCES':
    case 'EPERM':
      return `cannot be read by this user${userId()}: change its owner or its mode (${code})`
    case 'EISDIR':
      return 'is a directory, not a file'
    case 'EFBIG':
      return 'is too large for this kind of file'
    case NOT_A_FILE:
      return 'is a pipe or a device, not a file'
    case 'ELOOP':
      return 'is a symbolic link that leads to itself'
    default:
      return `cannot be read (${code ?? 'unknown'})`
  }
}

/** The same of a file that was to be written. */
export function whyUnwritable(code: string | undefined): string {
  switch (code) {
    case 'ENOENT':
      return 'cannot be written: its directory does not exist'
    case 'ENOTDIR':
      return 'cannot be written: a part of its path is a file'
    case 'EACCES':
    case 'EPERM':
      return `cannot be written by this user${userId()}: change its owner or its mode (${code})`
    case 'EROFS':
      return 'cannot be written: its file system is mounted read-only'
    case 'ENOSPC':
    case 'EDQUOT':
      return 'cannot be written: no space left on the disk'
    case 'EISDIR':
      return 'is a directory, not a file'
    default:
      return `cannot be written (${code ?? 'unknown'})`
  }
}

function userId(): string {
  const id = process.getuid?.()
  return id === undefined ? '' : ` (uid ${id})`
}

/** Without a mark, zero bytes tell UTF-16: no text in UTF-8 has any, and what we read begins with an ASCII character. */
function encodingOf(bytes: Uint8Array): Encoding {
  const [first, second] = bytes
  if (first === 0xff && second === 0xfe) return UTF_16_LE
  if (first === 0xfe && second === 0xff) return UTF_16_BE
  if (second === 0 && first !== 0 && first !== undefined) return UTF_16_LE
  if (first === 0 && second !== 0 && second !== undefined) return UTF_16_BE
  return UTF_8
}

/** The first line that is not UTF-8. */
function lineOfDamage(bytes: Uint8Array): number {
  const decoded = new TextDecoder('utf-8').decode(bytes)
  const before = decoded.slice(0, decoded.indexOf('\uFFFD'))
  return before.split('\n').length
}

/** Undefined when there is more. A size tells nothing about a pipe, so that it is not asked for. Throws the system's error. */
export function readAtMost(path: string, bytesMax: number): Uint8Array | undefined {
  const file = openSync(path, 'r')
  try {
    const pieces: Buffer[] = []
    for (let length = 0; length <= bytesMax; ) {
      const piece = Buffer.allocUnsafe(READ_BYTES)
      const count = readSync(file, piece)
      if (count === 0) return Buffer.concat(pieces, length)
      pieces.push(piece.subarray(0, count))
      length += count
    }
    return undefined
  } finally {
    closeSync(file)
  }
}

function refused(reason: string): DecodedText {
  return { ok: false, reason }
}
