// Runs typed commands and queries on one queue, and turns their outcomes into results or errors.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Connection } from './connection.ts'
import type { Commands } from './rules/commands.ts'
import { Queue } from './rules/queue.ts'
import { HAS_FAILED_CHILDREN } from './rules/refusals.ts'
import type { Command, Outcome } from './store/batch.ts'
import type { Draft } from './store/draft.ts'
import { pause } from './store/host.ts'

const FULL_RETRY_MS = 1000
const FULL =
  "the store is full: let workers finish jobs, remove finished ones with removeOnComplete, removeOnFail or queue.clean, or raise the members' quotaBackendBytes"

export class QueueClient {
  readonly connection: Connection
  readonly name: string
  readonly #isPatient: boolean

  /** The calls of a patient client outlast any outage, until its connection is interrupted. */
  constructor(connection: Connection, name: string, { isPatient }: { isPatient: boolean }) {
    this.connection = connection
    this.name = name
    this.#isPatient = isPatient
  }

  async run<Name extends keyof Commands>(
    name: Name,
    args: Parameters<Commands[Name]>[1],
  ): Promise<ReturnType<Commands[Name]>> {
    const { connection } = this
    const command = { name, queue: this.name, args }
    const { value, error } = await connection.track(() => this.#execute(command))
    if (error === undefined) return value as ReturnType<Commands[Name]>
    // BullMQ does not retry a job that has failed with an error of this name.
    const kind = error.code === HAS_FAILED_CHILDREN ? { name: 'UnrecoverableError' } : {}
    throw Object.assign(new Error(error.message), { code: error.code }, kind)
  }

  read<T>(query: (queue: Queue) => T): Promise<T> {
    const { connection } = this
    return connection.track(() =>
      connection.store.query((draft) => query(this.#queueOf(draft)), this.#patience),
    )
  }

  /** Acts as `Store.waitFor`, until the connection is interrupted. */
  waitFor<T extends object>(
    query: (queue: Queue) => T | number,
    timeoutMs: number,
  ): Promise<T | undefined> {
    const { store, blocking } = this.connection
    return store.waitFor((draft) => query(this.#queueOf(draft)), timeoutMs, blocking)
  }

  /** A worker waits for space, because BullMQ fails a job whose completion was rejected. */
  async #execute(command: Command): Promise<Outcome> {
    const { store } = this.connection
    for (;;) {
      const outcome = await store.execute(command, this.#patience)
      if (outcome.isFull !== true) return outcome
      const error = new RaftbaseError('NO_SPACE', FULL)
      if (this.#patience?.aborted !== false) throw error
      store.host.report('continue its workers', error)
      await pause(FULL_RETRY_MS, this.#patience)
    }
  }

  get #patience(): AbortSignal | undefined {
    return this.#isPatient ? this.connection.blocking : undefined
  }

  #queueOf(draft: Draft): Queue {
    return new Queue(draft, this.name, this.connection.store.host.clock.wallMs())
  }
}
