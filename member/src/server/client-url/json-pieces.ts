// Converts a long response to JSON piece by piece. The text is the same as `toJson` gives for the
// whole, but none of it is retained (X4). It relies on how server/etcd-api/long-response.ts writes:
// fields come in order, and a piece ends after a field or after the length of a nested message.

import { invariant } from '../../../../lib/assert.ts'
import { Reader } from '../../wire/reader.ts'
import { type Field, type Message, messageOf } from './json-messages.ts'

/** A message that has begun. */
interface Open {
  readonly message: Message
  /** The offset of its end, in bytes from the start of the response. */
  readonly end: number
  /** The field that was written last. */
  last: Field | undefined
}

export class JsonPieces {
  /** The open messages, outermost first. */
  readonly #open: Open[]
  #bytes = 0

  constructor(type: string) {
    this.#open = [{ message: messageOf(type), end: Infinity, last: undefined }]
  }

  /** Returns the JSON of the next piece, which must not be empty. */
  push(piece: Uint8Array): string {
    let text = this.#bytes === 0 ? '{' : ''
    this.#bytes += piece.length
    const r = new Reader(piece)
    while (r.remaining > 0) {
      text += this.#field(r)
      while (this.#open.at(-1)!.end === this.#bytes - r.remaining) text += this.end()
    }
    return text
  }

  /** Closes the innermost message. After the last piece, that is the response itself. */
  end(): string {
    return this.#open.pop()!.last?.isRepeated === true ? ']}' : '}'
  }

  #field(r: Reader): string {
    const open = this.#open.at(-1)!
    const field = open.message.byNumber.get(r.tag() >>> 3)
    invariant(field !== undefined, 'an answer has a field that its schema has not')
    if (field.scalar !== undefined) {
      const value = field.scalar.read(r)
      return value === field.scalar.zero ? '' : leadTo(open, field) + value
    }
    const length = r.uint32()
    const end = this.#bytes - r.remaining + length
    this.#open.push({ message: messageOf(field.type), end, last: undefined })
    return `${leadTo(open, field)}{`
  }
}

/** Yields the line of JSON for a whole message of a stream, one field at a time. */
export function* resultLine(type: string, message: Uint8Array): Generator<string, void> {
  const pieces = new JsonPieces(type)
  const r = new Reader(message)
  yield '{"result":'
  while (r.remaining > 0) {
    const from = message.length - r.remaining
    r.skip(r.tag())
    yield pieces.push(message.subarray(from, message.length - r.remaining))
  }
  yield `${pieces.end()}}\n`
}

/** Returns the JSON between the previous value and a value of `field`. */
function leadTo(open: Open, field: Field): string {
  const { last } = open
  if (last === field) return ','
  open.last = field
  const name = `"${field.name}":${field.isRepeated === true ? '[' : ''}`
  if (last === undefined) return name
  return `${last.isRepeated === true ? ']' : ''},${name}`
}
