// Measures how long this machine kept a run's processes waiting for a CPU, so that a time limit
// judges the members and not the machine's other load. A measurement may exceed its limit by the
// stall in the same period, and both are printed. The data comes from the kernel
// (/proc/PID/schedstat) or, where that is missing, from how late this process's timers fire.

import { closeSync, openSync, readSync } from 'node:fs'

const SAMPLE_MS = 10

interface Sample {
  readonly atMs: number
  /** The cumulative wait of each process. */
  readonly waitedMs: ReadonlyMap<number, number>
  readonly lateMs: number
}

export class StallProbe {
  readonly #pids: () => readonly number[]
  readonly #samples: Sample[] = []
  /** Open descriptors by process, because opening a file costs more than reading it. */
  readonly #accounts = new Map<number, number>()
  readonly #bytes = Buffer.alloc(128)
  readonly #timer: NodeJS.Timeout
  #dueMs = performance.now() + SAMPLE_MS

  /** @param pids returns the other processes, and is called for each sample */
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
   * Returns the longest time in milliseconds that any one process waited for a CPU between two
   * moments (performance.now()). This is less than the sum over all processes, which may have
   * waited at the same time.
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

  /**
   * Returns how long a process's main thread has been runnable without running, or undefined if the
   * system does not report it.
   */
  #waitedMsOf(pid: number): number | undefined {
    try {
      if (!this.#accounts.has(pid)) this.#accounts.set(pid, openSync(`/proc/${pid}/schedstat`, 'r'))
      const length = readSync(this.#accounts.get(pid)!, this.#bytes, 0, this.#bytes.length, 0)
      return Number(this.#bytes.toString('latin1', 0, length).split(' ')[1]) / 1e6
    } catch {
      return undefined // The system has no such file, or the process has exited.
    }
  }
}
