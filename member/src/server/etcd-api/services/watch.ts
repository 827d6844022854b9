// etcd's Watch service. One call carries any number of watchers, whose events and progress
// notifications are sent in the order in which they occurred. A slow client is sent nothing more
// until it has read, and its watchers then catch up from history. A watcher whose user may no
// longer read its range is canceled before it receives another write.

import { EMPTY_BYTES, equalBytes } from '../../../../../lib/bytes.ts'
import { toSafe } from '../../../store/apply/request.ts'
import type {
  Slices,
  WatchBatch,
  Watcher,
  WatchOwner,
  WatchRequest as WatchedRange,
} from '../../../store/mvcc/store.ts'
import type { Principal } from '../../../store/node/auth-node.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import {
  decodeWatchRequest,
  type WatchCreateRequest,
  type WatchRequest,
} from '../../../wire/watch.gen.ts'
import type { Writer } from '../../../wire/writer.ts'
import { CallPermissions } from '../call-permissions.ts'
import type { Call, CallHandler } from '../../../net/grpc/connection.ts'
import { failureStatus, NO_LEADER, NOT_FOR_LEARNERS, refusalStatus } from '../error-map.ts'
import type { LongLivedCall, Services } from '../service-context.ts'
import { CODES, status, type Status, TOO_MANY_REQUESTS } from '../../../net/grpc/status.ts'
import { WatchResponses, writeFlag } from '../watch-responses.ts'

const CREATED = 3 << 3
const CANCELED = 4 << 3
const COMPACT_REVISION = 5 << 3
const CANCEL_REASON = (6 << 3) | 2

const NO_PUTS = 0
const NO_DELETES = 1
/** The watch ID of a response that concerns no watcher, or a watcher that was refused. */
const NO_WATCH = -1n
const FIRST_KEY = new Uint8Array(1)

const DUPLICATE_ID = 'mvcc: duplicate watch ID provided on the WatchStream'
const EMPTY_RANGE = 'mvcc: watcher range is empty'
const COMPACTED = 'etcdserver: mvcc: required revision has been compacted'
const TOO_MANY = 'etcdserver: too many requests'

/** The limit on watchers per call. */
const WATCHERS_MAX = 100_000
/** The limit on requests from a client that does not read its responses. */
const UNREAD_MAX = 100_000
/** These estimate the memory of a call, and of a watcher without its keys. */
const CALL_BYTES = 1024
const WATCHER_BYTES = 1024

export function watch(call: Call, services: Services): CallHandler {
  return new WatchCall(call, services)
}

class WatchCall implements CallHandler, LongLivedCall {
  readonly #call: Call
  readonly #services: Services
  /** Undefined when the call was refused at once. */
  readonly #member: ServingMember | undefined
  readonly needsLeader: boolean
  readonly needsMessage = false
  readonly #watches = new Map<bigint, ClientWatch>()
  #responses: WatchResponses | undefined
  #nextId = 0n
  /** True while the client keeps up with the responses. */
  isReady = true
  /** The number of requests since the client stopped keeping up. */
  #unread = 0
  /** True if one of those requests was a progress request. */
  #owesProgress = false
  #isOver = false
  /** The caller of the watches, whose token stays valid while the stream is open. */
  #caller: Principal | undefined
  readonly #unsubscribe: (() => void) | undefined
  readonly #ignoreCompactions: (() => void) | undefined

  constructor(call: Call, services: Services) {
    this.#call = call
    this.#services = services
    this.needsLeader = call.header('hasleader') === 'true'
    const { member } = services
    if (member === undefined) this.#end(NO_LEADER)
    else if (member.isLearner) this.#end(NOT_FOR_LEARNERS)
    else if (this.#maybeHold(CALL_BYTES)) this.#member = member
    else this.#end(TOO_MANY_REQUESTS)
    if (!this.#isOver) services.longLived.add(this)
    this.#unsubscribe = this.#member?.access.onChange(
      () => this.#reauthorize(),
      () => this.#caller,
    )
    this.#ignoreCompactions = this.#member?.watching.onCompaction(() => this.#sendResumePoints())
  }

  message(bytes: Uint8Array): void {
    if (this.#isOver) return
    if (!this.isReady && ++this.#unread > UNREAD_MAX) {
      this.#end(TOO_MANY_REQUESTS)
      return
    }
    let request: WatchRequest['requestUnion']
    try {
      request = decodeWatchRequest(bytes).requestUnion
    } catch (error) {
      this.#end(failureStatus(error) ?? status('internal', String(error)))
      return
    }
    switch (request?.type) {
      case 'createRequest':
        this.#create(request.value)
        break
      case 'cancelRequest':
        this.#cancel(request.value.watchId)
        break
      case 'progressRequest':
        this.#sendProgress()
        break
      default:
    }
  }

  /** The watchers stay, because the client still reads. */
  halfClosed(): void {}

  ready(): void {
    this.isReady = true
    this.#unread = 0
    for (const { watcher } of this.#watches.values()) {
      // The client may fall behind again during this loop.
      if (this.isReady) this.#member!.watching.resume(watcher)
    }
    if (!this.#owesProgress) return
    this.#owesProgress = false
    this.#sendProgress()
  }

  closed(): void {
    this.#leave()
  }

  /** Ends the call from the member's side, so that the client continues on another member. */
  stop(ending: Status): void {
    this.#end(ending)
  }

  /** Notifies each watcher that requested progress and has had no events since the last time. */
  notifyProgress(): void {
    for (const one of this.#watches.values()) one.maybeNotifyProgress()
  }

  send(message: Writer): void {
    if (!this.#call.send(message.finish())) this.isReady = false
  }

  /** If the memory budget is exhausted, the watchers pause as they do for a slow client. */
  admit(bytes: number): boolean {
    const { account } = this.#call
    if (account === undefined || account.admit(bytes)) return true
    this.isReady = false
    account.wait(this, bytes, () => this.ready())
    return false
  }

  get responses(): WatchResponses {
    return (this.#responses ??= new WatchResponses(this.#call, this.#services, this.#member!))
  }

  forget({ id, interval }: ClientWatch): void {
    if (this.#watches.delete(id)) this.#release(watcherBytes(interval))
  }

  #maybeHold(bytes: number): boolean {
    return this.#services.budget.maybeAddWatcher(bytes, this.#call.account, this.#call.share?.user)
  }

  #release(bytes: number): void {
    this.#services.budget.removeWatcher(bytes, this.#call.account, this.#call.share?.user)
  }

  #create(request: WatchCreateRequest): void {
    const member = this.#member!
    const interval = intervalOf(request)
    const startRevision = toSafe(request.startRevision)
    const permissions = new CallPermissions(this.#call, member)
    const refusal =
      denialReason(permissions, interval) ??
      this.#cancelReason(request, interval) ??
      (this.#maybeHold(watcherBytes(interval)) ? undefined : TOO_MANY)
    if (refusal !== undefined) {
      const w = this.responses.newResponse(this.#revision, NO_WATCH)
      writeFlag(w, CREATED)
      writeFlag(w, CANCELED)
      w.byte(CANCEL_REASON)
      w.string(refusal)
      this.send(w)
      return
    }
    const id = request.watchId === 0n ? this.#freeId() : request.watchId
    const w = this.responses.newResponse(this.#revision, id)
    writeFlag(w, CREATED)
    this.send(w)
    this.#caller = permissions.caller
    const one = new ClientWatch({ call: this, member, id, request, interval, permissions })
    this.#watches.set(id, one)
    one.begin({
      ...interval,
      startRevision,
      isWithoutPuts: request.filters.includes(NO_PUTS),
      isWithoutDeletes: request.filters.includes(NO_DELETES),
    })
  }

  #cancelReason(request: WatchCreateRequest, { key, rangeEnd }: WatchedRange): string | undefined {
    if (this.#watches.has(request.watchId) && request.watchId !== 0n) return DUPLICATE_ID
    if (this.#watches.size >= WATCHERS_MAX) return TOO_MANY
    if (request.startRevision < 0n) return COMPACTED
    const isBounded =
      rangeEnd !== undefined && rangeEnd.length > 0 && !equalBytes(rangeEnd, FIRST_KEY)
    return isBounded && Buffer.compare(rangeEnd, key) <= 0 ? EMPTY_RANGE : undefined
  }

  #freeId(): bigint {
    while (this.#watches.has(this.#nextId)) this.#nextId++
    return this.#nextId++
  }

  #reauthorize(): void {
    for (const [id, one] of this.#watches) {
      const refusal = one.denialReason()
      if (refusal !== undefined) this.#cancel(id, refusal)
    }
  }

  #cancel(id: bigint, reason?: string): void {
    const one = this.#watches.get(id)
    if (one === undefined) return
    one.end()
    const w = this.responses.newResponse(this.#revision, id)
    writeFlag(w, CANCELED)
    if (reason !== undefined) {
      w.byte(CANCEL_REASON)
      w.string(reason)
    }
    this.send(w)
  }

  /**
   * Sends nothing while any watcher is behind, since the client repeats its request. All requests
   * that arrive while the client is not reading get one response.
   */
  #sendProgress(): void {
    if (!this.isReady) {
      this.#owesProgress = true
      return
    }
    if (this.#watches.size === 0) return
    for (const one of this.#watches.values()) if (!one.isInStep) return
    const w = this.responses.newResponse(this.#revision, NO_WATCH)
    this.send(w)
  }

  /** Without this, the client of a quiet watcher would reconnect from a compacted revision. */
  #sendResumePoints(): void {
    for (const one of this.#watches.values()) one.maybeSendProgress()
  }

  get #revision(): number {
    return this.#member!.stateMachine.store.revision
  }

  #end(ending: Status): void {
    if (this.#isOver) return
    this.#leave()
    this.#call.end(ending)
  }

  #leave(): void {
    this.#isOver = true
    if (this.#services.longLived.delete(this)) this.#release(CALL_BYTES)
    this.#call.account?.cancel(this)
    this.#unsubscribe?.()
    this.#ignoreCompactions?.()
    for (const one of this.#watches.values()) one.end()
  }
}

class ClientWatch implements WatchOwner {
  readonly #call: WatchCall
  readonly #member: ServingMember
  readonly id: bigint
  readonly interval: WatchedRange
  readonly prevKv: boolean
  readonly fragment: boolean
  readonly #startRevision: bigint
  readonly #progressNotify: boolean
  readonly #permissions: CallPermissions
  #watcher: Watcher | undefined
  #hasSentEvents = false

  constructor(options: {
    call: WatchCall
    member: ServingMember
    id: bigint
    request: WatchCreateRequest
    interval: WatchedRange
    permissions: CallPermissions
  }) {
    this.#call = options.call
    this.#member = options.member
    this.id = options.id
    this.interval = options.interval
    this.prevKv = options.request.prevKv
    this.fragment = options.request.fragment
    this.#startRevision = options.request.startRevision
    this.#progressNotify = options.request.progressNotify
    this.#permissions = options.permissions
  }

  get watcher(): Watcher {
    return this.#watcher!
  }

  /** This is false until the store has reached the watcher's start revision. */
  get isInStep(): boolean {
    const { watching, stateMachine } = this.#member
    const hasBegun = this.#startRevision <= stateMachine.store.revision
    return hasBegun && watching.isInStep(this.watcher)
  }

  get isReady(): boolean {
    return this.#call.isReady
  }

  admit(bytes: number, batch: WatchBatch): boolean {
    return this.#call.admit(this.prevKv ? bytes + this.#call.responses.previousBytes(batch) : bytes)
  }

  prepare(bytes: number, batch: WatchBatch): Slices<boolean> {
    const admit = (size: number): boolean => this.#call.admit(size)
    const revision = this.#headerRevision(batch)
    return this.#call.responses.prepare(batch, { bytes, revision, recipient: this, admit })
  }

  denialReason(): string | undefined {
    return denialReason(this.#permissions, this.interval)
  }

  begin(range: WatchedRange): void {
    this.#watcher = this.#member.watching.watch(range, this)
  }

  end(): void {
    this.#member.watching.cancel(this.watcher)
    this.#call.forget(this)
  }

  deliver(batch: WatchBatch): void {
    this.#hasSentEvents = true
    const revision = this.#headerRevision(batch)
    if (!this.#call.responses.sendEvents(batch, revision, this)) this.#call.isReady = false
  }

  /**
   * Events from history carry the store's current revision, so the client sees how far behind it
   * is.
   */
  #headerRevision({ revision }: WatchBatch): number {
    return this.watcher.state === 'unsynced' ? this.#member.stateMachine.store.revision : revision
  }

  compacted(compactRevision: number): void {
    this.#call.forget(this)
    const w = this.#call.responses.newResponse(0, this.id)
    writeFlag(w, CANCELED)
    w.byte(COMPACT_REVISION)
    w.safeInt(compactRevision)
    this.#call.send(w)
  }

  maybeNotifyProgress(): void {
    const hasSentEvents = this.#hasSentEvents
    this.#hasSentEvents = false
    if (!hasSentEvents) this.maybeSendProgress()
  }

  maybeSendProgress(): void {
    if (!this.#progressNotify || !this.isReady || !this.isInStep) return
    const w = this.#call.responses.newResponse(this.#member.stateMachine.store.revision, this.id)
    this.#call.send(w)
  }
}

/**
 * Formats a refusal as Go prints a status. etcd's client compares the whole text, and logs in again
 * after some refusals.
 */
function denialReason(
  permissions: CallPermissions,
  { key, rangeEnd }: WatchedRange,
): string | undefined {
  const refusal = permissions.refusalOf({ type: 'read', key, rangeEnd })
  if (refusal === undefined) return undefined
  const { code, message } = refusalStatus(refusal)
  const [name = ''] = Object.entries(CODES).find(([, number]) => number === code) ?? []
  return `rpc error: code = ${name.charAt(0).toUpperCase()}${name.slice(1)} desc = ${message}`
}

/**
 * An empty key means the first key. The keys are copied, because a view would keep its whole buffer
 * alive.
 */
function intervalOf({ key, rangeEnd }: WatchCreateRequest): WatchedRange {
  return {
    key: key.length === 0 ? FIRST_KEY : new Uint8Array(key),
    rangeEnd: rangeEnd.length === 0 ? EMPTY_BYTES : new Uint8Array(rangeEnd),
  }
}

/** The index of watchers keeps the keys a second time. */
function watcherBytes({ key, rangeEnd }: WatchedRange): number {
  return WATCHER_BYTES + 2 * (key.length + (rangeEnd?.length ?? 0))
}
