// The files of the console, by the names that a browser requests. This module is loaded at the
// first request. A working copy builds them from the sources, and the bundle has the result in
// console.json.

import { readdir, readFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { DOCUMENT, ICON } from './document.ts'
import { STYLE } from './style.ts'

export interface ConsoleFile {
  readonly type: string
  readonly text: string
}

const PAGE = new URL('page/', import.meta.url)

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
  for (const name of await readdir(PAGE)) {
    if (!name.endsWith('.ts')) continue
    const text = compile(await readFile(new URL(name, PAGE), 'utf8'))
    files.set(name.replace(/\.ts$/, '.js'), { type: 'text/javascript; charset=utf-8', text })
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
    return stripTypeScriptTypes(source).replaceAll(/(from '\.\/[\w-]+)\.ts'/g, "$1.js'")
  } finally {
    process.emitWarning = warn
  }
}
