// Moves initial members to another peer URL, one after the other. The cluster is updated while the
// member still runs at its old address, or while it is down, or the member updates its URL itself
// when it starts at the new one. In every case, all members learn the new address. An update names
// its expected epoch, so that one which a frozen process holds for seconds cannot undo a later one.

import { eventually } from '../../../support/eventually.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import type { FaultRun } from './fault-run.ts'
import type { Nemesis } from './nemesis.ts'
import type { OperatorCalls } from './operator-calls.ts'
import { statusOf } from './status-watch.ts'

const ORDERS = ['told while it runs', 'told while it is down', 'tells itself'] as const

export class Moves {
  readonly #run: FaultRun
  readonly #nemesis: Nemesis
  readonly #calls: OperatorCalls
  readonly #idOf: (member: MemberProcess) => string
  /** The number of moves that all members have learned of. */
  moved = 0
  /** The number of moves that were announced by an API call. */
  updated = 0

  constructor(options: {
    run: FaultRun
    nemesis: Nemesis
    calls: OperatorCalls
    idOf: (member: MemberProcess) => string
  }) {
    this.#run = options.run
    this.#nemesis = options.nemesis
    this.#calls = options.calls
    this.#idOf = options.idOf
  }

  /**
   * Moves the member, and resolves once all members know its address. Members that move without
   * having heard of each other's moves may lose contact.
   */
  async move(member: MemberProcess): Promise<void> {
    const { cluster, links } = this.#run
    // The first move is always announced by a call, because even a run of a few seconds must cover
    // that.
    const choice = this.moved === 0 ? 2 : ORDERS.length
    const order = ORDERS[this.#nemesis.prng.next(choice)]!
    const { port, leave } = await links.move(member.name)
    if (order === 'told while it runs') await this.#update(member, port)
    if (member.child !== undefined) await cluster.kill(member)
    cluster.move(member, port)
    if (order === 'told while it is down') await this.#update(member, port)
    cluster.start(member)
    leave()
    await this.known(member)
    this.moved++
  }

  /** Resolves once every initial member knows this member's address. */
  async known(member: MemberProcess): Promise<void> {
    const id = this.#idOf(member)
    const url = urlAt(member.advertisedPeerPort)
    for (const by of this.#run.cluster.bootstrapMembers) {
      await eventually(
        `${by.name} knows ${member.name} at ${url}`,
        async () => {
          this.#nemesis.supervise()
          if (member.child === undefined) this.#run.cluster.start(member)
          const known = (await statusOf(by))?.members.find((other) => other.id === id)
          return known?.peerUrls.join() === url ? true : undefined
        },
        { everyMs: 50, explain: () => this.#run.explain() },
      )
    }
  }

  async #update(member: MemberProcess, port: number): Promise<void> {
    const id = this.#idOf(member)
    const peerUrls = [urlAt(port)]
    await this.#calls.until(
      `${member.name} reached at ${peerUrls[0]}`,
      (epoch) => {
        const expected = epoch === undefined ? '' : `?expectedEpoch=${epoch}`
        return { method: 'PATCH', path: `/cluster/members/${id}${expected}`, body: { peerUrls } }
      },
      { holds: (members) => members.includes(`${id} voter`) },
    )
    this.updated++
  }
}

function urlAt(port: number): string {
  return `http://127.0.0.1:${port}`
}
