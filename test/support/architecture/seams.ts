// Lists the files that may access time, randomness, the disk, the network and the process.

/** An external resource, the ways in which code can access it, and the only files that may. */
export interface Seam {
  readonly name: string
  /** Identifiers, as a regular expression over code without comments and strings. */
  readonly code: RegExp
  /** The `node:` modules that give access to the resource. */
  readonly modules: readonly string[]
  /** The path prefixes in which access is forbidden. */
  readonly within: readonly string[]
  /** Files and folders inside `within` that are the seam itself. */
  readonly homes: readonly string[]
}

/**
 * The simulator controls time, randomness, disk and network. Using the real ones would make runs
 * nondeterministic.
 */
const SIMULATOR = ['member/src/simulator/', 'test/system/sim/']
const SIMULATOR_HOMES = [
  'test/system/sim/main.ts',
  'test/system/sim/mutate.ts',
  'test/system/sim/mutant-runner.ts',
  'member/src/simulator/environment/drain.ts',
  'test/system/sim/seeds.ts',
  'test/system/sim/checkers/linearizability.test.ts',
] as const
const SOURCES = ['lib/', 'member/src/', 'operator/src/', ...SIMULATOR] as const
const SIMULATED = [
  'member/src/store/raft/',
  'member/src/store/mvcc/',
  'member/src/store/lease/',
  'member/src/store/auth/',
  'member/src/store/apply/',
  'member/src/wire/',
  'member/src/store/wal/',
  'member/src/store/node/',
  'member/src/store/transport/',
  'lib/serial-table.ts',
] as const

export const SEAMS: readonly Seam[] = [
  {
    name: 'time',
    code: /\bDate\s*\.\s*now\b|(?<![\w$.#])Date\s*\(\s*\)|\bnew\s+Date\b(?!\s*\(\s*[^)\s])|(?<![\w$.#])(?:performance|setTimeout|setInterval|setImmediate|clearTimeout|clearInterval|clearImmediate)\b(?!\s*[:?])|\bprocess\s*\.\s*(?:hrtime|nextTick)\b|\bAbortSignal\s*\.\s*timeout\b/,
    modules: ['node:timers', 'node:timers/promises', 'node:perf_hooks'],
    within: SOURCES,
    // The process metrics only measure this process. The console page is a client, which no
    // simulation runs. A test cluster and a client's calls need timers that a test runner's
    // fakes do not replace.
    homes: [
      'lib/clock.ts',
      'lib/telemetry/process-metrics.ts',
      'member/src/client/end-of-turn.ts',
      'member/src/client/running-time.ts',
      'member/src/server/console/page/',
      'member/src/sdk/adapters/bullmq/store/host.ts',
      'member/src/sdk/testing/real-time.ts',
      ...SIMULATOR_HOMES,
    ],
  },
  {
    name: 'randomness',
    code: /\bMath\s*\.\s*random\b|\b(?:randomBytes|randomUUID|randomInt|getRandomValues|randomFill(?:Sync)?)\b/,
    modules: [],
    within: SOURCES,
    homes: ['lib/prng.ts'],
  },
  {
    name: 'a formula for backoff',
    code: /\bMath\.min\(.*(?:\b2 \* [\w.#]*(?:retry|wait|rest|pause|delay|backoff)Ms\b|(?:_MS|Ms) \* 2\b)/,
    modules: [],
    within: SOURCES,
    homes: ['lib/backoff.ts'],
  },
  {
    name: 'the disk',
    code: /(?!)/,
    modules: ['node:fs', 'node:fs/promises'],
    within: [...SIMULATED, ...SIMULATOR],
    homes: ['member/src/store/wal/disk.ts', ...SIMULATOR_HOMES],
  },
  {
    name: 'the network',
    code: /(?<![\w$.#])(?:fetch|WebSocket|EventSource)\s*\(/,
    modules: [
      'node:net',
      'node:tls',
      'node:http',
      'node:https',
      'node:http2',
      'node:dgram',
      'node:dns',
      'node:dns/promises',
    ],
    within: [...SIMULATED, ...SIMULATOR],
    homes: ['member/src/store/transport/socket.ts', 'member/src/store/transport/tls.ts'],
  },
  {
    name: 'the process',
    code: /(?<![\w$.#])process\b(?!\s*[:(?])|\bglobalThis\b/,
    modules: ['node:process', 'node:child_process', 'node:cluster', 'node:os'],
    within: SIMULATED,
    homes: ['member/src/store/wal/disk.ts'],
  },
  {
    name: 'the console',
    code: /(?<![\w$.#])console\s*\./,
    modules: ['node:console'],
    within: SOURCES,
    homes: SIMULATOR_HOMES,
  },
]

/** The Raft core is synchronous. */
export const SYNCHRONOUS = ['member/src/store/raft/'] as const
