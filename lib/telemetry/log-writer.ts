// Where log lines go: standard error, without ever waiting for it and without ending for it. A disk can be full behind it, a
// pipe closed, or its reader asleep. Then lines wait here, up to a bound, and are tried again; what found no room is counted,
// and the log says so once it can be written again.

import { constants, openSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'
import { systemClock, systemTimers, type Timers } from '../clock.ts'
import { terminalText } from '../process/terminal.ts'

const STDERR_FD = 2
/** Of lines that wait; a pipe holds as much again. */
const WAITING_BYTES_MAX = 256 * 1024
const RETRY_MS = 100
/** How long a reader that is only slow may take for the last lines of a process. */
const FLUSH_MS = 250
const FLUSH_LOOK_MS = 10

/** Takes some of the bytes and returns how many. Throws when it takes none, as EAGAIN when it may take them soon. */
type WriteSome = (bytes: Uint8Array) => number

export class LogWriter {
  readonly #writeSome: WriteSome
  readonly #timers: Timers
  readonly #isTerminal: boolean
  /** Whole lines, but for the first, of which a part may be written. Never empty while a gap is still to be reported. */
  readonly #waiting: Uint8Array[] = []
  #waitingBytes = 0
  #droppedCount = 0
  #isRetrying = false
  /** Whether the last attempt found a reader that may go on. */
  #isSlow = false

  constructor(writeSome: WriteSome, timers: Timers, { isTerminal = false } = {}) {
    this.#isTerminal = isTerminal
    this.#writeSome = writeSome
    this.#timers = timers
  }

  /** One line with its end. Written before this returns whenever it can be. */
  write(line: string): void {
    const bytes = Buffer.from(this.#isTerminal ? terminalText(line) : line)
    const isFull = this.#waiting.length > 0 && this.#waitingBytes + bytes.length > WAITING_BYTES_MAX
    // Behind a gap nothing is taken until the gap has been reported: lines keep their order.
    if (isFull || this.#droppedCount > 0) {
      this.#droppedCount++
      return
    }
    this.#enqueue(bytes)
    if (!this.#isRetrying) this.#drain()
  }

  /** Gives a slow reader a moment for what waits. For the end of a process: nothing else runs meanwhile. */
  flushSync(): void {
    this.#writeWaiting()
    const cell = new Int32Array(new SharedArrayBuffer(4))
    for (let waitedMs = 0; this.#isSlow && waitedMs < FLUSH_MS; waitedMs += FLUSH_LOOK_MS) {
      Atomics.wait(cell, 0, 0, FLUSH_LOOK_MS)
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
      // There is nowhere to say it: the lines wait, and the count of those that could not is logged later.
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

/** In the form of every other line. */
function gapLine(droppedCount: number): string {
  const ts = new Date(systemClock.wallMs()).toISOString()
  const msg = 'log lines were dropped: standard error took none for a while'
  return `${JSON.stringify({ level: 'warn', ts, droppedCount, msg })}\n`
}

/** The standard error of this process. */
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

/** A descriptor that refuses with EAGAIN what its reader has no room for, instead of waiting for the reader. */
function unblockedStandardError(): number {
  if (isatty(STDERR_FD)) return unblockedTerminal()
  // Node.js sees to that for a pipe or a socket as soon as somebody asks for the stream. A file never waits for a reader.
  void process.stderr
  return STDERR_FD
}

/** Opened once more: a terminal that is held with Ctrl-S would hold the process, and its shell shares the first descriptor. */
function unblockedTerminal(): number {
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants
  try {
    return openSync(`/proc/self/fd/${STDERR_FD}`, O_WRONLY | O_NONBLOCK | O_NOCTTY)
  } catch {
    // Not Linux, or a terminal of another user: then it is written to as it is.
    return STDERR_FD
  }
}
