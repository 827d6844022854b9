// Turns the log lines that need a person into warnings, for a program without a logger. These are
// the errors, the lines with a `cure`, and those listed here. The member handles the rest itself.

import { DOCS_URL } from '../../../../../lib/addresses.ts'
import { LOG_EVENTS } from '../../../../../lib/telemetry/log-events.ts'
import type { Warn } from '../../warnings.ts'
import { withoutFlags } from '../setting-names.ts'

const RENEW = `replace the certificate files (${DOCS_URL}/certificates.md)`
const SEE_LOG = `pass a logger for details, and see ${DOCS_URL}/operations.md#when-something-is-wrong`

const CURES: ReadonlyMap<string, string> = new Map([
  [LOG_EVENTS.diskFull, 'free space on the disk of dataDir, or enlarge it'],
  [LOG_EVENTS.clockSkew, "synchronize the machines' clocks"],
  [LOG_EVENTS.hostsNotCertified, RENEW],
  [LOG_EVENTS.weakCertificates, RENEW],
  [LOG_EVENTS.unusableCertificates, RENEW],
])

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
  // state-warnings.ts reports open writes in a program's terms.
  if (msg === LOG_EVENTS.openWrites || (level === 'warn' && cure === undefined)) return
  const detail = err?.message ?? problem ?? weaknesses?.join('; ')
  const cause = detail === undefined ? msg : `${msg} (${detail})`
  warn(msg, withoutFlags(`The member reports: ${cause}. Remedy: ${cure ?? SEE_LOG}.`))
}
