// The field in which a value is viewed and edited, as text or in hex. An unedited value keeps its
// exact bytes. A value that is too long for the field shows only its beginning, and is downloaded
// and uploaded as a file.

import {
  areEqual,
  type Bytes,
  type Notation,
  notationOf,
  readValue,
  writeValue,
} from '../../display/bytes.ts'
import { button, html } from './dom.ts'
import { formatBytes } from '../../display/format.ts'

const EDITED_BYTES_MAX = { text: 262_144, crlf: 262_144, hex: 32_768 } as const
const PREVIEW_BYTES = 4096
/** The largest request size that a member can be configured to accept. */
const FILE_BYTES_MAX = 16_777_216
export const MALFORMED_HEX = 'The value is not hex: give two digits for each byte, as in 00 ff 1a.'

interface ValueFieldOptions {
  readonly label: string
  readonly value: Bytes
  readonly isReadOnly?: boolean
  readonly onProblem: (text: string) => void
}

export class ValueField {
  readonly element: HTMLElement
  readonly #options: ValueFieldOptions
  readonly #area: HTMLTextAreaElement
  readonly #about = html('span', { class: 'muted small' })
  readonly #switch = button('', () => this.#switchNotation(), 'quiet')
  #value: Bytes
  #notation: Notation = 'text'
  #isTyped = false

  constructor(options: ValueFieldOptions) {
    this.#options = options
    this.#value = options.value
    const { label, isReadOnly = false } = options
    const plain = { spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off' }
    this.#area = html('textarea', { 'aria-label': label, rows: isReadOnly ? 5 : 12, ...plain })
    this.#area.addEventListener('input', () => (this.#isTyped = true))
    const picker = html('input', { type: 'file', hidden: '' })
    picker.addEventListener('change', () => void this.#takeFile(picker))
    const tools = [
      this.#switch,
      button('Download', () => this.#download(), 'quiet'),
      ...(isReadOnly ? [] : [button('Load a file', () => picker.click(), 'quiet'), picker]),
    ]
    const title = html('span', { class: 'grow' }, html('strong', {}, label), ' ', this.#about)
    this.element = html(
      'div',
      { class: 'value' },
      html('div', { class: 'tools' }, title, ...tools),
      this.#area,
    )
    this.#show(options.value, notationOf(options.value))
  }

  /** This is undefined while the field holds malformed hex. */
  get value(): Bytes | undefined {
    return this.#isTyped ? readValue(this.#area.value, this.#notation) : this.#value
  }

  holds(bytes: Bytes): boolean {
    const { value } = this
    return value !== undefined && areEqual(value, bytes)
  }

  #show(value: Bytes, notation: Notation): void {
    this.#value = value
    this.#notation = notation
    this.#isTyped = false
    const isLong = value.length > EDITED_BYTES_MAX[notation]
    this.#area.value = writeValue(isLong ? value.subarray(0, PREVIEW_BYTES) : value, notation)
    this.#area.readOnly = isLong || this.#options.isReadOnly === true
    this.#switch.textContent = notation === 'hex' ? 'As text' : 'As hex'
    const kind = { text: 'text', crlf: 'text with CRLF', hex: 'hex' }[notation]
    const cut = `; the first ${formatBytes(PREVIEW_BYTES)} of ${formatBytes(value.length)}, too long to edit here`
    this.#about.textContent = isLong ? kind + cut : kind
  }

  #switchNotation(): void {
    const { value } = this
    if (value === undefined) return this.#options.onProblem(MALFORMED_HEX)
    if (this.#notation !== 'hex') return this.#show(value, 'hex')
    const notation = notationOf(value)
    if (notation !== 'hex') return this.#show(value, notation)
    this.#options.onProblem('As text these bytes would change: they are binary, or mix line ends.')
  }

  async #takeFile(picker: HTMLInputElement): Promise<void> {
    const file = picker.files?.[0]
    picker.value = ''
    if (file === undefined) return
    if (file.size > FILE_BYTES_MAX) {
      return this.#options.onProblem(
        `The file has ${formatBytes(file.size)}, more than a member accepts.`,
      )
    }
    try {
      const value = new Uint8Array(await file.arrayBuffer())
      this.#show(value, notationOf(value))
    } catch (error) {
      this.#options.onProblem(`The file cannot be read: ${String(error)}`)
    }
  }

  #download(): void {
    const { value } = this
    if (value === undefined) return this.#options.onProblem(MALFORMED_HEX)
    // No browser renders this content type.
    const href = URL.createObjectURL(new Blob([value], { type: 'application/octet-stream' }))
    html('a', { href, download: 'value.bin' }).click()
    setTimeout(() => URL.revokeObjectURL(href), 60_000)
  }
}
