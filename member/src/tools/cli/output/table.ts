// Aligned columns for a terminal.

import { escapeControls } from '../../../../../lib/config/config.ts'

/**
 * Renders rows under their headings, with two spaces between columns, no trailing spaces and a
 * final newline.
 */
export function renderTable(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const lines = [headings, ...rows.map((row) => row.map(escapeControls))]
  const widths = headings.map((_, column) => Math.max(...lines.map((line) => line[column]!.length)))
  const render = (line: readonly string[]) =>
    line
      .map((cell, column) => cell.padEnd(widths[column]!))
      .join('  ')
      .trimEnd()
  return `${lines.map(render).join('\n')}\n`
}

/** Renders names and values in two columns, one pair per line. */
export function renderPairs(pairs: readonly (readonly [string, string])[]): string {
  const width = Math.max(...pairs.map(([name]) => name.length))
  return pairs.map(([name, value]) => `${name.padEnd(width)}  ${escapeControls(value)}\n`).join('')
}
