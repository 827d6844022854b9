// Encodes a call's headers as gRPC's own clients do: literally at first, and then as indexes into
// the connection's dynamic table (RFC 7541). A connection calls few methods, so nothing is ever
// evicted.

const POST = 0x83
const HTTP = 0x86
const HTTPS = 0x87
const INDEXED = 0x80
const LITERAL_TO_REMEMBER = 0x40
const STATIC_FIELDS = 61
/**
 * With names and values of at most TEXT_BYTES_MAX, this many fields fit into the table of 4,096
 * bytes.
 */
const FIELDS_MAX = 24
const TEXT_BYTES_MAX = 64

export class RequestHeaders {
  readonly #authority: string
  readonly #scheme: number
  /** The dynamic table, newest field first. */
  readonly #table: string[] = []
  readonly #blocks = new Map<string, Buffer>()

  constructor(authority: string, options: { hasTls: boolean }) {
    this.#scheme = options.hasTls ? HTTPS : HTTP
    this.#authority = authority
  }

  /**
   * Returns the header block for a path. Blocks must be sent in the order in which they were
   * requested.
   */
  block(path: string): Buffer {
    const known = this.#blocks.get(path)
    if (known !== undefined) return known
    const fieldCount = this.#table.length
    const block = Buffer.from([
      POST,
      this.#scheme,
      ...this.#field(':path', path),
      ...this.#field(':authority', this.#authority),
      ...this.#field('content-type', 'application/grpc'),
      ...this.#field('te', 'trailers'),
    ])
    // A new field moves the indexes of all others.
    if (this.#table.length === fieldCount) this.#blocks.set(path, block)
    else this.#blocks.clear()
    return block
  }

  #field(name: string, value: string): readonly number[] {
    const index = this.#table.indexOf(`${name} ${value}`)
    if (index >= 0) return [INDEXED + STATIC_FIELDS + 1 + index]
    if (this.#table.unshift(`${name} ${value}`) > FIELDS_MAX || value.length > TEXT_BYTES_MAX) {
      throw new Error(`no room in the table of headers for ${value}`)
    }
    const text = [name, value].flatMap((part) => [part.length, ...Buffer.from(part)])
    return [LITERAL_TO_REMEMBER, ...text]
  }
}
