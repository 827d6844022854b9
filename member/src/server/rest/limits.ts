// The limits of the REST API. The timeouts depend on each other: a request may wait 60 s for the
// cluster, so a connection counts as idle only after that.

import { SNAPSHOT_EXPORT_MS_MAX, SNAPSHOT_EXPORT_STALL_MS } from '../../config/limits.ts'

import { invariant } from '../../../../lib/assert.ts'

export interface RestLimits {
  /** The limit on the key and value of one request together. */
  readonly requestBytesMax: number
  /**
   * The limit on a key after percent-decoding. Three times this, plus the other headers, must fit
   * `headerBytesMax`.
   */
  readonly keyBytesMax: number
  /** The limit on a JSON body. */
  readonly jsonBytesMax: number
  /** The limit on the request line and headers together. */
  readonly headerBytesMax: number
  /**
   * The limit on requests that are arriving, queued or executing. Beyond it, requests that are
   * subject to admission control (store/node/requests/admission.ts) are refused at once.
   */
  readonly requestsInFlightMax: number
  /**
   * The limit on pending requests per connection. A connection that pipelines more gets no further
   * responses and is closed.
   */
  readonly pipelinedMax: number
  /** The limit on concurrent readers of /v1/status/stream. */
  readonly statusStreamsMax: number
  /** The limit on concurrent readers of /v1/watch. */
  readonly keyStreamsMax: number
  /**
   * How long a piece of a snapshot may wait for its client to read, and how long the whole download
   * may take.
   */
  readonly snapshotStallMs: number
  readonly snapshotMsMax: number
  /** The time allowed from the first byte, or the connection's start, to the end of the headers. */
  readonly headersTimeoutMs: number
  /** The time allowed from the first byte to the end of the body. */
  readonly requestTimeoutMs: number
  /** The time allowed between requests on a connection. */
  readonly keepAliveTimeoutMs: number
  /**
   * The time allowed without a byte in either direction, even while a response waits to be read.
   */
  readonly idleTimeoutMs: number
  /** How often the headers timeout and the request timeout are checked. */
  readonly timeoutCheckMs: number
  /** How long requests in flight may continue at shutdown before their connections are closed. */
  readonly closeGraceMs: number
  /** The default and the allowed range of `?timeout=`. */
  readonly deadlineMsDefault: number
  readonly deadlineMsMin: number
  readonly deadlineMsMax: number
}

export const REST_LIMITS: RestLimits = {
  requestBytesMax: 1_572_864,
  keyBytesMax: 8_192,
  jsonBytesMax: 16_384,
  headerBytesMax: 32_768,
  requestsInFlightMax: 10_000,
  pipelinedMax: 64,
  statusStreamsMax: 64,
  keyStreamsMax: 1_000,
  snapshotStallMs: SNAPSHOT_EXPORT_STALL_MS,
  snapshotMsMax: SNAPSHOT_EXPORT_MS_MAX,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  keepAliveTimeoutMs: 65_000,
  idleTimeoutMs: 75_000,
  timeoutCheckMs: 1_000,
  closeGraceMs: 3_000,
  deadlineMsDefault: 5_000,
  deadlineMsMin: 1,
  deadlineMsMax: 60_000,
}

/** Throws unless the limits are consistent with each other. */
export function checkRestLimits(limits: RestLimits): void {
  const { keyBytesMax, headerBytesMax } = limits
  invariant(keyBytesMax * 3 < headerBytesMax, 'longest key does not fit the headers', {
    keyBytesMax,
    headerBytesMax,
  })
  const { deadlineMsMin, deadlineMsDefault, deadlineMsMax, idleTimeoutMs } = limits
  invariant(
    deadlineMsMin <= deadlineMsDefault && deadlineMsDefault <= deadlineMsMax,
    'default deadline is out of range',
    { deadlineMsMin, deadlineMsDefault, deadlineMsMax },
  )
  invariant(deadlineMsMax < idleTimeoutMs, 'a waiting request would be cut off as idle', {
    deadlineMsMax,
    idleTimeoutMs,
  })
}
