// Generates docs/embedding-reference.md from the type declarations of the package's exports. `make
// generate` runs it, and a test checks that the page is up to date.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { writeDeclarations } from './declarations.ts'
import { ENTRIES } from './entries.ts'

const ROOT = join(import.meta.dirname, '../..')
export const REFERENCE_PATH = join(ROOT, 'docs/embedding-reference.md')
/** A name, and the compiled declaration file that has it. */
interface Place {
  readonly path: string
  readonly name: string
}

const HEAD = `# JavaScript API reference

This page lists everything that the npm package exports. \`make generate\` writes it from the type declarations.
For examples, see [Embedding raftbase in a program](embedding.md).
`

export function makeReference(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-types-'))
  try {
    writeDeclarations(directory)
    const entries = ENTRIES.map(({ name, source }) => {
      const path = join(directory, 'member/src', source.replace(/ts$/, 'd.ts'))
      return [name, [...declaredIn(path), ...exportsOf(path)]] as const
    })
    const supporting = mentionedBy(entries.flatMap(([, places]) => places))
    const sections = [...entries, ['Supporting types', supporting] as const]
    const texts = sections.map(([title, places]) => {
      const parts = places.map(({ path, name }) => declarationOf(readFileSync(path, 'utf8'), name))
      return `\n## ${title}\n\n\`\`\`ts\n${parts.join('\n\n')}\n\`\`\`\n`
    })
    return HEAD + texts.join('')
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

function exportsOf(path: string): readonly Place[] {
  return importsOf(readFileSync(path, 'utf8'), path, 'export')
}

function declaredIn(path: string): readonly Place[] {
  const text = readFileSync(path, 'utf8')
  const names = text.matchAll(
    /^export (?:declare )?(?:const|class|interface|type|function) (\w+)/gm,
  )
  return [...names].map(([, name = '']) => ({ path, name }))
}

/** Returns the names that a file imports or re-exports from other files of this project. */
function importsOf(text: string, path: string, keyword: 'import' | 'export'): readonly Place[] {
  const statements = text.matchAll(
    new RegExp(String.raw`^${keyword} (?:type )?\{([^}]*)\} from '(\.[^']+)'`, 'gm'),
  )
  return [...statements].flatMap(([, names = '', source = '']) => {
    const from = join(dirname(path), source.replace(/\.ts$/, '.d.ts'))
    const all = names.split(',').map((name) => name.replace('type ', '').trim())
    return all.filter((name) => name !== '').map((name) => ({ path: from, name }))
  })
}

/** Returns this project's types that the declarations use, directly or indirectly. */
function mentionedBy(documented: readonly Place[]): readonly Place[] {
  const known = new Set(documented.map(({ name }) => name))
  const found: Place[] = []
  const waiting = [...documented]
  for (let place = waiting.shift(); place !== undefined; place = waiting.shift()) {
    const { path, name } = place
    const text = readFileSync(path, 'utf8')
    const words = new Set(withoutComments(declarationOf(text, name)).match(/\b[A-Z]\w+/g))
    const here = [...text.matchAll(DECLARED)].map(([, one = '']) => ({ path, name: one }))
    for (const used of [...importsOf(text, path, 'import'), ...here]) {
      if (!words.has(used.name) || known.has(used.name)) continue
      known.add(used.name)
      found.push(used)
      waiting.push(used)
    }
  }
  return found
}

function withoutComments(text: string): string {
  return text.replaceAll(/\/\*[^]*?\*\//g, '')
}

const DECLARED = /^(?:export )?(?:declare )?(?:const|class|interface|type|function) (\w+)/gm

/** Returns the declaration with its comment, without internal and private members. */
function declarationOf(text: string, name: string): string {
  const lines = text.split('\n')
  const begins = new RegExp(
    String.raw`^(?:export )?(?:declare )?(?:const|class|interface|type|function) ${name}\b`,
  )
  const first = lines.findIndex((line) => begins.test(line))
  if (first < 0) throw new Error(`${name} is used and not declared`)
  const last = lines.findIndex((line, i) => i >= first && /^(?:(?! {4}).*;|\})$/.test(line))
  let start = first
  if (lines[first - 1]?.endsWith('*/')) {
    start = lines.findLastIndex((line, i) => i < first && line.startsWith('/**'))
  }
  return withoutInternals(lines.slice(start, last + 1))
    .map((line) => line.replace(/^(?:export )?(?:declare )?/, ''))
    .map((line) => line.replace(/^ +/, (spaces) => ' '.repeat(Math.ceil(spaces.length / 2))))
    .join('\n')
}

/** Removes the members whose comment marks them as internal, together with the comment. */
function withoutInternals(lines: readonly string[]): readonly string[] {
  const kept: string[] = []
  let isInternal = false
  for (const line of lines) {
    // Only a line at the declaration's first level of indentation begins a member.
    const beginsMember = /^ {4}[^\s}*]/.test(line)
    if (line.startsWith('    /**')) isInternal = line.includes('@internal')
    else if (beginsMember && kept.at(-1)?.endsWith('*/') !== true && !isInternal) isInternal = false
    if (!isInternal && !/^ {4}(?:#private|private constructor\(\));$/.test(line)) kept.push(line)
    if (isInternal && !line.startsWith('    /**') && /^ {4}\S/.test(line) && line.endsWith(';'))
      isInternal = false
  }
  return kept
}

if (import.meta.main) writeFileSync(REFERENCE_PATH, makeReference())
