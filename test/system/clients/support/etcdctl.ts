// Runs etcdctl as a user at a terminal would, and captures its output and exit code. Values that
// differ between clusters become placeholders, so that two clusters can be compared.

import { DEADLINE_MS } from '../../../support/eventually.ts'
import { QUICK_GO } from '../../../support/quick-go.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { findProgram } from '../../../support/tools.ts'

export const ETCDCTL = findProgram('etcdctl')

/** An etcdctl process that runs until it finishes or is stopped. */
export class Session {
  readonly #process: TestProcess

  constructor(endpoint: string, args: readonly string[]) {
    const env = {
      ...QUICK_GO,
      PATH: process.env['PATH'],
      ETCDCTL_ENDPOINTS: endpoint,
      // Long timeouts keep a busy machine from causing a difference between the clusters.
      ETCDCTL_DIAL_TIMEOUT: '20s',
      ETCDCTL_COMMAND_TIMEOUT: '20s',
    }
    this.#process = new TestProcess(ETCDCTL!, args, { env, timeout: DEADLINE_MS })
  }

  /** Resolves once the process has printed `text`. */
  async prints(text: string): Promise<void> {
    await this.#process.until(`"${text}" from etcdctl`, () => this.#process.stdout.includes(text))
  }

  say(text: string): void {
    this.#process.child.stdin!.write(text)
  }

  stop(signal: NodeJS.Signals = 'SIGINT'): void {
    this.#process.child.kill(signal)
  }

  /** Resolves with the output and exit code once the process has exited. */
  async ended(): Promise<{
    readonly out: string
    readonly complaints: string
    code: number | null
  }> {
    this.#process.child.stdin!.end()
    await this.#process.ended
    const { stdout, stderr, child } = this.#process
    return { out: stdout, complaints: stderr, code: child.exitCode }
  }
}

/** The key of a lock or an election ends in its lease's ID, without the leading zeros. */
const LEASE_IN_KEY = /(?<=\/)[0-9a-f]{8,16}$/gm

/**
 * Replaces a cluster's IDs, terms and times with placeholders. An ID gets the same one wherever it
 * appears.
 */
export class Anonymizer {
  readonly #names = new Map<bigint, string>()

  apply(text: string): string {
    return text
      .replaceAll(LEASE_IN_KEY, (digits) => this.#nameOf(BigInt(`0x${digits}`)))
      .replaceAll(/^\{"level":"warn".*"error":/gm, '{"error":')
      .replaceAll(/"?raft_?term"?\s?:\s?\d+/gi, (found) => found.replace(/\d+$/, 'TERM'))
      .replaceAll(/remaining\(\d+s\)/g, 'remaining(SOME)')
      .replaceAll(/\b\d{15,20}\b/g, (digits) => this.#nameOf(BigInt(digits)))
      .replaceAll(/\b(?=[0-9a-f]*[a-f])[0-9a-f]{14,16}\b/g, (digits) =>
        this.#nameOf(BigInt(`0x${digits}`)),
      )
      .replaceAll(/127\.0\.0\.1:\d+/g, 'ADDRESS')
  }

  #nameOf(id: bigint): string {
    const name = this.#names.get(id) ?? `ID${this.#names.size + 1}`
    this.#names.set(id, name)
    return name
  }
}
