// Wakes an idle worker and fetches its next job. All idle workers see a new job at once, so those
// that keep losing jobs to other programs first wait for a random time, and then look again.

import { systemPrng } from '../../../../../lib/prng.ts'
import type { QueueClient } from './queue-client.ts'
import { type Fetch, type Fetched, idleMsOf } from './rules/fetching.ts'
import type { Queue } from './rules/queue.ts'
import { endOfMicrotasks, pause } from './store/host.ts'

/** A worker repeats a failed fetch at once, so the failure is held back for this long. */
const FAILED_FETCH_MS = 1000
/** A worker that awaits a delayed job reads the wall clock at this interval, since that may jump. */
const CLOCK_CHECK_MS = 250
const BACKOFF = { msMin: 4, msMax: 100, decay: 0.75 }

/** BullMQ fetches once the time `score` has come. */
export interface Marker {
  readonly member: string
  readonly score: number
}

export class Fetcher {
  readonly #client: QueueClient
  #backoffMs = 0
  #isWoken = false

  constructor(client: QueueClient) {
    this.#client = client
  }

  async waitForJob(timeoutMs: number): Promise<Marker | null> {
    const { blocking, store } = this.#client.connection
    const { clock } = store.host
    const endMs = clock.monotonicMs() + timeoutMs
    let marker = await this.#client.waitFor(markerOf, timeoutMs)
    while (marker !== undefined && this.#backoffMs >= BACKOFF.msMin) {
      await pause(systemPrng().next(Math.ceil(this.#backoffMs)), blocking)
      if ((await this.#client.waitFor(markerOf, 1)) !== undefined) break
      marker = await this.#client.waitFor(markerOf, endMs - clock.monotonicMs())
    }
    this.#isWoken = marker !== undefined
    // A worker that is closing must not take one more job.
    return blocking.aborted ? { member: '0', score: Infinity } : (marker ?? null)
  }

  async fetch(fetch: Fetch): Promise<Fetched> {
    const { store, blocking } = this.#client.connection
    const { contentionCount } = store
    const fetched = await this.#client.run('fetchJob', fetch).catch(async (error: unknown) => {
      await pause(FAILED_FETCH_MS, blocking)
      throw error
    })
    if (fetched.job !== undefined) this.#backoffMs *= BACKOFF.decay
    else if (this.#isWoken && store.contentionCount > contentionCount) {
      this.#backoffMs = Math.min(2 * this.#backoffMs + BACKOFF.msMin, BACKOFF.msMax)
    }
    this.#isWoken = false
    // An `add` of the same batch returns to its caller before the worker starts that job.
    await endOfMicrotasks()
    return fetched
  }
}

function markerOf(queue: Queue): Marker | number {
  const idleMs = idleMsOf(queue)
  if (idleMs <= 0) return { member: '0', score: 0 }
  return idleMs === Infinity ? idleMs : Math.min(idleMs, CLOCK_CHECK_MS)
}
