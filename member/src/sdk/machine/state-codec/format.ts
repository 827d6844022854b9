// The stored form of a state. Programs compare hashes of these bytes, so every constant here is
// part of the format. `v8.serialize` is unsuitable: its bytes depend on V8's version and on how a
// value happens to be represented, it turns class instances into plain objects, and it cannot
// pause.
//
// A state is a sequence of blocks. A block is the format's version (one byte), the length of the
// rest (four bytes) and whole items. An item is a tag and its operands. Counts are LEB128 varints,
// and other numbers are little-endian. For example, `{ a: [1] }` has these items:
//
//    container Object 2, newName utf8 1 "a", container Array 1, integer 1

export const FORMAT_VERSION = 1
export const HEADER_BYTES = 5

/** A block ends with the item that reaches either limit. The second limit bounds its time. */
export const BLOCK_BYTES = 64 * 1024
export const BLOCK_ITEMS = 16 * 1024
/** Longer text and binary data are cut into parts of this many code units or bytes. */
export const PART_LENGTH = 4096
/** A code unit takes three bytes of UTF-8 at most, which leaves space for tags and counts. */
export const BLOCK_BYTES_MAX = BLOCK_BYTES + 4 * PART_LENGTH

/** Up to this many short property names are numbered at a time. A full table is cleared. */
export const NAMES_MAX = 4096
export const NAME_LENGTH_MAX = 64

export const TAG = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  /** The magnitude of a safe integer follows. */
  integer: 4,
  negativeInteger: 5,
  float64: 6,
  /** NaN has its own tag because its bits differ between processors. */
  nan: 7,
  /** The length in bytes and the bytes follow. Only text with a lone surrogate is UTF-16. */
  utf8: 8,
  utf16: 9,
  /** A text item follows, which is the beginning of a longer text. */
  textPart: 10,
  /** A text item follows, with the hexadecimal digits and the sign. */
  bigint: 11,
  /** A text item follows, which gets the next number. */
  newName: 12,
  knownName: 13,
  /** The kind and the count of items follow. */
  container: 14,
  holes: 15,
  /** A number item follows. */
  date: 16,
  /** The kind and the length follow. The bytes come in the `binaryPart` items after it. */
  binary: 17,
  binaryPart: 18,
  reference: 19,
  restrict: 20,
} as const
