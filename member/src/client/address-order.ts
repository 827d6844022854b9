// Makes a client take the addresses of a host name in turn. Node.js would always use the first one
// that accepts a connection, and a frozen member still accepts.

import dns from 'node:dns'
import type { LookupFunction } from 'node:net'

const REMEMBERED_MAX = 256
/** Beyond this many, the oldest waiters for a lookup belong to connections that have timed out. */
const WAITERS_MAX = 256

type Answer = (error: Error | null, found: dns.LookupAddress[]) => void

export class AddressOrder {
  /** The most recent attempt is last. A counter would not do, because resolvers rotate too. */
  #tried: readonly string[] = []
  readonly #waiting = new Map<string, Answer[]>()

  tried(address: string, port: number): void {
    const target = `${address} ${port}`
    this.#tried = [...this.#tried.filter((one) => one !== target), target].slice(-REMEMBERED_MAX)
  }

  /** It yields all addresses: first the untried ones, then the least recently tried. */
  lookupFor(port: number): LookupFunction {
    const rank = ({ address }: dns.LookupAddress) => this.#tried.indexOf(`${address} ${port}`)
    return (host, options, done) => {
      this.#lookUp(host, options, (error, found) => {
        done(error, error === null ? found.toSorted((a, b) => rank(a) - rank(b)) : [])
      })
    }
  }

  /** Retries share a pending lookup, so that a slow name takes only one of the process's two. */
  #lookUp(host: string, options: dns.LookupOptions, answer: Answer): void {
    const earlier = this.#waiting.get(host) ?? []
    this.#waiting.set(host, [...earlier, answer].slice(-WAITERS_MAX))
    if (earlier.length > 0) return
    dns.lookup(host, { ...options, all: true }, (error, found) => {
      const waiters = this.#waiting.get(host) ?? []
      this.#waiting.delete(host)
      for (const waiter of waiters) waiter(error, found)
    })
  }
}
