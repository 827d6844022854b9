// An administrator who raises alarms through any member while faults come and go, and disarms the
// alarms that members report.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import type { AlarmChange } from '../../../member/src/store/apply/alarms.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'

const TIMEOUT_MS = 1000

export class Alarms {
  readonly #cluster: SimCluster
  readonly #prng: Prng
  #isRaising = true

  constructor(cluster: SimCluster, prng: Prng) {
    this.#cluster = cluster
    this.#prng = prng
  }

  start(): void {
    const { world, plan } = this.#cluster
    world.schedule({ delayMs: 1 + this.#prng.next(2 * plan.electionMs), run: () => this.#next() })
  }

  /**
   * Stops raising alarms. It keeps disarming them, because a request to raise one may be applied
   * late.
   */
  stop(): void {
    this.#isRaising = false
  }

  #next(): void {
    this.start()
    const { members, nowMs, plan } = this.#cluster
    for (const via of members) {
      for (const one of via.member?.stateMachine.alarms.all ?? [])
        this.#propose(via, { ...one, action: 'end' })
    }
    const via = members[this.#prng.next(members.length)]!
    const alarm = (['NOSPACE', 'CORRUPT'] as const)[this.#prng.next(6)]
    if (!this.#isRaising || nowMs > plan.chaosMs || alarm === undefined || via.member === undefined)
      return
    this.#propose(via, { action: 'raise', alarm, memberId: via.member.memberId })
  }

  #propose({ member, process }: SimMember, change: AlarmChange): void {
    if (member === undefined || process === undefined) return
    const { world } = this.#cluster
    const serve = async (): Promise<void> => {
      process.callCount++
      try {
        await member.requests.propose(
          { type: 'alarm', ...change },
          { timeoutMs: TIMEOUT_MS },
          () => undefined,
        )
      } catch (error) {
        // A refusal and an unknown outcome are both valid responses.
        if (!(error instanceof RaftbaseError)) world.fail(error)
      }
      process.callCount--
    }
    world.schedule({ delayMs: 0.1, owner: process, run: () => world.act(() => void serve()) })
  }
}
