// Writes log lines to standard error without blocking or failing, even if its disk is full, its
// pipe is closed or its reader is stalled. Unwritten lines wait in a bounded buffer and are
// retried. Further lines are dropped, and their count is logged once writing works again.

import { constants, openSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'
import { systemClock, systemTimers, type Timers } from '../clock.ts'
import { terminalText } from '../process/terminal.ts'

const STDERR_FD = 2
/** The limit for buffered lines. A pipe holds as much again. */
const WAITING_BYTES_MAX = 256 * 1024
const RETRY_MS = 100
/** The time that a slow reader gets for the last lines at exit. */
const FLUSH_MS = 250
const FLUSH_POLL_MS = 10

/**
 * Writes some of the bytes and returns their count. Throws if it writes none, with EAGAIN if a
 * retry may succeed soon.
 */
type WriteSome = (bytes: Uint8Array) => number

export class LogWriter {
  readonly #writeSome: WriteSome
  readonly #timers: Timers
  readonly #isTerminal: boolean
  /**
   * The buffered lines, of which the first may be partly written. It is never empty while dropped
   * lines remain to be reported.
   */
  readonly #waiting: Uint8Array[] = []
  #waitingBytes = 0
  #droppedCount = 0
  #isRetrying = false
  /** True if the last write failed with EAGAIN. */
  #isSlow = false

  constructor(writeSome: WriteSome, timers: Timers, { isTerminal = false } = {}) {
    this.#isTerminal = isTerminal
    this.#writeSome = writeSome
    this.#timers = timers
  }

  /** Takes one line with its line end, and writes it synchronously if possible. */
  write(line: string): void {
    const bytes = Buffer.from(this.#isTerminal ? terminalText(line) : line)
    const isFull = this.#waiting.length > 0 && this.#waitingBytes + bytes.length > WAITING_BYTES_MAX
    // After a drop, keep dropping until the gap is reported, so that lines stay in order.
    if (isFull || this.#droppedCount > 0) {
      this.#droppedCount++
      return
    }
    this.#enqueue(bytes)
    if (!this.#isRetrying) this.#drain()
  }

  /** Blocks briefly while a slow reader takes the buffered lines. Use it only at exit. */
  flushSync(): void {
    this.#writeWaiting()
    const cell = new Int32Array(new SharedArrayBuffer(4))
    for (let waitedMs = 0; this.#isSlow && waitedMs < FLUSH_MS; waitedMs += FLUSH_POLL_MS) {
      Atomics.wait(cell, 0, 0, FLUSH_POLL_MS)
      this.#writeWaiting()
    }
  }

  #drain(): void {
    this.#isRetrying = false
    this.#writeWaiting()
    if (this.#waiting.length === 0) return
    this.#isRetrying = true
    this.#timers.after(RETRY_MS, () => this.#drain())
  }

  #writeWaiting(): void {
    this.#isSlow = false
    try {
      while (this.#waiting.length > 0) this.#writeFirst()
    } catch (error) {
      // The error cannot be logged. The lines stay buffered, and dropped ones are counted.
      this.#isSlow = (error as NodeJS.ErrnoException).code === 'EAGAIN'
    }
  }

  #writeFirst(): void {
    const first = this.#waiting[0]!
    const written = this.#writeSome(first)
    if (written === 0) throw new Error('standard error took nothing')
    this.#waitingBytes -= written
    if (written < first.length) {
      this.#waiting[0] = first.subarray(written)
      return
    }
    this.#waiting.shift()
    if (this.#waiting.length > 0 || this.#droppedCount === 0) return
    const droppedCount = this.#droppedCount
    this.#droppedCount = 0
    this.#enqueue(Buffer.from(gapLine(droppedCount)))
  }

  #enqueue(bytes: Uint8Array): void {
    this.#waiting.push(bytes)
    this.#waitingBytes += bytes.length
  }
}

/** Returns a log line, in the usual format, that reports the dropped lines. */
function gapLine(droppedCount: number): string {
  const ts = new Date(systemClock.wallMs()).toISOString()
  const msg = 'log lines were dropped: standard error took none for a while'
  return `${JSON.stringify({ level: 'warn', ts, droppedCount, msg })}\n`
}

/** Returns a writer for this process's standard error. */
export function standardErrorWriter(): LogWriter {
  const fd = unblockedStandardError()
  let flushesAtExit = false
  const writeSome: WriteSome = (bytes) => {
    try {
      return writeSync(fd, bytes)
    } catch (error) {
      if (!flushesAtExit) process.once('exit', () => writer.flushSync())
      flushesAtExit = true
      throw error
    }
  }
  const writer = new LogWriter(writeSome, systemTimers, { isTerminal: isatty(fd) })
  return writer
}

/** Returns a descriptor that fails with EAGAIN instead of blocking on a slow reader. */
function unblockedStandardError(): number {
  if (isatty(STDERR_FD)) return unblockedTerminal()
  // Node.js makes a pipe or socket non-blocking when the stream is first accessed. A file never
  // waits for a reader.
  // oxlint-disable-next-line typescript/no-meaningless-void-operator -- The getter has an effect.
  void process.stderr
  return STDERR_FD
}

/**
 * Reopens the terminal as non-blocking, so that Ctrl-S cannot stall the process. The original
 * descriptor is shared with the shell.
 */
function unblockedTerminal(): number {
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants
  try {
    return openSync(`/proc/self/fd/${STDERR_FD}`, O_WRONLY | O_NONBLOCK | O_NOCTTY)
  } catch {
    // This is not Linux, or the terminal is another user's. Fall back to the original descriptor.
    return STDERR_FD
  }
}
