// Renders the plan and the outcome of an undo line by line, because a list may have millions of
// keys. Values are never shown, because they may be secrets.

import { isUtf8 } from 'node:buffer'
import { escapeControls } from '../../../../../lib/config/config.ts'
import {
  ACTIONS,
  type Change,
  isPending,
  type Status,
  STATUSES,
  unpack,
} from '../../undo/change.ts'
import type { Plan } from '../../undo/plan.ts'
import { displayKey } from '../keys/key-text.ts'
import { counted } from '../migrate/progress.ts'

const LISTED_KEYS_MAX = 10
const LISTED_LENGTH_MAX = 200

const REASONS = {
  unknown: 'may or may not have been written',
  conflict: 'left alone, written by somebody else meanwhile',
  tooLarge: "left alone, too large for the members' -max-request-bytes",
  leaseGone: 'left alone, whose lease has ended',
  expired: 'left alone, whose TTL has run out',
  leasedSince: 'left alone, created with a lease or TTL since then',
  lock: 'left alone, of locks or elections',
} as const satisfies Record<Exclude<Status, 'pending' | 'done'>, string>

interface Listing {
  readonly listsAll: boolean
}

export function countOf({ changes }: Plan, status: Status): number {
  return changes.reduce((sum, change) => sum + Number(change.status === status), 0)
}

export function* planLines(plan: Plan, listing: Listing): Generator<string> {
  const { prefix, fromRevision, toRevision, timeline, changes } = plan
  const keys = prefix === '' ? 'all keys' : `the prefix ${escapeControls(JSON.stringify(prefix))}`
  const source = timeline === undefined ? 'kept history' : `timeline ${timeline} of the archive`
  yield `Undo of ${keys} from revision ${fromRevision} to revision ${toRevision} (${source}):`
  for (const action of ACTIONS) {
    const group = changes.filter((change) => isPending(change) && change.action === action)
    yield* groupLines(`to ${action}`, group, listing)
  }
  const doneCount = countOf(plan, 'done')
  if (doneCount > 0) yield `${counted(doneCount, 'key')} already put back`
  yield* exceptionLines(changes, listing)
}

/** `attempted` has the changes that were pending when the plan was shown. */
export function* outcomeLines(attempted: readonly Change[], listing: Listing): Generator<string> {
  const doneCount = attempted.filter(({ status }) => status === 'done').length
  yield `Put back ${doneCount} of ${counted(attempted.length, 'key')}.`
  yield* exceptionLines(attempted, listing)
}

/** Says why a plan has no key to write, so that the user can recognize a wrong point. */
export function whyUnchanged({ changes, toRevision, fromRevision, timeline }: Plan): string {
  if (changes.length > 0) return 'No key is left to change.'
  const cause =
    toRevision === fromRevision && timeline === undefined
      ? `The undo begins and ends at revision ${toRevision}, so it covers no write.`
      : `The keys are the same at revision ${toRevision} and at revision ${fromRevision}.`
  return `${cause}
--to names the last write to keep, not the mistake. "raftbase history KEY" lists the writes of a key.`
}

/** The lines form one JSON object, which has `fields` and every key. */
export function* jsonLines(plan: Plan, fields: object): Generator<string> {
  const { changes, ...points } = plan
  const counts = Object.fromEntries(STATUSES.map((status) => [status, countOf(plan, status)]))
  const head = JSON.stringify({ ...fields, ...points, counts }, null, 2)
  yield `${head.slice(0, -'\n}'.length)},\n  "keys": [`
  for (const [i, { key, action, status }] of changes.entries()) {
    const entry = JSON.stringify({ ...keyFields(key), action, status })
    yield `    ${entry}${i + 1 < changes.length ? ',' : ''}`
  }
  yield '  ]\n}'
}

function* exceptionLines(changes: readonly Change[], listing: Listing): Generator<string> {
  for (const [status, reason] of Object.entries(REASONS)) {
    const group = changes.filter((change) => change.status === status)
    if (group.length > 0) yield* groupLines(reason, group, listing)
  }
}

function* groupLines(
  title: string,
  group: readonly Change[],
  { listsAll }: Listing,
): Generator<string> {
  yield `${counted(group.length, 'key')} ${title}`
  const listed = listsAll ? group : group.slice(0, LISTED_KEYS_MAX)
  for (const { key } of listed) {
    const text = escapeControls(displayKey(keyFields(key)))
    yield `  ${listsAll || text.length <= LISTED_LENGTH_MAX ? text : `${text.slice(0, LISTED_LENGTH_MAX)}…`}`
  }
  if (listed.length < group.length)
    yield `  ... and ${group.length - listed.length} more (--list-all shows them)`
}

function keyFields(key: string): Parameters<typeof displayKey>[0] {
  const bytes = unpack(key)
  return isUtf8(bytes) ? { key: bytes.toString() } : { keyBase64: bytes.toString('base64') }
}
