// Makes a client take the addresses of a host name in turn. Node.js would always use the first one
// that accepts a connection, and a frozen member still accepts.

import dns from 'node:dns'
import type { LookupFunction } from 'node:net'
import { sharedLookup } from '../../../lib/net/shared-lookup.ts'

const REMEMBERED_MAX = 256

export class AddressOrder {
  /** The most recent attempt is last. A counter would not do, because resolvers rotate too. */
  #tried: readonly string[] = []
  /** Retries share a pending lookup, and a slow name does not hold up the others. */
  readonly #lookup = sharedLookup(
    (host, options, done) => dns.lookup(host, options, done),
    Infinity,
  )

  tried(address: string, port: number): void {
    const target = `${address} ${port}`
    this.#tried = [...this.#tried.filter((one) => one !== target), target].slice(-REMEMBERED_MAX)
  }

  /** It yields all addresses: first the untried ones, then the least recently tried. */
  lookupFor(port: number): LookupFunction {
    const rank = ({ address }: dns.LookupAddress) => this.#tried.indexOf(`${address} ${port}`)
    return (host, options, done) => {
      this.#lookup(host, { ...options, all: true }, (error, found) => {
        done(error, Array.isArray(found) ? found.toSorted((a, b) => rank(a) - rank(b)) : [])
      })
    }
  }
}
