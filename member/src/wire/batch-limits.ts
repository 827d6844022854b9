// The limits of a batch of calls, which clients and members share (member/proto/batch.proto).

export const BATCH_CALLS_MAX = 512
/** The requests of a batch total at most this many bytes, unless it has only one. */
export const BATCH_BYTES_MAX = 256 * 1024
/** A batch's number is less than this far above the oldest one that its client waits for. */
export const BATCH_WINDOW = 1024
