// Completes the rows in which the mutants of discovery are written.

import { posix } from 'node:path'
import type { Mutant } from '../mutant.ts'

type Row = Omit<Mutant, 'file' | 'seedsMax'> & { readonly seedsMax?: number }

export function inFile(name: string, rows: readonly Row[]): Mutant[] {
  const file = posix.join('member/src/server/discovery', name)
  return rows.map((row) => ({ file, seedsMax: 5, ...row, name: `discovery-${row.name}` }))
}
