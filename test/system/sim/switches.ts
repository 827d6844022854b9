// Many mutants in one build, so that one process, which loads and optimizes the sources once, can try them all. A function
// that mutants change gets a copy of its body for each of them, and a switch picks the body at every call:
//
//   f() { if (globalThis.simMutant === "no-flush") { changed body } else { body } }

import type { Mutant } from './mutant.ts'
import { type Patch, patched, placeOf, rewriteOnLoad } from './patches.ts'

export interface SwitchedPatch extends Patch {
  /** The name of the patch's mutant. */
  readonly name: string
}

/**
 * For each mutant whose patch does not fit the source, the error. It fails only that mutant's test.
 */
const misfits = new Map<string | undefined, unknown>()

/**
 * This must be called before any of the member's modules is loaded. All mutants start switched off.
 */
export function installSwitches(mutants: readonly Mutant[]): void {
  const patches = mutants.flatMap((mutant) =>
    [mutant, ...(mutant.also ?? [])].map((patch) => ({ ...patch, name: mutant.name })),
  )
  rewriteOnLoad(patches, (source, here) =>
    withSwitches(
      source,
      here.filter((patch) => fits(source, patch)),
    ),
  )
}

function fits(source: string, patch: SwitchedPatch): boolean {
  try {
    const { start, end } = bodyAround(source, patch)
    placeOf(source.slice(start, end), patch)
    return true
  } catch (error) {
    misfits.set(patch.name, error)
    return false
  }
}

/** Switches this mutant on and all others off. Throws if its patches did not fit. */
export function switchTo(name: string | undefined): void {
  if (misfits.has(name)) throw misfits.get(name)
  Object.assign(globalThis, { simMutant: name })
}

export function withSwitches(source: string, patches: readonly SwitchedPatch[]): string {
  const byBody = Map.groupBy(patches, (patch) => bodyAround(source, patch).start)
  let result = source
  // Patching from the end of the file keeps the earlier offsets valid.
  for (const [, inBody] of [...byBody].toSorted(([a], [b]) => b - a)) {
    const { start, end } = bodyAround(source, inBody[0]!)
    const body = source.slice(start, end)
    const branches = [...Map.groupBy(inBody, ({ name }) => name)].map(
      ([name, own]) =>
        `if (globalThis.simMutant === ${JSON.stringify(name)}) {${own.reduce(patched, body)}} else `,
    )
    result = `${result.slice(0, start)}${branches.join('')}{${body}}${result.slice(end)}`
  }
  return result
}

/**
 * Returns the range between the braces of the function or method that a patch changes. The sources
 * are formatted, so the indentation identifies it: none for a function, and two spaces for a
 * method.
 */
function bodyAround(source: string, patch: Patch): { start: number; end: number } {
  const place = placeOf(source, patch)
  const lineBefore = (pattern: RegExp): RegExpExecArray | undefined =>
    [...source.matchAll(pattern)].findLast((line) => line.index + line[0].length < place)
  const indent = /\bclass /.test(lineBefore(/^\S.*/gm)?.[0] ?? '') ? '  ' : ''
  const head = lineBefore(new RegExp(`^${indent}\\S.*`, 'gm'))
  if (head === undefined || !/\).* \{$/.test(head[0])) {
    throw new Error(`${patch.file} has outside the body of a function: ${patch.from}`)
  }
  const start = head.index + head[0].length
  return { start, end: source.indexOf(`\n${indent}}`, start) + 1 }
}
