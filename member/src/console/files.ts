// The files of the console, by the names under which a browser asks for them. This module is loaded when the first one is asked
// for. Document and style are modules as well, so that what the compiler emits is all that has to be shipped.

import { readdir, readFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { DOCUMENT, ICON } from './document.ts'
import { STYLE } from './style.ts'

export interface ConsoleFile {
  readonly type: string
  readonly text: string
}

const PAGE = new URL('page/', import.meta.url)
/** A clone runs its sources; the package and the image have compiled ones. */
const IS_COMPILED = import.meta.url.endsWith('.js')

/** The empty name is the page itself. No name of a request ever reaches the disk. */
export async function readConsoleFiles(): Promise<ReadonlyMap<string, ConsoleFile>> {
  const files = new Map<string, ConsoleFile>([
    ['', { type: 'text/html; charset=utf-8', text: DOCUMENT }],
    ['style.css', { type: 'text/css; charset=utf-8', text: STYLE }],
    ['icon.svg', { type: 'image/svg+xml', text: ICON }],
  ])
  for (const name of await readdir(PAGE)) {
    if (!name.endsWith(IS_COMPILED ? '.js' : '.ts')) continue
    const source = await readFile(new URL(name, PAGE), 'utf8')
    const text = IS_COMPILED ? source.replace(/^\/\/# sourceMappingURL=.*/m, '') : compile(source)
    files.set(name.replace(/\.ts$/, '.js'), { type: 'text/javascript; charset=utf-8', text })
  }
  return files
}

/** As Node.js does for the member's own sources. It warns of this call in plain text, which would break the member's JSON log. */
function compile(source: string): string {
  const warn = process.emitWarning.bind(process)
  process.emitWarning = () => {}
  try {
    return stripTypeScriptTypes(source).replaceAll(/(from '\.\/[\w-]+)\.ts'/g, "$1.js'")
  } finally {
    process.emitWarning = warn
  }
}
