// A web application at full speed, with an embedded member and default settings: sessions, rate
// limits, a lock and a watch. It handles no error, so a refused call or a failed check ends the
// process. Its one argument is an ApplicationProgram as JSON.

import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import type * as Raftbase from '../../../../member/src/sdk/index.ts'
import { Tally, WORKERS } from './tally.ts'

export interface ApplicationProgram {
  readonly bundle: string
  /** This is unique to the process, and names its counters. */
  readonly id: string
  readonly tallyPath: string
  /** The watch starts after this revision, or else at the current one. */
  readonly since?: number
}

/** The changes that the program's watch has delivered. */
export interface Watched {
  revision: number
  rateIncrements: number
  lockedWrites: number
}

const SESSION = 's'.repeat(2000)
const SESSION_TTL_SECONDS = 15
/** A new session begins this often, and displaces the oldest of the active ones. */
const SESSION_EVERY_MS = 20
const ACTIVE_SESSIONS = 500
const USERS = 20
const RATE_WINDOW_SECONDS = 2

const given = JSON.parse(process.argv[2]!) as ApplicationProgram
const { startMember } = createRequire(import.meta.url)(given.bundle) as typeof Raftbase
const member = await startMember()
const tally = new Tally(given.tallyPath)
const watched: Watched = { revision: given.since ?? 0, rateIncrements: 0, lockedWrites: 0 }
const stopping = new AbortController()

async function serveRequests(worker: number): Promise<void> {
  const windows = new Map<string, { readonly endMs: number; readonly value: number }>()
  for (let served = 1; !stopping.signal.aborted; served++) {
    const session = Math.floor(Date.now() / SESSION_EVERY_MS) - randomInt(ACTIVE_SESSIONS)
    await member.kv.put(`sessions/${session}`, SESSION, { ttlSeconds: SESSION_TTL_SECONDS })

    const key = `rate/${randomInt(USERS)}`
    const { value, expiry } = await tally.count(worker, 'rate', () =>
      member.kv.increment(key, { ttlSeconds: RATE_WINDOW_SECONDS }),
    )
    const endMs = expiry!.expiresAt.getTime()
    const last = windows.get(key) ?? { endMs: 0, value: 0 }
    if (endMs === last.endMs) assert(value > last.value, `${key} did not grow`)
    else assert(endMs >= last.endMs + 1000 * RATE_WINDOW_SECONDS, `${key} started again early`)
    windows.set(key, { endMs, value })

    // Only this worker increments this counter, so its value is known exactly.
    const own = await tally.count(worker, 'own', () =>
      member.kv.increment(`served/${given.id}/${worker}`),
    )
    assert.equal(own.value, served)
  }
}

/** Two holders at once would write the same number, which the watch detects. */
async function takeLocks(): Promise<void> {
  while (!stopping.signal.aborted) {
    await member.lock('invoices', async ({ kv }) => {
      const { value = '0' } = await kv.get('invoice')
      await kv.put('invoice', Number(value) + 1)
    })
  }
}

/** Every revision changes a key, so a watch of all keys must deliver consecutive revisions. */
async function watchUntil(lastKey: string): Promise<void> {
  const counters = new Map<string, number>()
  for await (const change of member.watch(
    given.since === undefined ? {} : { since: given.since },
  )) {
    const { key, revision } = change
    const step = watched.revision === 0 ? 1 : revision - watched.revision
    assert(step === 0 || step === 1, `the watch went from ${watched.revision} to ${revision}`)
    watched.revision = revision
    if (key === lastKey) return
    const isRate = key.startsWith('rate/')
    if (!isRate && key !== 'invoice') continue
    const value = change.type === 'put' ? Number(change.entry.value) : 0
    const previous = counters.get(key) ?? value - 1
    const startsAgain = isRate && value <= 1
    assert(startsAgain || value === previous + 1, `${key} went from ${previous} to ${value}`)
    counters.set(key, value)
    if (change.type === 'put') watched[isRate ? 'rateIncrements' : 'lockedWrites']++
  }
}

process.once('SIGTERM', () => stopping.abort())
const watching = watchUntil(`end/${given.id}`)
const workers = Array.from({ length: WORKERS }, (_, worker) => serveRequests(worker))
process.send!('started')
await Promise.all([...workers, takeLocks()])

// The member keeps running until the test has stopped every program that it wants to stop.
process.send!('idle')
await once(process, 'message')
await member.kv.put(`end/${given.id}`, '')
await watching
process.send!(watched)
await once(process, 'message')
await member.close()
process.disconnect()
