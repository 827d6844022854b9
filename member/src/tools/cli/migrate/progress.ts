// Prints the progress of `raftbase migrate` as plain lines, which suit both a terminal and a log.

import { unreachable } from '../../../../../lib/assert.ts'
import type { Clock } from '../../../../../lib/clock.ts'
import { escapeControls } from '../../../../../lib/config/config.ts'
import { type Progress, quoteKey } from '../../migrate/migration.ts'

/** The least time between two lines of each type. Other types are always printed. */
const PAUSES_MS: Partial<Record<Progress['type'], number>> = {
  copying: 1000,
  comparing: 1000,
  raising: 1000,
  waiting: 1000,
  catchingUp: 5000,
  inStep: 5000,
}

export function progressPrinter(
  clock: Clock,
  print: (line: string) => void,
): (progress: Progress) => void {
  const printedAtMs = new Map<Progress['type'], number>()
  let lastLine = ''
  return (progress) => {
    const nowMs = clock.monotonicMs()
    const isComplete = 'total' in progress && progress.keys === progress.total
    const sinceMs = nowMs - (printedAtMs.get(progress.type) ?? -Infinity)
    if (!isComplete && sinceMs < (PAUSES_MS[progress.type] ?? 0)) return
    const line = escapeControls(describe(progress))
    if (line === lastLine) return
    lastLine = line
    printedAtMs.set(progress.type, nowMs)
    print(`${line}\n`)
  }
}

function describe(progress: Progress): string {
  switch (progress.type) {
    case 'began':
      return `copying the cluster ${progress.source} into ${progress.target}`
    case 'resumed':
      return `resuming the copy at revision ${progress.revision} of the source`
    case 'compacted':
      return 'the source has compacted changes that were not copied yet: going through all keys again'
    case 'copying':
      return `copied ${share(progress)}`
    case 'comparing':
      return `compared ${share(progress)}`
    case 'raising':
      return `raising the revision of the target: ${progress.writesLeft} writes left`
    case 'catchingUp':
      return `catching up: at revision ${progress.revision}, ${progress.behind} behind`
    case 'inStep':
      return `in sync at revision ${progress.revision}: ready for --switch`
    case 'waiting':
      return progress.key === undefined
        ? 'in sync: checking that nobody writes to the source'
        : `waiting for the writers to stop: the key ${quoteKey(progress.key)} has just been written`
    case 'leasing':
      return `adding ${counted(progress.leases, 'lease')} with ${counted(progress.keys, 'key')}`
    case 'converting':
      return `the target cannot store deadlines: attaching ${counted(progress.keys, 'key')} with a TTL to ${counted(progress.leases, 'new lease')}, rounding the remaining time up`
    case 'copyingUsers':
      return 'copying the users and roles'
    case 'fenced':
      return 'the source is fenced: it refuses writes'
    case 'unfenced':
      return 'the fence is lifted: the source accepts writes again'
    case 'admitting':
      return 'the target has taken over: giving the users their roles'
    case 'warning':
      return `warning: ${progress.text}`
    case 'unfinished':
      return `warning: ${progress.reason}: run the command again`
    case 'away':
      return `waiting for the ${progress.side}: ${progress.reason}`
    case 'back':
      return `the ${progress.side} answers again`
    default:
      return unreachable(progress)
  }
}

function share({ keys, total }: { readonly keys: number; readonly total: number }): string {
  return `${keys} of ${counted(total, 'key')} (${total === 0 ? 100 : Math.floor((100 * keys) / total)}%)`
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
