// Parses hand-written JSON. It tolerates trailing commas and typographic quotes, and reports errors
// by line, in words that need no knowledge of parsers. It does no I/O.

const DEPTH_MAX = 64

type ParsedJson =
  | { readonly ok: true; readonly value: unknown }
  /** `reason` follows the file's name: "is not JSON: line 3 …". */
  | { readonly ok: false; readonly reason: string }

export function parseJson(text: string): ParsedJson {
  try {
    return { ok: true, value: JSON.parse(text) }
  } catch {
    return new JsonReader(withoutFence(text)).read()
  }
}

/** Removes the Markdown code fence from a pasted example, and preserves the line numbers. */
function withoutFence(text: string): string {
  const [, inner] = /^\s*```\w*(\r?\n[^]*\n)```\s*$/.exec(text) ?? []
  return inner ?? text
}

class JsonSyntaxError extends Error {}

/** A lenient parser for text that JSON.parse rejects. If it fails too, it explains why. */
class JsonReader {
  readonly #text: string
  #position = 0
  #depth = 0

  constructor(text: string) {
    this.#text = text
  }

  read(): ParsedJson {
    try {
      if (OTHER_FORMAT.test(this.#text)) {
        throw new JsonSyntaxError(
          'it looks like YAML or like a file of variables; JSON begins with {',
        )
      }
      this.#skipSpace()
      if (this.#next === '') throw new JsonSyntaxError('it is empty')
      const value = this.#value()
      this.#skipSpace()
      if (this.#next !== '') this.#fail(`has ${this.#currentWord()} after the end`)
      return { ok: true, value }
    } catch (error) {
      if (!(error instanceof JsonSyntaxError)) throw error
      return { ok: false, reason: `is not JSON: ${error.message}` }
    }
  }

  get #next(): string {
    return this.#text[this.#position] ?? ''
  }

  #value(): unknown {
    if (this.#next === '{') return this.#object()
    if (this.#next === '[') return this.#list()
    if (isQuote(this.#next)) return this.#string()
    const word = this.#take(/[-+.\w]+/y)
    const literal = LITERALS.get(word.toLowerCase())
    if (literal !== undefined) return literal.value
    if (/^-?(0|[1-9][0-9]*)(\.[0-9]+)?(e[-+]?[0-9]+)?$/i.test(word)) return Number(word)
    this.#position -= word.length
    return this.#fail(
      `has ${this.#currentWord()} where a value is expected: put strings in "quotes"`,
    )
  }

  #object(): unknown {
    const entries = new Map<string, unknown>()
    this.#items('}', () => {
      if (!isQuote(this.#next)) {
        this.#fail(`has ${this.#currentWord()} where a name in "quotes" is expected`)
      }
      const key = this.#string()
      this.#skipSpace()
      if (entries.has(key)) this.#fail(`has "${key.slice(0, 64)}" again`)
      if (this.#next !== ':') this.#fail(`has no : after "${key.slice(0, 64)}"`)
      this.#position++
      this.#skipSpace()
      entries.set(key, this.#value())
    })
    return Object.fromEntries(entries)
  }

  #list(): unknown {
    const values: unknown[] = []
    this.#items(']', () => values.push(this.#value()))
    return values
  }

  /** Reads the comma-separated items between brackets. A trailing comma is allowed. */
  #items(end: string, readItem: () => void): void {
    const start = this.#position
    if (++this.#depth > DEPTH_MAX) this.#fail('is nested too deeply')
    this.#position++
    this.#skipSpace()
    while (this.#next !== end) {
      if (this.#next === '')
        throw new JsonSyntaxError(`the ${end} for line ${this.#lineOf(start)} is missing`)
      readItem()
      this.#skipSpace()
      if (this.#next === ',') {
        this.#position++
        this.#skipSpace()
      } else if (this.#next !== end && this.#next !== '') {
        this.#fail(`has no comma before ${this.#currentWord()}`)
      }
    }
    this.#position++
    this.#depth--
  }

  #string(): string {
    const body = this.#next === '"' ? /"(?:[^"\\\n]|\\.)*"/y : /[“”„](?:[^“”„\\\n]|\\.)*[“”„]/y
    const found = this.#take(body)
    if (found === '') this.#fail('has a string without a closing quote')
    const inner = found.slice(1, -1)
    try {
      return String(JSON.parse(`"${inner.replaceAll(/(?<!\\)["\t]/g, escapeOne)}"`))
    } catch {
      return this.#fail(`has a \\ in ${found.slice(0, 64)}: write \\\\ for a literal backslash`)
    }
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#position
    const found = pattern.exec(this.#text)?.[0] ?? ''
    this.#position += found.length
    return found
  }

  #skipSpace(): void {
    this.#take(/[\s\u200B-\u200F\u2060]+/y)
    if (/^(\/\/|\/\*|#)/.test(this.#text.slice(this.#position, this.#position + 2))) {
      this.#fail('has a comment, which JSON does not allow: remove it')
    }
  }

  /** Returns the word at the current position, for an error message. */
  #currentWord(): string {
    const rest = this.#text.slice(this.#position, this.#position + 32)
    return /^[^\s,:{}[\]]+|^./.exec(rest)?.[0] ?? 'nothing'
  }

  #lineOf(position: number): number {
    return this.#text.slice(0, position).split('\n').length
  }

  #fail(what: string): never {
    throw new JsonSyntaxError(`line ${this.#lineOf(this.#position)} ${what}`)
  }
}

const OTHER_FORMAT = /^\s*(?:#[^\n]*\n\s*)*(?:---|[\w-]+\s*[:=])/

const LITERALS: ReadonlyMap<string, { readonly value: boolean | null }> = new Map([
  ['true', { value: true }],
  ['false', { value: false }],
  ['null', { value: null }],
])

function isQuote(character: string): boolean {
  return /["“”„]/.test(character)
}

function escapeOne(character: string): string {
  return character === '"' ? '\\"' : '\\t'
}
