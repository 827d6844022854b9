// Clients that put keys with a TTL, touch them, increment them and read them, through any member.
// No two writes are alike, so checkers/deadlines.ts can tell which entry belongs to which call.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import { OWN_WORK } from '../../../member/src/store/node/auth-node.ts'
import type { Member } from '../../../member/src/store/node/member.ts'
import { Keys } from '../../../member/src/store/node/requests/keys.ts'
import { putResult } from '../../../member/src/store/node/requests/outcomes.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import { pick } from '../../../member/src/simulator/plan.ts'
import { type Deadlines, PREFIX, type Write } from './checkers/deadlines.ts'

export const TTL_MS_MAX = 4000
const SHARED_KEYS = 4
const PADDING_BYTES_MAX = 2000
const REST_MS_MAX = 400
const CALL = { timeoutMs: 3000, caller: OWN_WORK }

export class ExpiringKeys {
  readonly #cluster: SimCluster
  readonly #prng: Prng
  readonly #checker: Deadlines
  #count = 0
  #isStopped = false

  constructor(cluster: SimCluster, prng: Prng, checker: Deadlines) {
    this.#cluster = cluster
    this.#prng = prng
    this.#checker = checker
  }

  start(): void {
    const delayMs = 1 + this.#prng.next(REST_MS_MAX)
    this.#cluster.world.schedule({ delayMs, run: () => this.#next() })
  }

  stop(): void {
    this.#isStopped = true
  }

  #next(): void {
    if (this.#isStopped) return
    this.start()
    const { world, members } = this.#cluster
    const { member, process } = pick(this.#prng, members)
    if (member === undefined || process === undefined) return
    const key = Buffer.from(`${PREFIX}${this.#prng.next(SHARED_KEYS)}`)
    const serve = async (): Promise<void> => {
      process.callCount++
      try {
        await (this.#prng.next(5) === 0 ? this.#read(member, key) : this.#write(member, key))
      } catch (error) {
        // A refusal or an unknown outcome is a valid response.
        if (!(error instanceof RaftbaseError)) world.fail(error)
      }
      process.callCount--
    }
    world.schedule({ delayMs: 0.1, owner: process, run: () => world.act(() => void serve()) })
  }

  async #read(member: Member, key: Buffer): Promise<void> {
    const sinceIndex = this.#checker.index
    const { kv } = await member.get({ key, consistency: 'linearizable' }, CALL)
    this.#checker.checkRead(key.toString(), kv, sinceIndex)
  }

  async #write(member: Member, key: Buffer): Promise<void> {
    const drawn = this.#draw(key)
    const write = this.#checker.evicts ? this.#withClass(drawn) : drawn
    const call = this.#checker.maybeBegin(write, this.#cluster.nowMs)
    if (call === undefined) return
    try {
      this.#checker.acknowledged(call, await send(member, write))
    } catch (error) {
      if (error instanceof RaftbaseError && error.code !== 'OUTCOME_UNKNOWN') {
        this.#checker.rejected(call, error.code)
      }
      throw error
    }
  }

  /** Half of the writes become large keys that only an eviction removes. */
  #withClass(write: Write): Write {
    const prng = this.#prng
    if (prng.next(2) === 0)
      return write.type === 'touch' ? write : { ...write, disposable: prng.next(4) }
    const key = Buffer.from(`${PREFIX}flood-${this.#count}`)
    const value = Buffer.from(String(this.#count).padStart(prng.next(PADDING_BYTES_MAX)))
    return { type: 'put', key, value, disposable: 1 + prng.next(3) }
  }

  #draw(key: Buffer): Write {
    const prng = this.#prng
    const number = ++this.#count
    const value = Buffer.from(String(number))
    const ttlMs = 1 + prng.next(TTL_MS_MAX)
    const maybeTtlMs = prng.next(5) === 0 ? 0 : ttlMs
    switch (prng.next(7)) {
      case 0:
        // Only its expiry can remove this key, because it is never written again.
        return { type: 'put', key: Buffer.from(`${PREFIX}once-${number}`), value, ttlMs }
      case 1:
        return { type: 'put', key, value, ttlMs: maybeTtlMs }
      case 2:
      case 3:
        return { type: 'touch', key, ttlMs }
      default:
        return { type: 'increment', key, by: pick(prng, [number, -number]), ttlMs: maybeTtlMs }
    }
  }
}

/** Resolves with the result, which for a put is 0, for a touch its deadline, and else the count. */
async function send(member: Member, write: Write): Promise<number> {
  const keys = new Keys(() => member)
  if (write.type === 'touch') return (await keys.touch(write, CALL)).deadlineMs
  if (write.type === 'increment') return (await keys.increment(write, CALL)).value
  await member.requests.propose(write, CALL, putResult)
  return 0
}
