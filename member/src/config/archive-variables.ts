// Names the settings of a program's archive. Only the member's thread parses them, so that a program
// without an archive loads none of its code.

import { variable } from '../../../lib/config/config.ts'
import { unwrap } from '../../../lib/config/typed-text.ts'
import { ENVIRONMENT_PREFIX } from './settings.ts'

const ARCHIVE_VARIABLE = 'RAFTBASE_ARCHIVE'

/** These flags of `raftbase archive` are variables for a program. */
export const ARCHIVE_SETTINGS = [
  'retention',
  'encryption-key-file',
  's3-endpoint',
  's3-region',
  's3-addressing',
  's3-credentials-dir',
  's3-ambient-credentials',
  's3-encryption',
  's3-kms-key-id',
  'storage-cacert',
  'revision-clock',
] as const

/** The location as the user wrote it, and the option or variable that has it. */
export interface ArchiveChoice {
  readonly field: string
  readonly text: string
}

/** An empty text counts as absent, because templates leave variables empty. */
export function chooseArchive(option: string | undefined): ArchiveChoice | undefined {
  const text = unwrap(option ?? process.env[ARCHIVE_VARIABLE] ?? '')
  return text === '' ? undefined : { field: option ? 'archive' : ARCHIVE_VARIABLE, text }
}

/** Returns the full names of the variables that this choice puts to use. */
export function archiveVariables(choice: ArchiveChoice | undefined): readonly string[] {
  if (choice === undefined) return []
  return [ARCHIVE_VARIABLE, ...ARCHIVE_SETTINGS.map((name) => variable(ENVIRONMENT_PREFIX, name))]
}
