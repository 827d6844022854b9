// The headers of a call, packed as gRPC's own clients pack them: spelled out once, and then as indexes into the table of the
// connection (RFC 7541). A connection calls few methods, so nothing ever leaves the table.

const POST = 0x83
const HTTP = 0x86
const HTTPS = 0x87
const INDEXED = 0x80
const LITERAL_TO_REMEMBER = 0x40
const STATIC_FIELDS = 61
/** With names and values this short, so many fields fit into the table of 4,096 bytes. */
const FIELDS_MAX = 24
const TEXT_BYTES_MAX = 64

export class RequestHeaders {
  readonly #authority: string
  readonly #scheme: number
  /** Newest first. */
  readonly #table: string[] = []
  readonly #blocks = new Map<string, Buffer>()

  constructor(authority: string, options: { hasTls: boolean }) {
    this.#scheme = options.hasTls ? HTTPS : HTTP
    this.#authority = authority
  }

  /** Blocks have to be sent in the order in which they were asked for. */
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
