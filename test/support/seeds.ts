// The two variables that choose the seeds of every randomized test. SEED alone replays one run,
// SEEDS is a number of runs, and together they give that many runs from SEED on.

function wholeNumber(name: string, least: number): number | undefined {
  const text = process.env[name] ?? ''
  if (text === '') return undefined
  if (!/^\d+$/.test(text) || Number(text) < least) {
    throw new Error(`${name}=${text} is not a whole number from ${least} up`)
  }
  return Number(text)
}

export const CHOSEN_SEED = wholeNumber('SEED', 0)
const CHOSEN_COUNT = wholeNumber('SEEDS', 1)

export const ARE_SEEDS_CHOSEN = CHOSEN_SEED !== undefined || CHOSEN_COUNT !== undefined

/** Returns the chosen seeds, or else the seeds from 1 to `defaultCount`. */
export function seeds(defaultCount: number): readonly number[] {
  const length = CHOSEN_COUNT ?? (CHOSEN_SEED === undefined ? defaultCount : 1)
  return Array.from({ length }, (_, i) => (CHOSEN_SEED ?? 1) + i)
}
