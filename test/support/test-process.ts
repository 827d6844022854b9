// The child process below the harnesses. It keeps the output, bounds each wait, and shows the
// output when a wait fails. Ports for the process come from free-ports.ts.

// oxlint-disable-next-line no-restricted-imports -- This is the helper that the rule asks for.
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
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

  static node(args: readonly string[], options?: ProcessOptions): TestProcess {
    return new TestProcess(process.execPath, args, options)
  }

  /** Starts Node.js with a channel for messages. Its errors appear in the test's own output. */
  static fork(args: readonly string[], options?: ProcessOptions): TestProcess {
    return TestProcess.node(args, { stdio: ['ignore', 'pipe', 'inherit', 'ipc'], ...options })
  }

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

  /** Calls the listener with each line from now on, except one that a kill has cut short. */
  onLine(stream: 'stdout' | 'stderr', listener: (line: string) => void): void {
    let rest = ''
    this.child[stream]!.on('data', (text: string) => {
      const lines = (rest + text).split('\n')
      rest = lines.pop()!
      for (const line of lines) listener(line)
    })
  }

  /** Resolves with the next message of a forked process. Rejects if the process ends first. */
  async nextMessage<T>(): Promise<T> {
    const first = await Promise.race([once(this.child, 'message'), this.ended])
    if (Array.isArray(first)) return first[0] as T
    throw new Error(`the process ended with ${first} before: a message\n${this.output}`)
  }

  async prints(text: string, stream: 'stdout' | 'stderr' | 'output' = 'output'): Promise<void> {
    await this.until(`${JSON.stringify(text)} in its ${stream}`, () => this[stream].includes(text))
  }

  /** Waits for the end. `code` is the exit code or the signal. */
  async result(): Promise<{ code: number | NodeJS.Signals; stdout: string; stderr: string }> {
    return { code: await this.ended, stdout: this.stdout, stderr: this.stderr }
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

  /** Resolves once the process is gone. It may have ended already. */
  async kill(): Promise<void> {
    await this.stop('SIGKILL')
  }
}

function latest(text: string): string {
  return text.length > 2 * OUTPUT_CHARS ? text.slice(-OUTPUT_CHARS) : text
}
