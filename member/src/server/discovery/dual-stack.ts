// A name with A and AAAA records lists every instance twice, and only one family may connect them.
// This module chooses the family of one name: IPv4, until the other one reaches more instances.

import type { Failure, Report } from './report.ts'

type Family = 4 | 6
type Listing = Readonly<Record<Family, readonly string[]>>
/** It settles within a bound, and never rejects. */
type Ask = (address: string) => Promise<Pick<Report, 'id'> | Failure>

export class DualStack {
  readonly #ask: Ask
  #family: Family = 4
  #chosen: readonly string[] | undefined
  #isInDoubt = true
  #comparing: Promise<void> | undefined
  #twins = new Map<string, string | undefined>()

  constructor(ask: Ask) {
    this.#ask = ask
  }

  /** Only the first call waits for a comparison, so that a dead address delays no later lookup. */
  async choose(listing: Listing): Promise<readonly string[]> {
    if (listing[4].length === 0 || listing[6].length === 0) return [...listing[4], ...listing[6]]
    if (this.#isInDoubt && this.#comparing === undefined) {
      this.#isInDoubt = false
      this.#comparing = this.#compare(listing).finally(() => (this.#comparing = undefined))
    }
    if (this.#chosen === undefined) await this.#comparing
    this.#chosen = listing[this.#family]
    return this.#chosen
  }

  onSilence(address: string): void {
    if (this.#chosen?.includes(address)) this.#isInDoubt = true
  }

  /** For an address of the family that was given up, returns that of the same instance in the other. */
  twinOf(address: string): string | undefined {
    return this.#twins.get(address)
  }

  async #compare(listing: Listing): Promise<void> {
    const family = this.#family === 4 ? 6 : 4
    const asking = this.#survey(listing[family])
    const current = await this.#survey(listing[this.#family])
    if (current.silentCount === 0) return
    const other = await asking
    const gain = other.reached.size - current.reached.size
    // A shorter list could hide the instances that have the data, and allow a second cluster.
    if (gain <= 0 || gain + other.silentCount < current.silentCount) return
    this.#family = family
    this.#twins = new Map([...current.reached].map(([id, old]) => [old, other.reached.get(id)]))
  }

  async #survey(addresses: readonly string[]) {
    const answers = await Promise.all(addresses.map((address) => this.#ask(address)))
    const reached = new Map<string, string>()
    let silentCount = 0
    for (const [i, answer] of answers.entries()) {
      if ('kind' in answer && answer.kind === 'silent') silentCount++
      else reached.set('id' in answer ? answer.id : addresses[i]!, addresses[i]!)
    }
    return { reached, silentCount }
  }
}
