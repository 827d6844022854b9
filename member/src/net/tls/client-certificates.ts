// Tracks the certificates that clients still use. A certificate is checked only when a connection
// opens, so a program that has read its files once works until it reconnects after their expiry.
// A certificate counts while a connection has it, and for a short time after each handshake.

import type { Clock } from '../../../../lib/clock.ts'

/**
 * A client that has loaded a new certificate sends its validity on the connections that it keeps,
 * as `NOT_BEFORE-NOT_AFTER` in milliseconds. That changes only what is reported.
 */
export const RELOADED_HEADER = 'raftbase-reloaded-certificate'

/** A program with short connections stays listed between them for this long. */
export const RECENT_MS = 300_000
const TRACKED_MAX = 1024
const REPORTED_MAX = 128
const NAME_LENGTH_MAX = 64

/** Both times are in RFC 3339 format. */
export interface ClientCertificate {
  readonly commonName: string
  readonly notBefore: string
  readonly notAfter: string
}

interface Validity {
  readonly notBeforeMs: number
  readonly notAfterMs: number
}

interface Entry extends Validity {
  readonly commonName: string
  openCount: number
  /** The monotonic time until which the entry stays without a connection. */
  recentUntilMs: number
}

interface Closable {
  once(event: 'close', listener: () => void): unknown
}

const RELOAD_LISTENERS = new WeakMap<object, (validity: Validity) => void>()

/** Takes the value of `RELOADED_HEADER`. One that is malformed changes nothing. */
export function noteReload(socket: object, header: string): void {
  const [, from, to] = /^(\d{1,15})-(\d{1,15})$/.exec(header) ?? []
  if (to === undefined) return
  RELOAD_LISTENERS.get(socket)?.({ notBeforeMs: Number(from), notAfterMs: Number(to) })
}

export class ClientCertificates {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #entries = new Map<string, Entry>()

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  /** Counts a verified certificate until the socket closes. */
  add(socket: Closable, name: string, validity: Validity): void {
    const commonName = name.slice(0, NAME_LENGTH_MAX)
    let entry = this.#open(commonName, validity)
    entry.recentUntilMs = this.#clock.monotonicMs() + RECENT_MS
    RELOAD_LISTENERS.set(socket, (reloaded) => {
      entry.openCount--
      entry = this.#open(commonName, reloaded)
    })
    socket.once('close', () => {
      RELOAD_LISTENERS.delete(socket)
      entry.openCount--
    })
  }

  /** Lists the certificate that expires first for each common name, the earliest first. */
  earliest(): readonly ClientCertificate[] {
    this.#forgetUnused()
    const byName = new Map<string, Entry>()
    for (const entry of [...this.#entries.values()].toSorted(byExpiry)) {
      if (byName.size === REPORTED_MAX) break
      if (!byName.has(entry.commonName)) byName.set(entry.commonName, entry)
    }
    return Array.from(byName.values(), ({ commonName, notBeforeMs, notAfterMs }) => ({
      commonName,
      notBefore: new Date(notBeforeMs).toISOString(),
      notAfter: new Date(notAfterMs).toISOString(),
    }))
  }

  #open(commonName: string, validity: Validity): Entry {
    const fresh = { commonName, ...validity, openCount: 0, recentUntilMs: -Infinity }
    const entry = this.#entries.get(keyOf(fresh)) ?? fresh
    entry.openCount++
    this.#entries.set(keyOf(entry), entry)
    if (this.#entries.size > TRACKED_MAX) this.#forgetUnused()
    if (this.#entries.size > TRACKED_MAX) {
      const latest = [...this.#entries.values()].reduce((a, b) => (byExpiry(a, b) < 0 ? b : a))
      this.#entries.delete(keyOf(latest))
    }
    return entry
  }

  #forgetUnused(): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [key, { openCount, recentUntilMs }] of this.#entries) {
      if (openCount === 0 && nowMs >= recentUntilMs) this.#entries.delete(key)
    }
  }
}

function keyOf({ commonName, notAfterMs }: Entry): string {
  return `${notAfterMs} ${commonName}`
}

function byExpiry(left: Validity, right: Validity): number {
  return left.notAfterMs - right.notAfterMs
}
