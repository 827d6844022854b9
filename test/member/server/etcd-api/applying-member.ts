// Serves etcd's services from a real state machine without Raft, so a write is applied immediately.
// The test controls which writes the member has not seen yet and when its reads are confirmed.

import { setImmediate } from 'node:timers/promises'
import { GRPC_SETTINGS } from '../../../support/grpc-settings.ts'
import { systemClock } from '../../../../lib/clock.ts'
import { encodeRequest, type RequestBody } from '../../../../member/src/store/apply/request.ts'
import { type ApplyResult, StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import type { AuthChange } from '../../../../member/src/store/auth/records.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { GrpcServer } from '../../../../member/src/server/etcd-api/server.ts'
import type { Status } from '../../../../member/src/net/grpc/status.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import { Access } from '../../../../member/src/store/node/auth/access.ts'
import { type Principal, OWN_WORK } from '../../../../member/src/store/node/auth-node.ts'
import type { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import type { WaitingLease } from '../../../../member/src/store/node/requests/leases.ts'
import { Watching } from '../../../../member/src/store/node/requests/watching.ts'
import type { ServingMember } from '../../../../member/src/store/node/facade.ts'
import { LoadSampler } from '../../../../member/src/store/node/usage/load-sampler.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { stateOf } from '../../../support/snapshot-files.ts'

export const ELECTION_MS = 1000
export const PROGRESS_MS = 600_000

const ADMIT_ALL = {
  maybeRefuse: () => false,
  maybeEnter: () => true,
  leave() {},
} as unknown as Admission

export class ApplyingMember {
  readonly timers = new ManualTimers()
  readonly stateMachine: StateMachine
  readonly watching: Watching
  readonly access: Access
  readonly server: GrpcServer
  readonly memberId = '00000000000000a1'
  readonly isLearner = false
  readonly firstLevel = { wait: (then: () => void): void => then() }
  clusterId = 'c1'
  leader: string | undefined = this.memberId
  term = 1
  /** Only the status reports it. */
  quotaBytes: number | undefined
  /** The quota under which writes are applied. `quotaBytes` is only reported. */
  entryQuotaBytes = 1e12
  /**
   * Writes that another member has acknowledged. They are applied here before the next write or
   * confirmed read.
   */
  readonly behind: RequestBody[] = []
  /** Reads and lease queries wait for this promise. */
  #confirmation = Promise.resolve()

  readonly requests = {
    load: new LoadSampler(systemClock),
    confirm: async (): Promise<void> => {
      await this.#confirmation
      this.#catchUp()
    },
    enterRead: (read: { confirmed(): void }): void => {
      void this.requests.confirm().then(() => read.confirmed())
    },
    checkBatchWrite: (call: unknown, request: RequestBody) => ({ call, request }),
    enterWrite: (
      request: RequestBody,
      write: { applied(result: ApplyResult): void },
      _timeoutMs: number,
      caller: Principal | undefined,
    ): void => write.applied(this.#write(request, caller)),
    propose: async (
      request: RequestBody,
      { caller }: { readonly caller?: Principal | undefined },
      read: (result: ApplyResult) => unknown,
    ) => read(this.#write(request, caller)),
  }

  readonly leases = {
    ttlSecondsMin: 1,
    freeQuestions: 200_000,
    list: () => [...this.stateMachine.leases.keys()],
    listInSlices: () => oneSliceLater([...this.stateMachine.leases.keys()]),
    abandon: () => undefined,
    enter: (question: WaitingLease): void => void this.#respond(question),
  }

  constructor({ level = 1, budget = new ByteBudget(), admission = ADMIT_ALL } = {}) {
    const { members, confState } = stateOf([])
    const position = { index: 0, term: 0, membershipEpoch: 0, removed: [], leases: [] }
    const restored = { ...position, level, store: new Store() }
    this.stateMachine = new StateMachine({ members: [...members.values()], confState, restored })
    const { timers } = this
    this.watching = new Watching(timers, this.store)
    this.access = new Access({
      stateMachine: () => this.stateMachine,
      requests: this.requests as never,
      hasLeader: () => true,
      clock: timers,
      start: position,
    })
    this.server = new GrpcServer({
      ...GRPC_SETTINGS,
      node: { serving: this as unknown as ServingMember },
      admission,
      budget,
      clock: timers,
      timers,
      log: { error() {}, debug() {} },
      requestTimeoutMs: 7000,
      requestBytesMax: () => 1000,
      electionMs: ELECTION_MS,
      progressMs: PROGRESS_MS,
      hasOwnHttp2: true,
    })
  }

  get store(): StateMachine['store'] {
    return this.stateMachine.store
  }

  clusterTimeMs(): number {
    return this.timers.wallMs()
  }

  status() {
    const { quotaUsedBytes, appliedIndex: applied, store } = this.stateMachine
    const { quotaBytes, leader, term } = this
    const position = { leader, term, applied, committed: applied }
    return { alarms: [], ...position, stateBytes: store.bytes, quotaBytes, quotaUsedBytes }
  }

  /** Applies the request and returns the resulting revision. */
  apply(request: RequestBody): number {
    const { outcome } = this.#write(request, OWN_WORK)
    if (outcome.type === 'refused') throw new Error(`${request.type}: ${outcome.reason}`)
    return this.store.revision
  }

  put(key: string, value = '', lease = ''): number {
    return this.apply({ type: 'put', key: Buffer.from(key), value: Buffer.from(value), lease })
  }

  delete(key: string): number {
    return this.apply({ type: 'deleteRange', key: Buffer.from(key) })
  }

  /** Grants a lease and returns its ID in the state machine's format. */
  grant(number: number): string {
    const id = number.toString(16).padStart(16, '0')
    this.apply({ type: 'leaseGrant', id, ttlSeconds: 900 })
    return id
  }

  /** Compacts everything before the latest revision. */
  compact(): void {
    this.apply({ type: 'compaction', revision: this.store.revision })
  }

  changeUsers(...changes: readonly AuthChange[]): void {
    for (const change of changes) this.apply({ type: 'auth', change })
  }

  /** No read is confirmed until the returned function is called. */
  holdReads(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#confirmation = promise
    return resolve
  }

  /**
   * Opens a call whose client keeps up until `isReady` is set to false. `user` is the common name
   * of the client's certificate.
   */
  open(path: string, { user, hasleader }: { user?: string; hasleader?: string } = {}) {
    const client = {
      isReady: true,
      messages: [] as Uint8Array[],
      /** The status code and message, once the call has ended. */
      ending: undefined as string | undefined,
    }
    const send = (message: Uint8Array): boolean =>
      client.messages.push(message.subarray(PREFIX_BYTES)) > 0 && client.isReady
    const handler = this.server.accept({
      path,
      commonName: user,
      header: (name) => (name === 'hasleader' ? hasleader : undefined),
      send,
      end({ code, message }: Status, last?: Uint8Array) {
        if (last !== undefined) send(last)
        client.ending = `${code} ${message}`.trim()
      },
    })
    return Object.assign(client, { handler })
  }

  /** Sends one message and gives the member one event loop turn to handle it. */
  async request(path: string, request: Uint8Array, user?: string) {
    const client = this.open(path, user === undefined ? {} : { user })
    client.handler.message(request)
    await setImmediate()
    return client
  }

  async #respond(question: WaitingLease): Promise<void> {
    await this.#confirmation
    const grantedSeconds = this.stateMachine.leases.get(question.lease)
    if (grantedSeconds === undefined) question.responded(undefined)
    else question.responded({ grantedSeconds, remainingMs: 1000 * grantedSeconds })
  }

  #catchUp(): void {
    for (const request of this.behind.splice(0)) this.apply(request)
  }

  #write(request: RequestBody, caller: Principal | undefined): ApplyResult {
    this.#catchUp()
    const index = this.stateMachine.appliedIndex + 1
    const quotaBytes = this.entryQuotaBytes
    const whole = { origin: this.memberId, sequence: index, quotaBytes, caller, request }
    const result = this.stateMachine.applyNormal(
      index,
      1,
      encodeRequest({ ...whole, timeMs: this.clusterTimeMs() }),
    )!
    this.access.applied(result.outcome)
    this.watching.applied()
    return result
  }
}

function* oneSliceLater<Result>(result: Result): Generator<void, Result, void> {
  yield
  return result
}
