// Clients that hold one lease after another. Each attaches keys to its lease, and renews it through
// any member in time, at the last moment or too late. It then revokes the lease or lets it expire.
// checkers/lease-times.ts checks the responses.

import type { Prng } from '../../../lib/prng.ts'
import { toLease } from '../../../member/src/store/apply/request.ts'
import { keepAlive } from '../../../member/src/server/etcd-api/services/keep-alive.ts'
import { put } from '../../../member/src/server/etcd-api/services/kv.ts'
import { leaseGrant, leaseRevoke } from '../../../member/src/server/etcd-api/services/lease.ts'
import type { Method } from '../../../member/src/server/etcd-api/service-context.ts'
import { encodePutRequest, newPutRequest } from '../../../member/src/wire/kv.gen.ts'
import {
  decodeLeaseGrantResponse,
  decodeLeaseKeepAliveResponse,
  encodeLeaseGrantRequest,
  encodeLeaseKeepAliveRequest,
  encodeLeaseRevokeRequest,
} from '../../../member/src/wire/lease.gen.ts'
import { checkpointedLeaseId } from '../../../member/src/wire/lease-id.ts'
import type { LeaseEvent } from '../../../member/src/simulator/checkers/checker.ts'
import type { UnaryResult, FrontEnd } from '../../../member/src/simulator/front-end.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'

const HOLDERS = 3
const TTL_SECONDS_MAX = 6
const RENEWALS_MAX = 5
const KEYS = 6
const FIRST_ID = 0x1000n
/** The longest pause after a refusal, and between two leases. */
const REST_MS = 1000

const encoder = new TextEncoder()

interface LeaseHoldersOptions {
  readonly world: World
  readonly prng: Prng
  readonly frontEnd: FrontEnd
  readonly members: () => readonly SimMember[]
  readonly onLease: (news: LeaseEvent) => void
}

export class LeaseHolders {
  readonly #options: LeaseHoldersOptions
  #isStopped = false
  #count = 0

  constructor(options: LeaseHoldersOptions) {
    this.#options = options
  }

  start(): void {
    for (let i = 0; i < HOLDERS; i++) {
      this.#hold().catch((error: unknown) => this.#options.world.fail(error))
    }
  }

  /** Stops sending requests, so that the remaining leases expire. */
  stop(): void {
    this.#isStopped = true
  }

  async #hold(): Promise<void> {
    const { world, prng, onLease } = this.#options
    for (;;) {
      await world.sleep(1 + prng.next(REST_MS))
      if (this.#isStopped) return
      const plain = FIRST_ID + BigInt(this.#count++)
      // Every other lease has checkpoints, as those of the library do.
      const ID = plain % 2n === 0n ? plain : checkpointedLeaseId(toLease(plain))
      const TTL = BigInt(prng.next(TTL_SECONDS_MAX + 1))
      onLease({ type: 'granting', id: toLease(ID) })
      const { response } = await this.#ask(leaseGrant, encodeLeaseGrantRequest({ ID, TTL }))
      // The lease may have been granted anyway, and will then expire.
      if (response === undefined) continue
      const ttlMs = 1000 * Number(decodeLeaseGrantResponse(response).TTL)
      await this.#attachKeys(ID)
      await this.#renew(ID, ttlMs)
      if (this.#isStopped || prng.next(3) > 0) continue
      onLease({ type: 'revoking', id: toLease(ID) })
      await this.#ask(leaseRevoke, encodeLeaseRevokeRequest({ ID }))
    }
  }

  async #attachKeys(lease: bigint): Promise<void> {
    const { prng } = this.#options
    for (let left = prng.next(4); left > 0; left--) {
      // The key may be attached to another lease, from which this put detaches it.
      const key = encoder.encode(`l${prng.next(KEYS)}`)
      const value = encoder.encode(String(lease))
      await this.#ask(put, encodePutRequest(newPutRequest({ key, value, lease })))
    }
  }

  async #renew(ID: bigint, ttlMs: number): Promise<void> {
    const { world, prng, onLease } = this.#options
    const id = toLease(ID)
    for (let left = prng.next(RENEWALS_MAX + 1); left > 0; left--) {
      const part = [1 / 3, 1 / 3, 0.9, 1][prng.next(4)]!
      await world.sleep(ttlMs * part)
      if (this.#isStopped) return
      const askedMs = world.nowMs
      onLease({ type: 'renewing', id })
      const { response } = await this.#ask(keepAlive, encodeLeaseKeepAliveRequest({ ID }))
      if (response === undefined) continue
      const isRenewed = decodeLeaseKeepAliveResponse(response).TTL > 0n
      onLease({ type: isRenewed ? 'renewed' : 'lost', id, askedMs })
      if (!isRenewed) return
    }
  }

  #ask(method: Method, request: Uint8Array): Promise<UnaryResult> {
    const { prng, members, frontEnd } = this.#options
    const all = members()
    return frontEnd.unary(all[prng.next(all.length)]!, method, request)
  }
}
