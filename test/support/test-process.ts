// The child process below the harnesses. It keeps the output, bounds each wait, and shows the
// output when a wait fails. Ports for the process come from free-ports.ts.

import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { DEADLINE_MS, eventually } from './eventually.ts'

/** At least this much of the latest output is kept. */
const OUTPUT_CHARS = 2_000_000

export interface ProcessOptions extends SpawnOptions {
  readonly onOutput?: (text: string) => void
}

export class TestProcess {
  readonly child: ChildProcess
  /**
   * Resolves with the exit code or the signal once all output has been read, which can be later
   * than the exit. Rejects if the program cannot start.
   */
  readonly ended: Promise<number | NodeJS.Signals>
  hasEnded = false
  stdout = ''
  stderr = ''
  /** Both streams, in the order of arrival. */
  output = ''

  constructor(program: string, args: readonly string[], options: ProcessOptions = {}) {
    this.child = spawn(program, args, options)
    // A program may exit without reading its input. Its exit code shows what happened.
    this.child.stdin?.on('error', () => undefined)
    for (const stream of ['stdout', 'stderr'] as const) {
      this.child[stream]?.setEncoding('utf8').on('data', (text: string) => {
        this[stream] = latest(this[stream] + text)
        this.output = latest(this.output + text)
        options.onOutput?.(text)
      })
    }
    this.ended = new Promise((resolve, reject) => {
      this.child.once('error', reject)
      this.child.once('close', (code, signal) => {
        this.hasEnded = true
        resolve(code ?? signal!)
      })
    })
  }

  /** Waits like `eventually`, but fails at once if the process ends first. */
  until<T>(
    what: string,
    probe: () => Promise<T | undefined | false> | T | undefined | false,
    timeoutMs = DEADLINE_MS,
  ): Promise<T> {
    const whileRunning = async () => {
      const { hasEnded } = this
      const result = await probe()
      if (!hasEnded || (result !== undefined && result !== false)) return result
      throw new Error(`the process ended with ${await this.ended} before: ${what}\n${this.output}`)
    }
    return eventually<T>(what, whileRunning, { timeoutMs, explain: () => this.output })
  }

  /** Sends the signal and resolves like `ended`. At the deadline, it kills the process and rejects. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | NodeJS.Signals> {
    this.child.kill(signal)
    try {
      await this.until(`an exit after ${signal}`, () => this.hasEnded)
    } finally {
      this.child.kill('SIGKILL')
    }
    return this.ended
  }
}

function latest(text: string): string {
  return text.length > 2 * OUTPUT_CHARS ? text.slice(-OUTPUT_CHARS) : text
}
