// A long answer as JSON, piece by piece: the same text as `toJson` gives for the whole, of which nothing is kept here (X4). It
// relies on how etcd-api/long-answer.ts writes: fields come in their order, and a piece ends behind a field or behind the length of
// a message.

import { invariant } from '../../../lib/assert.ts'
import { Reader } from '../wire/reader.ts'
import { type Field, type Message, messageOf } from './json-messages.ts'

/** A message that has begun. */
interface Open {
  readonly message: Message
  /** In bytes of the whole answer. */
  readonly end: number
  /** The field that was written last. */
  last: Field | undefined
}

export class JsonPieces {
  /** The outermost first. */
  readonly #open: Open[]
  #bytes = 0

  constructor(type: string) {
    this.#open = [{ message: messageOf(type), end: Infinity, last: undefined }]
  }

  /** The text of the next piece, which is not empty. */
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

  /** Closes the innermost message: after the last piece, the answer. */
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

/** What stands between the value before and one of `field`. */
function leadTo(open: Open, field: Field): string {
  const { last } = open
  if (last === field) return ','
  open.last = field
  const name = `"${field.name}":${field.isRepeated === true ? '[' : ''}`
  if (last === undefined) return name
  return `${last.isRepeated === true ? ']' : ''},${name}`
}
