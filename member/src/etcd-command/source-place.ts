// Where in the sources a line of the running program was written. In a bundle the table beside each file says so
// (member/bundle/build.js); it is read when the first line of that file is asked for.

import { readFileSync } from 'node:fs'

export interface Place {
  readonly scriptName: string
  readonly lineNumber: number
}

/** For each line of a bundled file, the position of its source in `files`, and its line there. */
interface LineTable {
  readonly files: readonly string[]
  readonly fileOfLine: readonly number[]
  readonly lines: readonly number[]
}

export class SourcePlaces {
  readonly #tables = new Map<string, LineTable | undefined>()

  of(place: Place): Place {
    const { scriptName, lineNumber } = place
    if (!/-[\w-]{8}\.cjs$/.test(scriptName)) return place
    if (!this.#tables.has(scriptName)) this.#tables.set(scriptName, readTable(scriptName))
    const table = this.#tables.get(scriptName)
    const file = table?.files[table.fileOfLine[lineNumber - 1] ?? -1]
    if (file === undefined) return place
    return { scriptName: `/${file}`, lineNumber: table!.lines[lineNumber - 1]! }
  }
}

function readTable(scriptName: string): LineTable | undefined {
  try {
    return JSON.parse(readFileSync(`${scriptName}.lines`, 'utf8')) as LineTable
  } catch {
    // A line of the log must not fail for this: it names the bundle then.
    return undefined
  }
}
