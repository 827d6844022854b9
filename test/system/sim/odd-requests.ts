// A client that sends anything that a log can hold (F58): requests that contradict themselves, that
// name compacted revisions or data that was never written, and sometimes one that is too large.
// Each must have the same result on all members (checkers/same-results.ts).

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Prng } from '../../../lib/prng.ts'
import type { RequestBody } from '../../../member/src/store/apply/request.ts'
import type {
  DeleteRequest,
  PutRequest,
  TxnOp,
  TxnRequest,
} from '../../../member/src/store/mvcc/store.ts'
import { randomBody, randomTimedBody } from '../../member/store/apply/random-requests.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'

const REST_MS_MAX = 800
const TIMEOUT_MS = 2000
/** One in this many requests is too large, or only just fits. */
const ONE_IS_LARGE = 60
/** The prefix of this client's keys, and the end of their range. No other client writes them. */
const BEGINNING = 'x'
const END = 'y'

interface OddRequestsOptions {
  readonly world: World
  readonly prng: Prng
  /** The largest request that members accept, not counting the overhead of its encoding. */
  readonly requestBytesMax: number
  /** True if the client may request compactions. */
  readonly compacts: boolean
  /** True if the requests include TTLs, touches, increments and expiries. */
  readonly hasDeadlines: boolean
  readonly members: () => readonly SimMember[]
}

export class OddRequests {
  readonly #options: OddRequestsOptions
  #isStopped = false

  constructor(options: OddRequestsOptions) {
    this.#options = options
  }

  start(): void {
    const { world, prng } = this.#options
    world.schedule({ delayMs: 1 + prng.next(REST_MS_MAX), run: () => this.#next() })
  }

  stop(): void {
    this.#isStopped = true
  }

  #next(): void {
    if (this.#isStopped) return
    this.start()
    const { world, prng, members } = this.#options
    const all = members()
    const { member, process } = all[prng.next(all.length)]!
    if (member === undefined || process === undefined) return
    const request = this.#draw(member.stateMachine.store.revision)
    if (request === undefined) return
    const serve = async (): Promise<void> => {
      process.callCount++
      try {
        await member.requests.propose(request, { timeoutMs: TIMEOUT_MS }, () => undefined)
      } catch (error) {
        // A refusal and an unknown outcome are both valid responses.
        if (!(error instanceof RaftbaseError)) world.fail(error)
      }
      process.callCount--
    }
    world.schedule({ delayMs: 0.1, owner: process, run: () => world.act(() => void serve()) })
  }

  /**
   * Draws a request. Returns undefined for one that would disturb other clients, such as a change
   * of member attributes or of the feature level.
   */
  #draw(revision: number): RequestBody | undefined {
    const { prng, compacts, hasDeadlines, requestBytesMax } = this.#options
    if (prng.next(ONE_IS_LARGE) === 0) {
      const value = new Uint8Array(requestBytesMax - 40 + prng.next(200))
      return { type: 'put', key: ownKey(new Uint8Array(1)), value }
    }
    const body = (hasDeadlines ? randomTimedBody : randomBody)(prng, revision)
    switch (body.type) {
      case 'put':
        return { ...body, ...ownPut(body) }
      case 'deleteRange':
        return { ...body, ...ownDelete(body) }
      case 'txn':
        return { ...body, ...ownTxn(body) }
      case 'touch':
      case 'increment':
        return { ...body, key: ownKey(body.key) }
      case 'compaction':
        return compacts ? body : undefined
      case 'expire':
      case 'leaseGrant':
      case 'leaseRevoke':
        return body
      default:
        return undefined
    }
  }
}

// These functions move a request's writes to this client's own keys. It may read any key.

function ownKey(key: Uint8Array): Uint8Array {
  return key.length === 0 ? key : Buffer.concat([Buffer.from(BEGINNING), key])
}

function ownPut(put: PutRequest): PutRequest {
  return { ...put, key: ownKey(put.key) }
}

function ownDelete(request: DeleteRequest): DeleteRequest {
  const { key, rangeEnd } = request
  const own = { ...request, key: ownKey(key) }
  if (rangeEnd === undefined || rangeEnd.length === 0) return own
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0
  return { ...own, rangeEnd: isOpen ? Buffer.from(END) : ownKey(rangeEnd) }
}

function ownTxn(txn: TxnRequest): TxnRequest {
  return { ...txn, success: txn.success.map(ownOp), failure: txn.failure.map(ownOp) }
}

function ownOp(op: TxnOp): TxnOp {
  if (op.type === 'put') return { ...op, put: ownPut(op.put) }
  if (op.type === 'delete') return { ...op, delete: ownDelete(op.delete) }
  return op.type === 'txn' ? { ...op, txn: ownTxn(op.txn) } : op
}
