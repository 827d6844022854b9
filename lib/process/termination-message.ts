// Writes why the process ended as one line of JSON, for Kubernetes to show to the administrator.
// This runs just before the exit, so it must neither throw nor wait.

import { accessSync, constants, writeFileSync } from 'node:fs'
import { RaftbaseError } from '../errors.ts'
import { whyUnwritable } from '../config/text-file.ts'

/** Kubernetes creates this file. Elsewhere it does not exist, and nothing is written. */
const SYSTEM_FILE = '/dev/termination-log'
/** Kubernetes reads 4096 bytes. */
const DETAIL_LENGTH_MAX = 1024
const DETAILS_LENGTH_MAX = 2048

export interface TerminationMessage {
  /** An ErrorCode, or INTERNAL for a bug. */
  readonly code: string
  /** One sentence. */
  readonly detail: string
  /** The error's details, if they are short enough. */
  readonly details?: Readonly<Record<string, unknown>>
}

export function terminationMessage(error: unknown): TerminationMessage {
  if (error instanceof RaftbaseError) {
    const { code, message, details } = error
    const isShort = JSON.stringify(details).length <= DETAILS_LENGTH_MAX
    const detail = message.slice(0, DETAIL_LENGTH_MAX)
    return { code, detail, ...(isShort && Object.keys(details).length > 0 ? { details } : {}) }
  }
  const detail = error instanceof Error ? `${error.name}: ${error.message}` : String(error)
  return { code: 'INTERNAL', detail: detail.slice(0, DETAIL_LENGTH_MAX) }
}

/** A file that could not be written, with the reason for the user. */
interface UnwrittenFile {
  readonly file: string
  readonly reason: string
}

/** How a command of `backup` or `archive` ended. backup-result.ts has the other fields. */
export interface CommandResult {
  readonly result: string
}

/** Returns why the file could not be written, or undefined if it was written or there is none. */
export function writeTerminationMessage(
  message: TerminationMessage | CommandResult,
  path: string | undefined,
): UnwrittenFile | undefined {
  if (path === undefined && !isWritable(SYSTEM_FILE)) return undefined
  const file = path ?? SYSTEM_FILE
  try {
    writeFileSync(file, `${JSON.stringify(message)}\n`)
    return undefined
  } catch (error) {
    return { file, reason: whyUnwritable((error as NodeJS.ErrnoException).code) }
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    // The process is not running under Kubernetes.
    return false
  }
}
