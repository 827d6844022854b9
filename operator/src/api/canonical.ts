// Canonical JSON, which is equal exactly when the objects are, and short fingerprints of it. Every
// reconcile compares and fingerprints whole objects, so neither operation builds the text.

type Fields = Readonly<Record<string, unknown>>

/** Returns JSON with the keys of every object sorted. Undefined fields are omitted. */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`
  if (!isFields(value)) return JSON.stringify(value) ?? 'null'
  let text = ''
  for (const key of sortedKeys(value)) {
    const field = value[key]
    if (field === undefined) continue
    text += `${text === '' ? '{' : ','}${JSON.stringify(key)}:${canonicalJson(field)}`
  }
  return text === '' ? '{}' : `${text}}`
}

/** True if both values have the same {@link canonicalJson}. */
export function isSameJson(left: unknown, right: unknown): boolean {
  if (left === right) return true
  if (Array.isArray(left) && Array.isArray(right)) {
    return left.length === right.length && left.every((item, i) => isSameJson(item, right[i]))
  }
  if (!isFields(left) || !isFields(right)) return canonicalJson(left) === canonicalJson(right)
  let unmatched = 0
  for (const key of Object.keys(right)) if (right[key] !== undefined) unmatched += 1
  for (const key of Object.keys(left)) {
    const field = left[key]
    if (field === undefined) continue
    const other = Object.hasOwn(right, key) ? right[key] : undefined
    if (other === undefined || !isSameJson(field, other)) return false
    unmatched -= 1
  }
  return unmatched === 0
}

/**
 * Hashes the {@link canonicalJson} to 16 hex digits, to distinguish versions of the operator's own
 * objects. It resists accidents, not attackers. Stored objects carry the result, so changing the
 * algorithm would make the operator rewrite them all.
 */
export function fingerprint(value: unknown): string {
  const hash = new JsonHash()
  hash.addValue(value)
  return hash.digest()
}

const QUOTE = 0x22
const BACKSLASH = 0x5c
const PRINTABLE_MIN = 0x20
const SURROGATE_MIN = 0xd800
const FIRST_PRIME = 0x01000193
const SECOND_PRIME = 0x85ebca6b | 0

/** Two FNV-1a hashes with different offsets, mixed once more at the end. */
class JsonHash {
  #first = 0x811c9dc5 | 0
  #second = 0x01000193
  #position = 0

  addValue(value: unknown): void {
    if (typeof value === 'string') this.#addString(value)
    else if (Array.isArray(value)) this.#addList(value)
    else if (isFields(value)) this.#addFields(value)
    else this.#addText(canonicalJson(value))
  }

  digest(): string {
    const first = Math.imul(this.#first ^ (this.#second >>> 15), 0x2c1b3c6d)
    const second = Math.imul(this.#second ^ (first >>> 13), 0x297a2d39)
    return hex(first >>> 16) + hex(first) + hex(second >>> 16) + hex(second)
  }

  #addList(items: readonly unknown[]): void {
    this.#addText('[')
    for (let i = 0; i < items.length; i += 1) {
      if (i > 0) this.#addText(',')
      this.addValue(items[i])
    }
    this.#addText(']')
  }

  #addFields(fields: Fields): void {
    this.#addText('{')
    const start = this.#position
    for (const key of sortedKeys(fields)) {
      const field = fields[key]
      if (field === undefined) continue
      if (this.#position > start) this.#addText(',')
      this.#addString(key)
      this.#addText(':')
      this.addValue(field)
    }
    this.#addText('}')
  }

  /**
   * Adds a quoted string. Most strings need no JSON escapes. For the others, the hashing starts
   * over with the escaped form.
   */
  #addString(text: string): void {
    let position = this.#position
    let first = Math.imul(this.#first ^ QUOTE, FIRST_PRIME)
    let second = Math.imul(this.#second ^ (QUOTE + position++), SECOND_PRIME)
    for (let i = 0; i < text.length; i += 1) {
      const code = text.charCodeAt(i)
      if (code < PRINTABLE_MIN || code === QUOTE || code === BACKSLASH || code >= SURROGATE_MIN) {
        this.#addText(JSON.stringify(text))
        return
      }
      first = Math.imul(first ^ code, FIRST_PRIME)
      second = Math.imul(second ^ (code + position++), SECOND_PRIME)
    }
    this.#first = Math.imul(first ^ QUOTE, FIRST_PRIME)
    this.#second = Math.imul(second ^ (QUOTE + position), SECOND_PRIME)
    this.#position = position + 1
  }

  #addText(text: string): void {
    for (let i = 0; i < text.length; i += 1) {
      const code = text.charCodeAt(i)
      this.#first = Math.imul(this.#first ^ code, FIRST_PRIME)
      this.#second = Math.imul(this.#second ^ (code + this.#position++), SECOND_PRIME)
    }
  }
}

/** Up to this many keys, an insertion sort is several times faster than `sort`. */
const FEW_KEYS = 24

function sortedKeys(fields: Fields): readonly string[] {
  const keys = Object.keys(fields)
  if (keys.length > FEW_KEYS) return keys.toSorted()
  for (let next = 1; next < keys.length; next += 1) {
    const key = keys[next]!
    let at = next
    for (; at > 0 && keys[at - 1]! > key; at -= 1) keys[at] = keys[at - 1]!
    keys[at] = key
  }
  return keys
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Formats the lower 16 bits. */
function hex(value: number): string {
  return (value & 0xffff).toString(16).padStart(4, '0')
}
