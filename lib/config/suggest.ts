// Finds what a mistyped word was meant to be.

const SUGGESTION_DISTANCE_MAX = 3

/**
 * Returns the optimal string alignment distance: the number of insertions, deletions, replacements
 * and adjacent swaps that turn `a` into `b`. Its cost is proportional to the product of the
 * lengths, which callers must bound.
 */
export function editDistance(a: string, b: string): number {
  let beforePrevious: number[] = []
  let previous = Array.from({ length: b.length + 1 }, (_, column) => column)
  for (let row = 1; row <= a.length; row++) {
    const current = [row]
    for (let column = 1; column <= b.length; column++) {
      const replaced = previous[column - 1]! + (a[row - 1] === b[column - 1] ? 0 : 1)
      let best = Math.min(replaced, previous[column]! + 1, current[column - 1]! + 1)
      const swapped = a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1]
      if (row > 1 && column > 1 && swapped) best = Math.min(best, beforePrevious[column - 2]! + 1)
      current.push(best)
    }
    beforePrevious = previous
    previous = current
  }
  return previous[b.length]!
}

/** Returns the candidate closest to `word`, or undefined if none is close. The first wins a tie. */
export function suggest(word: string, candidates: Iterable<string>): string | undefined {
  if (word.length === 0 || word.length > 64) return undefined
  // A short word is close to everything: allow one edit for each three characters.
  const distanceMax = Math.min(SUGGESTION_DISTANCE_MAX, Math.ceil(word.length / 3))
  let best: string | undefined
  let bestDistance = distanceMax + 1
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - word.length) >= bestDistance) continue
    const distance = editDistance(word.toLowerCase(), candidate)
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return best
}
