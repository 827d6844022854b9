// How messages are stored. Each program that publishes to a topic has one key, `topic/NAME/~ID`,
// which it overwrites with every batch. Subscribers receive the batches by watching those keys.
//
// A value is a format byte, the batch's number in 6 bytes, and then each message after its length
// in 4 bytes. The numbers are big-endian.

import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Entry } from '../entry.ts'
import type { Validator } from '../options.ts'

const FORMAT = 1
const NUMBER_BYTES = 6
const HEADER_BYTES = 1 + NUMBER_BYTES
const LENGTH_BYTES = 4
/** The fixed length tells a topic's keys from those of a topic with a longer name. */
export const PUBLISHER_ID_LENGTH = 24
const TOPIC_LENGTH_MAX = 1024

export const TOPIC: Validator = {
  accepted: `well-formed text of 1 to ${TOPIC_LENGTH_MAX} characters`,
  isValid: (value) =>
    typeof value === 'string' &&
    value !== '' &&
    value.length <= TOPIC_LENGTH_MAX &&
    value.isWellFormed(),
}

/** The key of a publisher is this prefix and its ID. */
export function prefixOf(topic: string): string {
  return `topic/${topic}/~`
}

export function publisherIdOf(uniqueText: string): string {
  return createHash('sha256').update(uniqueText).digest('hex').slice(0, PUBLISHER_ID_LENGTH)
}

/** `number` tells the batch from all others of its publisher. */
export function encodeBatch(number: number, messages: readonly Uint8Array[]): Uint8Array {
  const bytes = messages.reduce((sum, { length }) => sum + LENGTH_BYTES + length, HEADER_BYTES)
  const batch = Buffer.allocUnsafe(bytes)
  let at = batch.writeUIntBE(number, batch.writeUInt8(FORMAT), NUMBER_BYTES)
  for (const message of messages) {
    at = batch.writeUInt32BE(message.length, at)
    batch.set(message, at)
    at += message.length
  }
  return batch
}

/** Returns views of the entry's bytes. Throws INVALID_ARGUMENT if `publish` did not write it. */
export function messagesOf(entry: Entry): Buffer[] {
  const { buffer, byteOffset, length } = entry.bytes
  const batch = Buffer.from(buffer, byteOffset, length)
  const messages: Buffer[] = []
  let at = HEADER_BYTES
  while (at + LENGTH_BYTES <= length) {
    const start = at + LENGTH_BYTES
    at = start + batch.readUInt32BE(at)
    messages.push(batch.subarray(start, at))
  }
  if (batch[0] === FORMAT && at === length) return messages
  const { key } = entry
  const message = `the key ${JSON.stringify(key)} holds no messages that this version can read: write below topic/ only with publish, and subscribe again`
  throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { key } })
}
