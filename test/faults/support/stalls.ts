// How long this machine kept the processes of a run waiting for a processor, so that a time limit is judged against the
// members and not against the neighbours: a figure counts as limit plus the stall measured in the same stretch of time, and
// both are printed. From the kernel's own account (/proc/PID/schedstat); where there is none, from how late timers of this
// process fire.

import { closeSync, openSync, readSync } from 'node:fs'

const SAMPLE_MS = 10

interface Sample {
  readonly atMs: number
  /** Of each process, since the probe began. */
  readonly waitedMs: ReadonlyMap<number, number>
  readonly lateMs: number
}

export class StallProbe {
  readonly #pids: () => readonly number[]
  readonly #samples: Sample[] = []
  /** Descriptors by process: to open a file costs more than to read it. */
  readonly #accounts = new Map<number, number>()
  readonly #bytes = Buffer.alloc(128)
  readonly #timer: NodeJS.Timeout
  #dueMs = performance.now() + SAMPLE_MS

  /** @param pids the processes beside this one, asked again for each sample */
  constructor(pids: () => readonly number[]) {
    this.#pids = pids
    this.#timer = setInterval(() => this.#sample(), SAMPLE_MS)
  }

  stop(): void {
    clearInterval(this.#timer)
    for (const fd of this.#accounts.values()) closeSync(fd)
    this.#accounts.clear()
  }

  /**
   * Milliseconds that the process which waited longest was kept from a processor between two moments (performance.now()):
   * less than what all of them together lost, because they may have waited at the same time.
   */
  between(fromMs: number, toMs: number): number {
    const inside = this.#samples.filter(({ atMs }) => atMs >= fromMs && atMs <= toMs + SAMPLE_MS)
    const before = this.#samples.findLast(({ atMs }) => atMs < fromMs)
    const first = before ?? inside[0]
    const last = inside.at(-1)
    if (first === undefined || last === undefined) return 0
    let longestMs = inside.reduce((sum, sample) => sum + sample.lateMs, 0)
    for (const [pid, waitedMs] of last.waitedMs) {
      longestMs = Math.max(longestMs, waitedMs - (first.waitedMs.get(pid) ?? waitedMs))
    }
    return Math.min(toMs - fromMs, longestMs)
  }

  #sample(): void {
    const atMs = performance.now()
    const waitedMs = new Map<number, number>()
    const pids = [process.pid, ...this.#pids()]
    for (const [pid, fd] of this.#accounts) {
      if (pids.includes(pid)) continue
      closeSync(fd)
      this.#accounts.delete(pid)
    }
    for (const pid of pids) {
      const waited = this.#waitedMsOf(pid)
      if (waited !== undefined) waitedMs.set(pid, waited)
    }
    const lateMs = Math.max(0, atMs - this.#dueMs - 1)
    this.#dueMs = atMs + SAMPLE_MS
    this.#samples.push({ atMs, waitedMs, lateMs })
  }

  /** How long the main thread of a process was ready to run and did not; undefined if the system does not say. */
  #waitedMsOf(pid: number): number | undefined {
    try {
      if (!this.#accounts.has(pid)) this.#accounts.set(pid, openSync(`/proc/${pid}/schedstat`, 'r'))
      const length = readSync(this.#accounts.get(pid)!, this.#bytes, 0, this.#bytes.length, 0)
      return Number(this.#bytes.toString('latin1', 0, length).split(' ')[1]) / 1e6
    } catch {
      return undefined // No such account here, or the process has ended.
    }
  }
}
