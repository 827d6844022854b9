// Reads seeds.txt, which lists seeds whose runs reach rare situations, each with the bug that it
// exposes. Every test run includes them.

import { readFileSync } from 'node:fs'

export interface KnownSeed {
  readonly seed: number
  readonly mistake: string
}

export function knownSeeds(): readonly KnownSeed[] {
  const text = readFileSync(new URL('seeds.txt', import.meta.url), 'utf8')
  return text
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => {
      const [seed, ...mistake] = line.split(/\s+/)
      return { seed: Number(seed), mistake: mistake.join(' ') }
    })
}
