// Reads the lines of pod logs with the timestamps that their nodes added, and merges them by those
// timestamps.

import type { KubeApi } from '../kube/api.ts'
import { PODS } from '../../src/api/resource-types.ts'
import { MEMBER_CONTAINER } from '../cluster.ts'
import { linesOf } from '../kube/streams.ts'

export interface LogLine {
  readonly member: string
  /** The time in UTC with nine fractional digits, so that times compare as text. */
  readonly time: string
  readonly text: string
}

export type LogQuery = Readonly<Record<string, string | number | boolean | undefined>>

const STAMPED = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d) (.*)$/s

/** Rejects if the log cannot be opened, and otherwise resolves with its lines. */
export async function openLog(
  api: KubeApi,
  member: string,
  query: LogQuery,
): Promise<AsyncGenerator<LogLine, void>> {
  const response = await api.stream(`${api.pathOf(PODS, member)}/log`, {
    query: { container: MEMBER_CONTAINER, timestamps: true, ...query },
  })
  return stamped(member, linesOf(response))
}

/**
 * A line without a timestamp, such as one that the kubelet adds itself, gets that of the line
 * before it.
 */
export async function* stamped(
  member: string,
  lines: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<LogLine, void> {
  let time = ''
  for await (const bytes of lines) {
    const line = bytes.toString()
    const [, second, fraction = '', zone, text = line] = STAMPED.exec(line) ?? []
    if (second !== undefined) {
      // Nodes write the time in their own zone, and omit trailing zeros.
      time = `${new Date(second + zone).toISOString().slice(0, 19)}.${fraction.padEnd(9, '0')}Z`
    }
    yield { member, time, text }
  }
}

/** Holds one line of each log at a time. */
export async function* merged(
  logs: readonly AsyncGenerator<LogLine, void>[],
): AsyncGenerator<LogLine, void> {
  const nextOf = async (log: AsyncGenerator<LogLine, void>) => (await log.next()).value ?? undefined
  const heads = await Promise.all(logs.map(nextOf))
  for (;;) {
    const [oldest] = heads.filter((line) => line !== undefined).toSorted(byTime)
    if (oldest === undefined) return
    yield oldest
    const at = heads.indexOf(oldest)
    heads[at] = await nextOf(logs[at]!)
  }
}

export function byTime(left: LogLine, right: LogLine): number {
  return left.time < right.time ? -1 : Number(left.time > right.time)
}
