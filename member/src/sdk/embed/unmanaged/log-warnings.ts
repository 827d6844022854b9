// Turns the log lines that need a person into warnings, for a program without a logger. These are
// the errors, the lines with a `cure`, and those listed here. The member handles the rest itself.

import { DOCS_URL } from '../../../../../lib/addresses.ts'
import type { Warn } from '../../warnings.ts'
import { withoutFlags } from '../setting-names.ts'

const RENEW = `replace the certificate files (${DOCS_URL}/certificates.md)`
const SEE_LOG = `pass a logger for details, and see ${DOCS_URL}/operations.md#when-something-is-wrong`

export const CURES: ReadonlyMap<string, string> = new Map([
  ['no space left on the disk, waiting for it', 'free space on the disk of dataDir, or enlarge it'],
  ['the clock differs from the cluster time: check NTP', "synchronize the machines' clocks"],
  ['certificate is not valid for advertised hosts', RENEW],
  ['certificates will be refused or distrusted', RENEW],
  ['new certificates cannot be used, keeping the previous ones', RENEW],
])

/** state-warnings.ts reports this in a program's terms. */
export const OPEN_WRITES = 'serving writes on every address without TLS or users'

interface Line {
  readonly level: string
  readonly msg: string
  readonly cure?: string
  readonly err?: { readonly message?: string }
  readonly problem?: string
  readonly weaknesses?: readonly string[]
}

/** `line` is a JSON log line of the level `warn` or above. */
export function warnOfLine(line: string, warn: Warn): void {
  const { level, msg, cure = CURES.get(msg), err, problem, weaknesses } = JSON.parse(line) as Line
  if (msg === OPEN_WRITES || (level === 'warn' && cure === undefined)) return
  const detail = err?.message ?? problem ?? weaknesses?.join('; ')
  const cause = detail === undefined ? msg : `${msg} (${detail})`
  warn(msg, withoutFlags(`The member reports: ${cause}. Remedy: ${cure ?? SEE_LOG}.`))
}
