// The files of the console, by the names that a browser requests. This module is loaded at the
// first request. A working copy builds them from the sources, and the bundle has the result in
// console.json.

import { readdir, readFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { basename } from 'node:path'
import { invariant } from '../../../../lib/assert.ts'
import { DOCUMENT, ICON } from './document.ts'
import { STYLE } from './style.ts'

export interface ConsoleFile {
  readonly type: string
  readonly text: string
}

/** Returns the sources that run in the browser. All are served side by side, under their base names. */
async function scriptSources(): Promise<readonly URL[]> {
  const shared = ['../../../../lib/health.ts', '../../wire/instance-record.ts']
  const sources = shared.map((path) => new URL(path, import.meta.url))
  for (const path of ['page/', '../display/']) {
    const folder = new URL(path, import.meta.url)
    const names = (await readdir(folder)).filter((name) => name.endsWith('.ts'))
    sources.push(...names.map((name) => new URL(name, folder)))
  }
  return sources
}

/** The empty name is the page itself. A name from a request is never used as a path on disk. */
export async function readConsoleFiles(): Promise<ReadonlyMap<string, ConsoleFile>> {
  if (!import.meta.url.endsWith('.ts')) {
    const built = await readFile(new URL('console.json', import.meta.url), 'utf8')
    return new Map(JSON.parse(built) as [string, ConsoleFile][])
  }
  const files = new Map<string, ConsoleFile>([
    ['', { type: 'text/html; charset=utf-8', text: DOCUMENT }],
    ['style.css', { type: 'text/css; charset=utf-8', text: STYLE }],
    ['icon.svg', { type: 'image/svg+xml', text: ICON }],
  ])
  for (const source of await scriptSources()) {
    const name = `${basename(source.pathname, '.ts')}.js`
    invariant(!files.has(name), 'two scripts of the console have one name', { name })
    const text = compile(await readFile(source, 'utf8'))
    files.set(name, { type: 'text/javascript; charset=utf-8', text })
  }
  return files
}

/**
 * Strips the types, as Node.js does for the member's own sources. Node.js' warning about this call
 * is suppressed, because its plain text would break the member's JSON log.
 */
function compile(source: string): string {
  const warn = process.emitWarning.bind(process)
  process.emitWarning = () => {}
  try {
    return stripTypeScriptTypes(source).replaceAll(
      /from '\.[\w./-]*\/([\w-]+)\.ts'/g,
      "from './$1.js'",
    )
  } finally {
    process.emitWarning = warn
  }
}
