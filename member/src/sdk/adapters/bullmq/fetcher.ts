// Wakes an idle worker and fetches its next job. All workers see a new job at once, and the program that
// wrote last would win every race. So each worker waits for its turn (rules/sharing.ts), but not for long.

import type { WorkerOptions } from 'bullmq'
import { finite } from './convert.ts'
import type { QueueClient } from './queue-client.ts'
import { availableCountOf, type Fetch, type Fetched, idleMsOf } from './rules/fetching.ts'
import type { Queue } from './rules/queue.ts'
import { placeOf } from './rules/sharing.ts'
import { endOfMicrotasks } from './store/host.ts'

/** A worker repeats a failed fetch at once, so the failure is held back for this long. */
const FAILED_FETCH_MS = 1000
/** While the cluster closes, a worker's loop gets no job, and is slowed to this pace. */
const CLOSING_FETCH_MS = 250
/** A worker that awaits a delayed job reads the wall clock at this interval, since that may jump. */
const CLOCK_CHECK_MS = 250
/** A worker that is ahead of another waits this long before it fills its next slot. */
const LEAD_MS = { perJob: 5, max: 40 }
/** The tokens of a worker's own loop. A program that polls with `getNextJob` would block the line. */
const LOOP_TOKEN = /^[\da-f-]{36}:\d+$/
const WORKER_ID_LENGTH = 8
/**
 * A worker's loop fills all free slots, one round trip each, before it starts a job or renews its lock.
 * It starts one after each fetch that names a due time, and this past one delays nothing.
 */
const START_NOW = { dueMs: 1 }

/** BullMQ fetches once the time `score` has come. */
export interface Marker {
  readonly member: string
  readonly score: number
}

export class Fetcher {
  readonly #client: QueueClient
  readonly #options: Partial<WorkerOptions>
  readonly #id: string
  #hasWaited = false
  #leadMs = 0
  /** A worker that has found no job awaits its turn, and overtakes the others if that does not come. */
  #state: 'awaitsTurn' | 'ready' | 'overtakes' = 'ready'

  constructor(client: QueueClient, options: Partial<WorkerOptions>) {
    this.#client = client
    this.#options = options
    this.#id = client.connection.id.slice(-WORKER_ID_LENGTH)
  }

  fetchOf(token: string, overtakes?: true): Fetch {
    const { name: workerName, lockDuration, limiter } = this.#options
    const taker =
      this.#hasWaited || LOOP_TOKEN.test(token) ? { id: this.#id, overtakes } : undefined
    return { token, workerName, limiter, lockMs: finite(lockDuration) ?? 30_000, taker }
  }

  /** Returns the fetch to combine with the end of a job, if the worker may take another. */
  nextOf(token: string, isWanted = false): Fetch | undefined {
    return isWanted && this.#client.running.mayFetch ? this.fetchOf(token) : undefined
  }

  /** A program that polls with `getNextJob` may end its job anywhere, so only the loop's jobs count. */
  starting<T extends Fetched>(token: string, command: Promise<T>): Promise<T> {
    if (LOOP_TOKEN.test(token)) this.#client.running.noteFetch(command)
    return command
  }

  /** Takes the result of a fetch that was part of another command. */
  noteFetched({ job }: Fetched): void {
    if (job === undefined && this.#state === 'ready') this.#state = 'awaitsTurn'
  }

  async waitForJob(timeoutMs: number): Promise<Marker | null> {
    const { blocking, store } = this.#client.connection
    const { clock } = store.host
    const endMs = clock.monotonicMs() + timeoutMs
    this.#hasWaited = true
    let marker = await this.#client.waitFor(markerOf, timeoutMs)
    while (marker !== undefined && !(await this.#awaitTurn())) {
      marker = await this.#client.waitFor(markerOf, endMs - clock.monotonicMs())
    }
    // A worker that is closing must not take one more job.
    return blocking.aborted ? { member: '0', score: Infinity } : (marker ?? null)
  }

  async fetch(token: string): Promise<Fetched> {
    const { store, blocking } = this.#client.connection
    try {
      if (this.fetchOf(token).taker !== undefined && !blocking.aborted) {
        // BullMQ fetches without `waitForJob` when a delay or a rate limit ends.
        if (this.#state === 'awaitsTurn') await this.#awaitTurn()
        else if (this.#leadMs > 0) await store.host.pause(this.#leadMs, blocking)
        if (blocking.aborted) return {}
      }
      if (!this.#client.running.mayFetch && LOOP_TOKEN.test(token)) {
        await store.host.pause(CLOSING_FETCH_MS, blocking)
        return {}
      }
      const fetch = this.fetchOf(token, this.#state === 'overtakes' || undefined)
      const fetched = await this.starting(token, this.#client.run('fetchJob', fetch))
      this.#state = 'ready'
      this.#leadMs = Math.min((fetched.leadCount ?? 0) * LEAD_MS.perJob, LEAD_MS.max)
      this.noteFetched(fetched)
      // An `add` of the same batch returns to its caller before the worker starts that job.
      await endOfMicrotasks()
      const fillsSlot = fetched.job !== undefined && LOOP_TOKEN.test(token)
      return fillsSlot ? { ...fetched, ...START_NOW } : fetched
    } catch (error) {
      await store.host.pause(FAILED_FETCH_MS, blocking)
      throw error
    }
  }

  /** Returns false if the workers ahead have taken all jobs. */
  async #awaitTurn(): Promise<boolean> {
    const turn = await this.#client.waitFor((queue) => {
      if (idleMsOf(queue) > 0) return { hasCome: false }
      const place = placeOf(queue, this.#id)
      if (place === 0) return { hasCome: true }
      const count = availableCountOf(queue, this.#options.limiter, place + 1)
      // Under a rate limit, a fetch tells the worker how long to sleep.
      return count === 0 || count > place ? { hasCome: true } : Infinity
    }, this.#client.connection.store.handoverMs)
    if (turn?.hasCome === false) return false
    this.#state = turn === undefined ? 'overtakes' : 'ready'
    return true
  }
}

function markerOf(queue: Queue): Marker | number {
  const idleMs = idleMsOf(queue)
  if (idleMs <= 0) return { member: '0', score: 0 }
  return idleMs === Infinity ? idleMs : Math.min(idleMs, CLOCK_CHECK_MS)
}
