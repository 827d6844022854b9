// A client that writes below the prefixes of two state machines and trims their history, through
// any member. At the end every member must have dropped the history that acknowledged trims
// covered, and kept everything newer.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import { OWN_WORK } from '../../../member/src/store/node/auth-node.ts'
import type { Member } from '../../../member/src/store/node/member.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { pick } from '../../../member/src/simulator/plan.ts'

const PREFIXES = ['machine/a/', 'machine/b/']
const REST_MS_MAX = 800
const CALL = { timeoutMs: 3000, caller: OWN_WORK }
/** A trim keeps up to this many of the newest revisions. */
const KEPT_MAX = 60

const encoder = new TextEncoder()
const decoder = new TextDecoder()

interface Written {
  readonly prefix: string
  readonly key: Uint8Array
  readonly value: string
  readonly revision: number
}

export class Trims {
  readonly #cluster: SimCluster
  readonly #prng: Prng
  readonly #written: Written[] = []
  /** By prefix, the highest revision of an acknowledged trim. */
  readonly #acknowledged = new Map<string, number>()
  /** The highest revision of any trim that was sent. All trimmed prefixes share one revision. */
  #requestedRevision = 0
  #valueCount = 0
  #isStopped = false
  acknowledgedCount = 0

  constructor(cluster: SimCluster, prng: Prng) {
    this.#cluster = cluster
    this.#prng = prng
  }

  start(): void {
    const delayMs = 1 + this.#prng.next(REST_MS_MAX)
    this.#cluster.world.schedule({ delayMs, run: () => this.#next() })
  }

  stop(): void {
    this.#isStopped = true
  }

  /** The member must have applied everything that was acknowledged. */
  check({ name, member }: SimMember): void {
    if (member === undefined) return
    const { store } = member.stateMachine
    for (const { prefix, key, value, revision } of this.#written) {
      const result = store.range({ key, revision })
      const isKept = revision >= Math.max(this.#requestedRevision, store.compactRevision)
      const found = result.ok && result.kvs.length > 0 ? result.kvs.at(0).value : undefined
      const what = `${decoder.decode(key)} at revision ${revision}`
      if (result.ok && revision < (this.#acknowledged.get(prefix) ?? 0)) {
        throw new CheckFailure('trims', `${name} still serves ${what}, which was trimmed`)
      }
      if ((result.ok || isKept) && decoder.decode(found) !== value) {
        throw new CheckFailure('trims', `${name} has lost ${what}`)
      }
    }
  }

  #next(): void {
    if (this.#isStopped) return
    this.start()
    const { world, members } = this.#cluster
    const { member, process } = pick(this.#prng, members)
    if (member === undefined || process === undefined) return
    const prefix = pick(this.#prng, PREFIXES)
    const serve = async (): Promise<void> => {
      process.callCount++
      try {
        await (this.#prng.next(5) === 0 ? this.#trim(member, prefix) : this.#put(member, prefix))
      } catch (error) {
        // A refusal or an unknown outcome is a valid response.
        if (!(error instanceof RaftbaseError)) world.fail(error)
      }
      process.callCount--
    }
    world.schedule({ delayMs: 0.1, owner: process, run: () => world.act(() => void serve()) })
  }

  async #put(member: Member, prefix: string): Promise<void> {
    const key = encoder.encode(`${prefix}${this.#prng.next(3)}`)
    const value = `trim.${++this.#valueCount}`
    const { revision } = await member.put({ key, value: encoder.encode(value) }, CALL)
    this.#written.push({ prefix, key, value, revision })
  }

  async #trim(member: Member, prefix: string): Promise<void> {
    const revision = Math.max(1, member.status().revision - this.#prng.next(KEPT_MAX))
    this.#requestedRevision = Math.max(this.#requestedRevision, revision)
    const request = { type: 'trimHistory', prefix: encoder.encode(prefix), revision } as const
    const type = await member.requests.propose(request, CALL, ({ outcome }) => outcome.type)
    if (type !== 'trimHistory') return
    this.acknowledgedCount++
    this.#acknowledged.set(prefix, Math.max(revision, this.#acknowledged.get(prefix) ?? 0))
  }
}
