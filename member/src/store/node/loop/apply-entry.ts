// Applies one committed entry, while the member runs or while it replays its log, and reports an
// entry that cannot be decoded. Older versions can propose such an entry, and they skip it.
// This version must skip it too: applying it would diverge, and stopping would stop every member.

import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { DecodedRequest } from '../../apply/request.ts'
import type { ApplyResult, StateMachine } from '../../apply/state-machine.ts'
import { applyConfChange } from '../../raft/raw-node.ts'
import type { Entry } from '../../../wire/raft-types.ts'

export type EntryLog = Pick<Logger, 'error'>

/** Returns undefined for an entry that is empty or cannot be decoded. */
export function applyEntry(
  machine: StateMachine,
  { index, term, data, change }: Entry,
  log: EntryLog,
  decoded?: DecodedRequest,
): ApplyResult | undefined {
  const result =
    change === undefined
      ? machine.applyNormal(index, term, data, decoded)
      : machine.applyConfChange(
          index,
          term,
          change.context,
          applyConfChange(machine.confState, change),
        )
  if (result !== undefined) return result
  const bytes = (change?.context ?? data).length
  if (bytes > 0) {
    const skipped = change === undefined ? 'request' : 'names and URLs of a membership change'
    log.error(
      { code: 'WIRE_MALFORMED', index, term, bytes, skipped },
      'committed entry cannot be decoded',
    )
  }
  return undefined
}
