// Writers that rewrite and delete a few keys as fast as possible and record nothing, for scenarios
// that need history rather than responses. Their keys are separate from those of the load.

import { PlainHttp } from '../../../support/plain-http.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import type { FaultRun } from './fault-run.ts'

const TIMEOUT_MS = 15_000

export class Churner {
  readonly #options: {
    readonly run: FaultRun
    readonly workers: number
    readonly keys: number
    readonly valueBytes: number
  }
  readonly #http = new PlainHttp()
  #workers: Promise<void>[] = []
  #isStopped = false
  /** The number of acknowledged writes, and the bytes of their values. */
  count = 0
  bytes = 0

  /** Writes until `count` more writes are acknowledged. */
  static async revisions(options: {
    readonly run: FaultRun
    readonly via: MemberProcess
    readonly count: number
  }): Promise<void> {
    const { run, via, count } = options
    const churner = new Churner({ run, workers: 0, keys: 50, valueBytes: 20 })
    const write = async (): Promise<void> => {
      while (churner.count < count) await churner.#write(via, churner.count)
    }
    await Promise.all(Array.from({ length: 32 }, write))
    churner.#http.close()
  }

  constructor(options: {
    readonly run: FaultRun
    readonly workers: number
    readonly keys: number
    readonly valueBytes: number
  }) {
    this.#options = options
  }

  start(): void {
    this.#workers = Array.from({ length: this.#options.workers }, (_, i) => this.#work(i))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#workers)
    this.#http.close()
  }

  async #work(worker: number): Promise<void> {
    for (let i = worker; !this.#isStopped; i++) {
      const { usable } = this.#options.run
      await this.#write(usable[i % usable.length]!, i)
    }
  }

  async #write(via: MemberProcess, number: number): Promise<void> {
    const { keys, valueBytes } = this.#options
    const isDelete = number % 10 === 9
    const length = isDelete ? 0 : 1 + ((number * 7919) % valueBytes)
    const answer = await this.#http
      .send({
        origin: via.api,
        method: isDelete ? 'DELETE' : 'PUT',
        path: `/v1/kv/churn-${number % keys}`,
        body: isDelete ? undefined : String(number % 9).repeat(length),
        timeoutMs: TIMEOUT_MS,
      })
      .catch(() => undefined) // Only acknowledged writes count.
    if (answer?.status === 200) {
      this.count++
      this.bytes += length
    }
  }
}

export interface Figures {
  readonly revision: number
  readonly compactRevision: number
  readonly stateBytes: number
}

export async function figuresOf(member: MemberProcess): Promise<Figures> {
  const response = await fetch(`${member.api}/v1/status`)
  return (await response.json()) as Figures
}
