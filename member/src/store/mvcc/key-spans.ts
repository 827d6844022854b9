// A few intervals that together contain every key that was added, and may contain others. Keys
// under different prefixes stay in different intervals, so permissions can be checked once per
// interval instead of once per key. Keys are Latin-1 strings, which sort as their bytes do.

const SPANS_MAX = 16

/** The inclusive bounds in ascending order: `[low, high, low, high, …]`. */
export type KeySpans = string[]

export function spansOfOne(key: string): KeySpans {
  return [key, key]
}

export function addToSpans(spans: KeySpans, key: string): void {
  let at = 0
  while (at < spans.length && spans[at + 1]! < key) at += 2
  if (at < spans.length && spans[at]! <= key) return
  spans.splice(at, 0, key, key)
  if (spans.length > 2 * SPANS_MAX) spans.splice(narrowestGapOf(spans), 2)
}

export function filterSpans(
  spans: KeySpans,
  isWanted: (low: string, high: string) => boolean,
): KeySpans {
  return spans.flatMap((low, at) =>
    at % 2 === 0 && isWanted(low, spans[at + 1]!) ? [low, spans[at + 1]!] : [],
  )
}

export function isInSpans(spans: KeySpans, key: string): boolean {
  for (let at = 0; at < spans.length; at += 2) if (key <= spans[at + 1]!) return spans[at]! <= key
  return false
}

/** Returns the position of the upper bound that shares the longest prefix with the next interval. */
function narrowestGapOf(spans: KeySpans): number {
  let [narrowest, longest] = [1, -1]
  for (let at = 1; at < spans.length - 1; at += 2) {
    const [below, above] = [spans[at]!, spans[at + 1]!]
    let length = 0
    while (length < below.length && below.charCodeAt(length) === above.charCodeAt(length)) length++
    if (length > longest) [narrowest, longest] = [at, length]
  }
  return narrowest
}
