// Reports the progress of a backup command. It prints a line of JSON at each phase and every few
// seconds, and serves GET /progress.

import { once } from 'node:events'
import type { Server } from 'node:http'
import { simpleServer } from '../../../../lib/net/simple-server.ts'
import type { BackupProgress } from '../../../../lib/contracts/backup-result.ts'
import { systemTimers, type TimerHandle } from '../../../../lib/clock.ts'
import { listenError, listenHost } from '../../../../lib/net/listen.ts'
import type { HostPort } from '../../config/address.ts'
import { BackupFailure } from './failure.ts'

const PERIOD_MS = 5000
const JSON_TYPE = { 'content-type': 'application/json' }

type Print = (line: BackupProgress | { readonly warning: string }) => void

export class Progress {
  readonly #print: Print
  readonly #timer: TimerHandle
  #now: BackupProgress = { phase: 'connecting', bytes: 0 }
  #server: Server | undefined

  constructor(print: Print, periodMs = PERIOD_MS) {
    this.#timer = systemTimers.every(periodMs, () => print(this.#now))
    this.#print = print
  }

  begin(phase: BackupProgress['phase'], totalBytes?: number): void {
    this.#now = { phase, bytes: 0, ...(totalBytes === undefined ? {} : { totalBytes }) }
    this.#print(this.#now)
  }

  add(bytes: number): void {
    this.#now = { ...this.#now, bytes: this.#now.bytes + bytes }
  }

  /**
   * Serves /progress. Every other path returns 503, so that on a member's port no probe mistakes
   * this server for a ready member.
   */
  async listen({ host, port }: HostPort): Promise<void> {
    const unavailable = { status: 503, headers: JSON_TYPE, body: '{}\n' }
    this.#server = simpleServer({
      handle: ({ path }) =>
        path === '/progress'
          ? { status: 200, headers: JSON_TYPE, body: `${JSON.stringify(this.#now)}\n` }
          : unavailable,
      failure: unavailable,
      log: { error: () => this.#print({ warning: 'a request for the progress failed' }) },
      connectionsMax: 32,
      headerBytesMax: 8192,
      requestTimeoutMs: 5000,
      idleTimeoutMs: 5000,
    })
    try {
      await once(this.#server.listen(port, listenHost(host)), 'listening')
    } catch (cause) {
      const { message } = listenError(cause, { host, port, field: 'progress-addr' })
      throw new BackupFailure('CONFIG_INVALID', message, {
        remedy: 'correct -progress-addr',
        cause,
      })
    }
  }

  close(): void {
    this.#timer.cancel()
    this.#server?.close().closeAllConnections()
  }
}
