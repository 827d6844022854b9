// Derives request rates and latencies from the cumulative counts that members report.

import type { ConsoleState, Figures, RequestCounts } from '../state.ts'

export type Kind = 'reads' | 'writes'

/** How far back the charts go. */
export const WINDOW_MS = 120_000
/** The displayed latency covers this period, because one second has too few requests. */
const LATENCY_WINDOW_MS = 10_000
const SAMPLES_MAX = 600

/** The requests between two polls. */
export interface Requests {
  readonly perSecond: number
  readonly counts: RequestCounts
}

export interface Sample extends Readonly<Record<Kind, Requests>> {
  readonly atMs: number
}

export class Rates {
  /** The samples of the whole cluster, oldest first. */
  samples: readonly Sample[] = []
  /** The requests of each member in the newest sample, by its ID. */
  ofMembers: ReadonlyMap<string, Readonly<Record<Kind, Requests>>> = new Map()
  #before: ReadonlyMap<string, Figures> = new Map()

  add({ members, nowMs }: Pick<ConsoleState, 'members' | 'nowMs'>): void {
    const reported = new Map(
      members.flatMap(({ id, figures }) => (figures ? [[id, figures] as const] : [])),
    )
    const ofMembers = new Map<string, Record<Kind, Requests>>()
    for (const [id, now] of reported) {
      const before = this.#before.get(id)
      if (before === undefined || hasRestarted(before, now)) continue
      const seconds = (now.uptimeMs - before.uptimeMs) / 1000
      const between = (kind: Kind): Requests => {
        const counts = now[kind].map((count, i) => count - before[kind][i]!)
        // The member's figures are late, so its previous rate is kept.
        if (seconds === 0)
          return { counts, perSecond: this.ofMembers.get(id)?.[kind].perSecond ?? 0 }
        return { counts, perSecond: counts.at(-1)! / seconds }
      }
      ofMembers.set(id, { reads: between('reads'), writes: between('writes') })
    }
    this.#before = reported
    this.ofMembers = ofMembers
    const kept = this.samples.filter(({ atMs }) => atMs >= nowMs - WINDOW_MS && atMs <= nowMs)
    const all = (kind: Kind): Requests => sum([...ofMembers.values()].map((one) => one[kind]))
    const added =
      ofMembers.size === 0 ? [] : [{ atMs: nowMs, reads: all('reads'), writes: all('writes') }]
    this.samples = [...kept, ...added].slice(-SAMPLES_MAX)
  }

  recentCounts(kind: Kind, nowMs: number): RequestCounts {
    const recent = this.samples.filter(({ atMs }) => atMs > nowMs - LATENCY_WINDOW_MS)
    return sum(recent.map((sample) => sample[kind])).counts
  }
}

/**
 * Returns the milliseconds within which this share of the requests ended, estimated as Prometheus
 * does. Returns undefined if there were no requests.
 */
export function quantile(
  share: number,
  counts: RequestCounts,
  boundsMs: readonly number[],
): number | undefined {
  const rank = share * (counts.at(-1) ?? 0)
  if (rank === 0) return undefined
  const bucket = counts.findIndex((count) => count >= rank)
  const [lowMs = 0, highMs = lowMs] = [boundsMs[bucket - 1], boundsMs[bucket]]
  const below = counts[bucket - 1] ?? 0
  return lowMs + ((highMs - lowMs) * (rank - below)) / (counts[bucket]! - below)
}

function hasRestarted(before: Figures, now: Figures): boolean {
  const hasFallen = (kind: Kind): boolean => now[kind].some((count, i) => count < before[kind][i]!)
  return now.uptimeMs < before.uptimeMs || hasFallen('reads') || hasFallen('writes')
}

function sum(parts: readonly Requests[]): Requests {
  return {
    perSecond: parts.reduce((total, { perSecond }) => total + perSecond, 0),
    counts: (parts[0]?.counts ?? []).map((_, i) =>
      parts.reduce((total, { counts }) => total + counts[i]!, 0),
    ),
  }
}
