// Generates docs/reference/benchmarks.md from the results.

import { ETCD_MEASURES } from '../measures/catalog.ts'
import type { Row, Sample } from '../results.ts'
import { applicationSection, type Measured } from './application.ts'
import { conditions, measuredOn } from './conditions.ts'
import { costSection } from './cost.ts'
import { formatMedians, formatRatio, markdownTable } from './format.ts'
import { type TailResult, tailSection } from './tail.ts'

const DESIGN_LIMITS = `Three differences follow from the design:

* **Memory.** raftbase keeps every value and all uncompacted history [in memory](../operate/memory.md). etcd maps a file, whose
  pages the kernel can reclaim. Resident memory includes such pages and anonymous memory does not.
* **Restarts.** A raftbase member reads, verifies and copies every value, and replays the log since its last
  snapshot, before it serves. etcd only rebuilds its key index.
* **Cores.** A raftbase member serves requests on one thread, while etcd uses every core. Here all members and the load
  generator share one machine, so CPU time per request decides most results. More cores favor etcd, and network latency
  or slow disks narrow the differences.`

const METHOD = `* **Clusters.** Each system runs three members on loopback, with fsync to one shared disk and a quota of 16 GiB. etcd
  serves HTTP on a separate port, as it recommends for production. All other settings are the defaults. Mutual TLS covers
  clients and peers, and is used in the rows that say so, in the Kubernetes mix and with kube-apiserver.
* **Runs.** After a warm-up, the systems alternate in the order A B, B A. Throughput comes from a closed loop with 256
  requests in flight on 4 connections to the leader (64 requests at 64 KiB, 16 at 1 MiB). A transaction is a
  compare-and-swap. Latency comes from an open loop and counts from the planned send time. One put at a time means 250
  puts of 256 B per second, after a minute at that rate.
* **Compaction.** Timed write loads are compacted every 10 seconds, or twice if they last under 20 seconds. Kubernetes
  compacts only every 5 minutes, and each compaction makes both systems hash their whole store. The next one waits
  for the previous response, so etcd compacts a large store less often.
* **Snapshots.** raftbase's write loads are extended, up to fourfold, until they span two snapshots. etcd's are not,
  because its periodic snapshots hold no keys. The Go client's loads last half as long again on both systems instead.
  One put at a time writes too little to cause a snapshot in raftbase.
* **Checks.** The revision must grow by exactly the acknowledged writes, a sample is read back, and all members must end
  with the same hash. A run with an unplanned election or a failed request is repeated, at most three times per measure.
  A request that is rejected as overload is retried after 10 ms, and the wait counts toward its latency.
* **The Kubernetes mix** is synthetic and goes through all members: 45% updates of 500 B Leases, 30% updates of 2 to
  20 KiB objects, 24.8% reads, and 0.2% list pages of 500 objects. Each write must reach two of 500 watchers.
* **kube-apiserver** runs without its watch cache for pods, so that lists and watches reach the store.
* **With 4 GiB of state** the systems run one after the other, so that they do not compete for memory. Each takes one
  load as long as all its runs together, and then up to three restarts.
  Memory is the mean per member right after the writes. A restart ends with the member's first linearizable read.
* **Failover** is measured after a process crash, which closes the leader's connections. If the leader's machine goes
  silent instead, both systems wait for the election timeout.`

const LIMITS = `## What limits throughput

A member handles requests on one thread. Other threads do disk I/O, password hashing, garbage collection and
compilation, so one core's speed bounds its throughput. All requests that arrive in one turn of the event loop share one fsync
and one message per follower.

| Load | Main cost | What helps |
| --- | --- | --- |
| Many small requests | Decoding, applying and the key index. No single function dominates. | Send many concurrent requests over few connections. Each connection costs a read and a write per turn. |
| One request at a time | The fsync, and waking each member's event loop several times. V8 also needs thousands of requests to optimize the code. | Use a disk with low fsync latency. The fsync stays off the event loop, so that a slow disk cannot stop heartbeats. |
| Large values | Checksums, page faults for new memory, and disk bandwidth. | Run with the [Node.js flags](../operate/memory.md#nodejs-flags), and compact regularly. |

Under overload, a member applies backpressure. In \`make nightly-faults TESTS=overload\`, three members that can serve 270
requests per second receive ten times as many for a minute. They keep their full rate and reject the rest, half of them
within 0.25 s and 99% within 0.77 s. This is the slower of two rounds, measured on raftbase 0.7.0.`

const COMMANDS = `\`\`\`sh
make bench                                    # every measure, in about four hours
make bench ONLY=puts-4k,mix                   # replaces these results and keeps the others
make bench ONLY=app                           # the library beside Redis, in about two hours
make bench ONLY=instances PREVIOUS=DIR        # three instances with discovery, in about 50 minutes
make bench ONLY=cost PREVIOUS=DIR             # what a small store costs, in about two hours, as root
make bench ONLY=app-reads PAIRS=3 SECONDS=5   # one of its loads, in short runs
npx node test/bench/compare/main.ts --help    # lists the measures and the flags for tuning
\`\`\`

The benchmark needs Linux, and \`etcd\`, \`go\` and \`kube-apiserver\` on the PATH. \`ETCD\` can name another etcd binary;
without any, raftbase is measured alone. \`TMPDIR\` must be on a disk. Allow 24 GiB of memory and 60 GiB of disk for the
largest store.

The \`app\` measures need only \`redis-server\` 7.2 or later, on the PATH or in \`REDIS_SERVER\`. conda-forge has a package of that
name. Without it, the library is measured alone. Of these measures, this page has only messages and mirrors.
\`app-jobs\` also runs one PostgreSQL server if \`postgres\` is on the PATH or in \`POSTGRES\`.
\`PREVIOUS\` is optional, and names the previous release, which only the terminal's output compares with.
It is an installed package, or a checkout after \`make bundle\`.

\`make bench-tail\` takes about four hours and needs an idle machine. It measures [the slowest puts](#the-slowest-puts) and the longest holds of
a member's event loop. With another checkout in \`AGAINST\`, it saves nothing. \`FLAGS=--help\` lists its measures and durations.

\`make bench-parts\` measures the codecs, HTTP/2, the key space, a large store and the archive,
and \`npx node test/bench/NAME.ts\` runs one of those benchmarks. The decisions on
[codecs](../internals/decisions/network.md#0006) and [HTTP/2](../internals/decisions/network.md#0050) compare those parts with libraries.`

/** Returns the fewest snapshots that the leader saved during a write load, if there was one. */
function fewestSnapshots(samples: readonly Sample[]): readonly number[] {
  const members = samples.flatMap(({ run }) => (run && run.compactions > 0 ? run.members : []))
  const counts = members.filter(({ isLeader }) => isLeader).map(({ snapshots }) => snapshots)
  return counts.length === 0 ? [] : [Math.min(...counts)]
}

function table(rows: readonly Row[]): string {
  const head = ['Measure', 'raftbase', 'etcd', 'Times better (range)', 'Snapshots']
  const body = rows.map((row, i) => {
    const [ours, theirs = ''] = formatMedians(row)
    const snapshots =
      rows[i - 1]?.result === row.result ? [] : row.result.samples.flatMap(fewestSnapshots)
    return [row.title, ours, theirs, formatRatio(row), snapshots.join(' / ')]
  })
  return markdownTable(head, body)
}

/** In a noisy measure, the median of the ratios and the ratio of the medians may disagree. */
function signsThatEtcdIsAhead({ ratio, unit, medians: [ours = 0, theirs = 0] }: Row): number {
  if (ratio === undefined) return 0
  return Number(ratio.median < 1) + Number(unit === '/s' ? ours < theirs : ours > theirs)
}

function whereEtcdIsAhead(rows: readonly Row[]): string {
  const behind = rows.filter((row) => signsThatEtcdIsAhead(row) > 0)
  if (behind.length === 0) return 'No row of the table has etcd ahead.'
  const items = behind.map((row) => {
    const [ours, theirs] = formatMedians(row)
    const overlap = row.ratio!.max > 1 ? ' raftbase was ahead in some pairs.' : ''
    const level = ' The medians and the pairs disagree, so the two are level.'
    return `* ${row.title}: etcd ${theirs}, raftbase ${ours}.${signsThatEtcdIsAhead(row) === 1 ? level : overlap}`
  })
  return items.join('\n')
}

export function page(
  rows: readonly Row[],
  ofApplication: readonly Measured[],
  tail: readonly TailResult[],
): string {
  const results = [...new Set(rows.map(({ result }) => result))]
  return `# Benchmarks

<!-- make bench generates this page from test/bench/compare/report/page.ts. -->

This page compares raftbase with etcd, and [the library with Redis](#the-library-beside-redis), on the same machine under the
same loads. It also shows [the slowest puts](#the-slowest-puts), and [what a small store costs](#what-a-small-store-costs). Rely on the ratios rather than the absolute figures.

${measuredOn(results)}

![The ratios of the table below as a bar chart](benchmarks/chart.svg)

${table(rows)}

Figures are medians. "Times better" is the median ratio within a pair of runs; above 1, raftbase is ahead. "Snapshots" is
the fewest that the leader saved in one run (raftbase / etcd). The [raw results](benchmarks/results.jsonl) have the dates,
the commits, and each load's percentiles, CPU time, memory, disk writes and fsync counts.

## Where etcd is ahead

${whereEtcdIsAhead(rows)}

${DESIGN_LIMITS}

${LIMITS}

## Method

${METHOD}

The results were measured under these conditions:

${conditions(results, ETCD_MEASURES)}

${tailSection(tail)}

${applicationSection(ofApplication)}

${costSection(ofApplication)}

## Running it

${COMMANDS}
`
}
