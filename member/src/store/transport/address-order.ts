// Orders a host's addresses for dialling. A dead address, such as unrouted IPv6, uses up most of a
// dial's time if it comes first. It is therefore moved behind the others, until they have failed
// too.

/** An address in the form that a DNS lookup returns. */
interface Address {
  readonly address: string
}

export class AddressOrder {
  /** Maps a host name to those of its current addresses whose last attempt failed. */
  readonly #failed = new Map<string, Set<string>>()

  /** Returns the same addresses, with the failed ones at the end. */
  sort<T extends Address>(host: string, addresses: readonly T[]): T[] {
    const known = this.#failed.get(host)
    if (known === undefined) return [...addresses]
    const current = addresses.filter(({ address }) => known.has(address))
    // If all or none have failed, there is no reason to prefer any.
    if (current.length === addresses.length || current.length === 0) {
      this.#failed.delete(host)
      return [...addresses]
    }
    this.#failed.set(host, new Set(current.map(({ address }) => address)))
    return [...addresses.filter(({ address }) => !known.has(address)), ...current]
  }

  failed(host: string, address: string): void {
    const known = this.#failed.get(host)
    if (known === undefined) this.#failed.set(host, new Set([address]))
    else known.add(address)
  }
}
