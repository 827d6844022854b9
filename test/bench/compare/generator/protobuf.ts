// The minimal protobuf support that the generator needs, independent of the codecs that it
// measures. Requests are built once and patched in place, and responses are read without allocating
// objects. The field numbers are those of member/proto/.

export function varint(value: number): Buffer {
  const bytes: number[] = []
  let rest = value
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128)
  return Buffer.from([...bytes, rest])
}

export function numberField(field: number, value: number): Buffer {
  return Buffer.concat([varint(field * 8), varint(value)])
}

/** Encodes a bytes field, or a message field that consists of `parts`. */
export function bytesField(field: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  return Buffer.concat([varint(field * 8 + 2), varint(content.length), content])
}

/** A cursor over the fields of one message. */
export class Fields {
  /** The current field's value if it is a number, and otherwise the position of its bytes. */
  value = 0
  start = 0
  end = 0
  #bytes: Buffer = Buffer.alloc(0)
  #at = 0
  #limit = 0

  open(bytes: Buffer, start = 0, end = bytes.length): this {
    this.#bytes = bytes
    this.#at = start
    this.#limit = end
    return this
  }

  /** Continues inside the current field, and abandons the rest of the enclosing message. */
  enter(): this {
    return this.open(this.#bytes, this.start, this.end)
  }

  /** Moves to the next field and returns its number, or 0 after the last. */
  next(): number {
    if (this.#at >= this.#limit) return 0
    const tag = this.#varint()
    this.start = this.#at
    this.value = this.#varint()
    if ((tag & 7) === 2) {
      this.start = this.#at
      this.#at += this.value
    } else if ((tag & 7) !== 0) throw new Error(`etcd's API has no wire type ${tag & 7}`)
    this.end = this.#at
    if (this.#at > this.#limit) throw new Error('a field is longer than its message')
    return tag >>> 3
  }

  /** Moves to the next field with this number, and returns true if there is one. */
  find(field: number): boolean {
    for (let found = this.next(); found !== 0; found = this.next()) if (found === field) return true
    return false
  }

  /** Returns the value of the next field with this number, or 0, which protobuf omits. */
  number(field: number): number {
    return this.find(field) ? this.value : 0
  }

  #varint(): number {
    let value = 0
    for (let scale = 1; this.#at < this.#limit; scale *= 128) {
      const byte = this.#bytes[this.#at++]!
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    throw new Error('a number is longer than its message')
  }
}

/** Returns the revision in the header of any response, or 0. */
export function revisionOf(answer: Fields): number {
  return answer.find(1) ? answer.enter().number(3) : 0
}
