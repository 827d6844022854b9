// Everything that is measured, with its targets. A target is a bound on raftbase's figure divided by the other system's in the
// same pair of runs, or, where it says so, on raftbase's own figure.

export interface Measure {
  /** In the results and in ONLY. The part before a dash chooses all that begin with it. */
  readonly key: string
  readonly title: string
  readonly unit: string
  readonly better: 'higher' | 'lower'
  readonly ship?: number
  readonly goal?: number
  readonly moonshot?: number
  /** The targets bound raftbase's own figure. */
  readonly isOwn?: boolean
  /** A cost that comes now and then, with a snapshot for example. The median may miss it, so the total of all runs counts too. */
  readonly isPooled?: boolean
}

type Bounds = readonly [ship?: number | undefined, goal?: number, moonshot?: number]

function measure(better: Measure['better']) {
  return (key: string, title: string, unit: string, bounds: Bounds = []): Measure => {
    const [ship, goal, moonshot] = bounds
    return {
      key,
      title,
      unit,
      better,
      ...(ship !== undefined && { ship }),
      ...(goal !== undefined && { goal }),
      ...(moonshot !== undefined && { moonshot }),
    }
  }
}

const higher = measure('higher')
const lower = measure('lower')

export const TARGETS: readonly Measure[] = [
  higher('P1', 'puts', '/s', [1, 2.5, 4]),
  { ...lower('P2', 'CPU a put, all members', 'µs', [1, 0.33, 0.17]), isPooled: true },
  lower('P3', 'put p50, one in flight', 'ms', [1, 0.7, 0.45]),
  lower('P4', 'put p99 at half of etcd’s peak', 'ms', [1, 0.6, 0.35]),
  higher('P5', 'linearizable reads', '/s', [1, 3, 5]),
  lower('P6', 'linearizable read p50, one in flight', 'ms', [1, 0.6, 0.4]),
  higher('P7', 'serializable reads', '/s', [1, 3, 5]),
  higher('P8', 'list of 10,000 values of 1 KB', 'MB/s', [0.8, 1.5, 3]),
  higher('P9', 'transactions as Kubernetes sends them', '/s', [1, 2.5, 4]),
  higher('P10', 'watch events a CPU second, 200 streams', '/s', [2, 5, 12]),
  lower('P11', 'watch delay p99, 200 streams', 'ms', [1, 0.5, 0.25]),
  lower('P12', 'kill -9 of the leader to the next put', 'ms', [0.5, 0.3, 0.1]),
  lower('P13', 'slowest request of that failover', 'ms', [0.3, 0.1, 0.05]),
  lower('P17-1m', 'memory, 1,000,000 keys', 'MB', [1, 0.6, 0.4]),
  { ...lower('P18', 'bytes to disk a put', 'B', [1, 0.6, 0.45]), isPooled: true },
  lower('P19', 'write gap in snapshot and compaction, 1 GB', 'ms', [1, 0.3, 0.1]),
  higher('P20-etcd', 'puts in overload', '/s', [1]),
  {
    ...higher('P20-own', 'share of the own peak kept in overload', '%', [undefined, 85, 95]),
    isOwn: true,
  },
]

export const OTHERS: readonly Measure[] = [
  { ...lower('generator', 'CPU of the generator a call, null server', 'µs', [15]), isOwn: true },
  lower('P14', 'first start to the first put', 'ms'),
  lower('P15', 'restart with 100,000 keys', 'ms'),
  lower('P16', 'memory, empty', 'MB'),
  lower('P17-100k', 'memory, 100,000 keys', 'MB'),
  { ...lower('idle-watchers', 'memory with 10,000 idle watchers', 'MB', [200]), isOwn: true },
  lower('history', 'most memory under a steady load with history', 'MB'),
]

/** One figure as something grows. */
export interface Series {
  readonly name: string
  readonly title: string
  /** What the points count. */
  readonly axis: string
  readonly unit: string
  readonly better: Measure['better']
  readonly points: readonly number[]
  /** A bound on raftbase's figure at the last point divided by that at the first. */
  readonly lastToFirst?: number
}

const PUTS = { title: 'Puts a second', unit: '/s', better: 'higher' } as const
const KEY_COUNTS = [1000, 10_000, 100_000, 1_000_000]

export const SERIES = {
  keys: { ...PUTS, name: 'keys', axis: 'keys', points: KEY_COUNTS, lastToFirst: 0.8 },
  restarts: {
    name: 'restarts',
    title: 'Restart of a follower, ms',
    axis: 'keys',
    unit: 'ms',
    better: 'lower',
    points: KEY_COUNTS,
  },
  values: { ...PUTS, name: 'values', axis: 'bytes a value', points: [16, 256, 4096, 65_536] },
  unmatched: {
    name: 'unmatched',
    title: 'CPU a put, µs',
    axis: 'idle watchers',
    unit: 'µs',
    better: 'lower',
    points: [0, 1000, 10_000],
  },
  watchers: {
    name: 'watchers',
    title: 'Events a CPU second',
    axis: 'busy watchers',
    unit: '/s',
    better: 'higher',
    points: [10, 100, 1000],
  },
  connections: { ...PUTS, name: 'connections', axis: 'connections', points: [1, 4, 32, 256] },
  members: { ...PUTS, name: 'members', axis: 'members', points: [1, 3, 5] },
  load: { ...PUTS, name: 'load', axis: 'calls in flight', points: [26, 256, 2560] },
} as const satisfies Record<string, Series>

export const ALL_SERIES: readonly Series[] = Object.values(SERIES)

export function pointKey(series: Series, point: number): string {
  return `${series.name}-${point}`
}

export function pointsOf(series: Series): readonly Measure[] {
  return series.points.map((point) => {
    const title = `${series.title}, ${point.toLocaleString('en-US')} ${series.axis}`
    return measure(series.better)(pointKey(series, point), title, series.unit)
  })
}

const GROWTH = ALL_SERIES.flatMap(pointsOf)

export const MEASURES: readonly Measure[] = [...TARGETS, ...OTHERS, ...GROWTH]

/** The keys that a list like `P1,P17,growth` names, in its order. An empty list names all. */
export function selectKeys(only: string): readonly string[] {
  const names = only.split(/[\s,]+/).filter((name) => name !== '')
  if (names.length === 0) return MEASURES.map(({ key }) => key)
  const chosen = names.flatMap((name) => {
    const wanted = name.toLowerCase()
    const named = MEASURES.filter(({ key }) => `${key.toLowerCase()}-`.startsWith(`${wanted}-`))
    if (wanted === 'growth') return GROWTH
    if (wanted === 'targets') return TARGETS
    if (named.length > 0) return named
    const known = [...OTHERS.map(({ key }) => key), ...Object.keys(SERIES)]
      .filter((key) => !key.startsWith('P'))
      .join(', ')
    throw new Error(
      `ONLY names '${name}', which is no measure: use P1 to P20, targets, growth, ${known}`,
    )
  })
  return [...new Set(chosen.map(({ key }) => key))]
}
