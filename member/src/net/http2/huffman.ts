// The Huffman code of HPACK (RFC 7541, appendix B). It is canonical, so the code lengths define it.

import { Buffer } from 'node:buffer'

/** The code length of each byte, followed by that of the end-of-string symbol. */
const LENGTHS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
  28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
  6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6,
  7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
  23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22,
  22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22,
  23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27,
  27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25,
  24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
]
const END = 256
/** The last code may be padded with up to this many one bits. */
const PADDING_BITS_MAX = 7

/**
 * A binary tree in one array. The children of node `n` are at `2n` and `2n + 1`. A positive child
 * is a node, a negative one is the leaf `-symbol - 1`, and 0 is absent.
 */
const TREE = makeTree()

function makeTree(): Int16Array {
  const symbols = LENGTHS.map((_, symbol) => symbol)
  const order = symbols.toSorted((a, b) => LENGTHS[a]! - LENGTHS[b]! || a - b)
  const tree = new Int16Array(2 * 2 * LENGTHS.length)
  let nodes = 1
  let code = 0
  let length = LENGTHS[order[0]!]!
  for (const [i, symbol] of order.entries()) {
    if (i > 0) code = (code + 1) << (LENGTHS[symbol]! - length)
    length = LENGTHS[symbol]!
    let at = 0
    for (let bit = length - 1; bit > 0; bit--) {
      const slot = 2 * at + ((code >> bit) & 1)
      if (tree[slot] === 0) tree[slot] = nodes++
      at = tree[slot]!
    }
    tree[2 * at + (code & 1)] = -symbol - 1
  }
  return tree
}

/** Returns undefined for an invalid encoding. The text is at most 8/5 as long as its encoding. */
export function decodeHuffman(bytes: Uint8Array): string | undefined {
  const text = Buffer.allocUnsafe(Math.ceil((bytes.length * 8) / 5))
  let length = 0
  let at = 0
  let bits = 0
  let isPadding = true
  for (const byte of bytes) {
    for (let bit = 7; bit >= 0; bit--) {
      const value = (byte >> bit) & 1
      isPadding &&= value === 1
      bits++
      const next = TREE[2 * at + value]!
      if (next > 0) {
        at = next
        continue
      }
      const symbol = -next - 1
      if (next === 0 || symbol === END) return undefined
      text[length++] = symbol
      at = 0
      bits = 0
      isPadding = true
    }
  }
  if (bits > PADDING_BITS_MAX || !isPadding) return undefined
  return text.toString('latin1', 0, length)
}
