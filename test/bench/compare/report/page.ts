// docs/benchmarks.md: the results, and the method by which they came about.

import { OTHERS, TARGETS } from '../measures.ts'
import type { Results } from '../results.ts'
import {
  circumstances,
  growthTable,
  loadsTable,
  memoryTable,
  tally,
  targetsTable,
} from './tables.ts'

/** From this heading to its end the page is written by hand. */
export const NOTES_HEADING = '## What stands in the way'

const COMMANDS = `\`\`\`sh
make bench                          # everything; it first says how long that takes
make bench ONLY=P1,P12              # these, in this order; the other results stay
make bench ONLY=growth PAIRS=3 SECONDS=1 MINUTES=10
npx node test/bench/compare/quick.ts put read --etcd     # one load, after make bundle; writes nothing
\`\`\`

It needs Linux, and an \`etcd\` on the PATH or in \`ETCD\`; without one it measures raftbase alone. Members keep their data under
\`TMPDIR\`, which must not be in memory. \`ONLY\` takes the names in the first column of any table here. \`MINUTES\` leaves out what would
not end in time. \`npx node test/bench/compare/main.ts --help\` has the rest.`

const METHOD = `* **Clusters.** Three members of each system and the generator share one machine, over loopback, without TLS. Both systems run with
  their defaults, raftbase with the flags for Node.js that its image has, and from [the bundle](performance.md#start) of the image and the npm
  package, without a compile cache. Keys have 32 bytes, values 256 random ones. A megabyte is 2²⁰ bytes.
* **Turns.** After a warm-up of each side the runs go A B, B A, A B. The other cluster is idle meanwhile, but not
  frozen: it sends heartbeats, and after five idle seconds raftbase collects its garbage once, which can fall into a long run of etcd.
* **Loads.** Unless a measure says otherwise, 4 connections to the leader carry 64 calls each, spread over 10,000 keys. History is
  compacted between measures. Throughput comes from a closed loop. Latency comes from an open loop and counts from the planned
  time of a call; with several calls in flight that includes up to a millisecond by which the generator's timer is late.
* **The generator** speaks gRPC on plain sockets and sends no deadlines. Its CPU time stands beside each load, and includes its waits
  for planned times.
* **Checks.** After each load the revision has grown by exactly the acknowledged writes, and a sample is read back through each
  member. After each measure all members have the same hash. Reads are checked for key, revision and length, watches for every
  revision in order. A wrong answer ends the measure without a figure.
* **Thrown away** is a pair with an election, or with a failed call where none should fail. It is made again and listed above.
* **Costs.** CPU time is the kernel's count, and runs until the members are quiet again. Flushes of the log are the members' own
  count. Bytes and flushes of the disk are those of the whole device, with the journal and whatever else the machine writes. Where
  the file system names no device, the bytes are those that the members made dirty.

| Measure | How |
| --- | --- |
| P2, P18 | The runs of P1. A snapshot falls into only some runs, so the verdict takes the worse of the median and the total of all runs |
| P3, P6 | 250 calls a second |
| P4 | Both systems get half of what etcd did in P1 |
| P8 | One list at a time; keys and values count |
| P9 | If the key has the revision last seen, put it, else read it. Every comparison holds |
| P10, P11 | 200 puts a second go to the leader. Each reaches 200 streams on 4 connections to a follower, whose whole CPU time counts. The delay runs from the planned time of the put |
| P12, P13 | A follower is offered 200 puts a second. P12 ends when a put that was planned after the kill is acknowledged. P13 counts a call until it ends, with an error too. etcd answers what it had passed on to the dead leader only at its own timeout of 7 s; a client with a shorter deadline would give up sooner |
| P14 | From starting the three processes to the first put that any of them acknowledges |
| P15, restarts | A follower is stopped with SIGTERM. The time runs from its start to a linearizable read through it |
| P16, P17 | The mean of the members of a fresh cluster, 8 s after the last write. The last 100,000 keys come in single puts, any before them 16 at a time |
| P19 | 100,000 values of 10,000 bytes, with the quota raised on both sides. 55 % are overwritten, which makes raftbase write a snapshot of its own; a client reads a snapshot from the leader; the history is compacted. The figure is the longest gap between answers to 500 small puts a second meanwhile |
| P20 | Each system is offered three times the peak that it showed just before, for twice as long, with at most 16,384 calls in flight. Every acknowledged put counts, however late. The peak is that of 256 calls in flight, so a share can exceed 100 % |
| idle-watchers, unmatched | The leader has the watchers, 100 on a stream, each for a key that nobody writes |
| history | 300 puts and 300 reads a second on 5,000 keys for 11 minutes, with 5 minutes of history kept and no memory limit. Both systems run at the same time, once |
| watchers | As P10, with at most 40,000 events a second |
| values, connections, load | 1,000 keys for the values; 256 calls in flight on any number of connections; refusals are allowed under load |

**What this does not show.** Loopback has no delay and the members share one disk, so CPU time decides more than it does in a real
cluster. etcd spreads a member's work over all cores and raftbase over few: a machine with more cores favours etcd. Runs of seconds
say nothing about days.`

const NO_NOTES = `${NOTES_HEADING}\n\nNo profile is recorded yet.\n`

/** Keeps the handwritten end of the page as it was `before`. */
export function page(results: Results, before: string): string {
  const notesAt = before.indexOf(`\n${NOTES_HEADING}`)
  return `# Benchmarks

<!-- make bench writes this page, except for its last section. -->

raftbase and etcd on one machine, in turns, under the same load. Each target bounds raftbase's figure divided by etcd's in the same
pair of runs: *ship* is the least that is acceptable, *goal* what is aimed at. "Measured" is the median of the pairs, with their
range. [results.json](benchmarks/results.json) has every run, [performance.md](performance.md) the figures of raftbase's parts and
of the operator.

![How many times better than etcd raftbase is in each measure; the table below has the figures](benchmarks/targets.svg)

${tally(results)}

## Targets

${targetsTable(TARGETS, results)}

A target with a unit bounds raftbase's own figure.

${targetsTable(OTHERS, results)}

## Growth

![Both systems as keys, values, watchers, connections, members and load grow; the table below has the figures](benchmarks/growth.svg)

${growthTable(results)}

## What the loads cost

Medians of the runs. Flushes of the log are those of all members together.

${loadsTable(results)}

## Memory

etcd maps its database file, and those pages count as resident although the kernel can take them back. raftbase gives free memory
back within the rest of 8 s; etcd's runtime may take minutes. So the figures stand here also without files, and before the rest.

${memoryTable(results)}

## When and where

${circumstances(results)}

## Running it

${COMMANDS}

## Method

${METHOD}

${notesAt < 0 ? NO_NOTES : before.slice(notesAt + 1)}`
}
