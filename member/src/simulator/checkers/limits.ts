// Checks that the limits of the member that receives a request apply to that request. The member
// acknowledges no request above its size limit, and no write that leaves the state at or above its
// quota. A request is checked only if its member's limits did not change while it ran.

import type { SimMember } from '../member.ts'
import type { CompletedRequest } from '../workload.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'

export class Limits implements Checker {
  readonly name = 'limits'
  /** The bytes that count against the quota, for each revision at which a member was observed. */
  readonly #used = new Map<number, number>()

  onEvent(member: SimMember): void {
    const { store, quotaUsedBytes } = member.member!.stateMachine
    if (!this.#used.has(store.revision)) this.#used.set(store.revision, quotaUsedBytes)
  }

  onResponse({ via, request, outcome, startedMs }: CompletedRequest, { plan }: View): void {
    if (!plan.operates || request.type !== 'put' || outcome.type !== 'done') return
    if (startedMs < via.limitsSinceMs || outcome.response.type !== 'put') return
    const { requestBytesMax, quotaBytes } = via.settings
    const bytes = request.key.length + request.value.length
    const most = requestBytesMax + via.settings.requestOverheadBytes
    if (bytes > most) this.#fail(via, `acknowledged ${bytes} bytes, its limit is ${most}`)
    const used = this.#used.get(outcome.response.revision)
    if (used === undefined || used < quotaBytes) return
    this.#fail(
      via,
      `acknowledged a write after which ${used} bytes count, its quota is ${quotaBytes}`,
    )
  }

  #fail({ name }: SimMember, what: string): never {
    throw new CheckFailure(this.name, `${name} ${what}`)
  }
}
