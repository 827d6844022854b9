// Keeps the generated parts of the manual current. `make generate` sets UPDATE_GOLDEN=1, which
// rewrites them.

import { readFileSync, writeFileSync } from 'node:fs'

/** Returns a named part of a page in docs/. With UPDATE_GOLDEN=1, it first writes `text` there. */
export function generatedPart(options: { page: string; name: string; text: string }): string {
  const { page, name, text } = options
  const path = new URL(`../../docs/${page}`, import.meta.url)
  const part = new RegExp(
    `(?<=<!-- begin generated ${name}: make generate -->).*?(?=<!-- end generated -->)`,
    's',
  )
  if (process.env['UPDATE_GOLDEN'] === '1') {
    const updated = readFileSync(path, 'utf8').replace(part, () => `\n\n${text}\n\n`)
    writeFileSync(path, updated)
  }
  const found = part.exec(readFileSync(path, 'utf8'))
  if (found === null) throw new Error(`docs/${page} has no generated part named '${name}'`)
  return found[0].trim()
}

export function markdownTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  return [header, header.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll(/[<|]/g, '\\$&')).join(' | ')} |`)
    .join('\n')
}
