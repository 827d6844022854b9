// Long work is written as a generator, so that its caller can let the event loop turn between two
// slices or run it to its end at once. The result is the same either way.

/** Work that pauses at each `yield`. Once begun, it is run to its end or ended with `return`. */
export type Slices<Result> = Generator<void, Result, void>

/** Comparing or copying this many bytes counts as one more key. */
export const BYTES_PER_KEY = 1024
/** Counting or skipping this many places of the index, a leaf at a time, counts as one key. */
export const PLACES_PER_KEY = 1024

/** Runs `work` without a pause. */
export function atOnce<Result>(work: Slices<Result>): Result {
  for (;;) {
    const next = work.next()
    if (next.done === true) return next.value
  }
}

/** Decides where slices end, by counting work rather than time. */
export class SliceBudget {
  readonly sliceKeys: number
  #spent = 0

  constructor(sliceKeys: number) {
    this.sliceKeys = sliceKeys
  }

  /** Counts work that cannot be followed by a pause. */
  add(keys: number): void {
    this.#spent += keys
  }

  /** Counts one key and its bytes. Returns whether that ends the slice. */
  spend(bytes = 0): boolean {
    this.#spent += 1 + bytes / BYTES_PER_KEY
    if (this.#spent < this.sliceKeys) return false
    this.#spent = 0
    return true
  }
}
