// Writes the type declarations of the package's entry points, and of every file that they import.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { ENTRIES } from './entries.ts'

const ROOT = join(import.meta.dirname, '../..')

/** The files in `outDir` have the same paths as their sources have in the repository. */
export function writeDeclarations(outDir: string): void {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-tsconfig-'))
  const typeRoots = [join(ROOT, 'node_modules/@types')]
  const project = {
    extends: join(ROOT, 'tsconfig.build.json'),
    compilerOptions: { rootDir: ROOT, outDir, typeRoots, emitDeclarationOnly: true },
    include: [],
    files: ENTRIES.map(({ source }) => join(ROOT, 'member/src', source)),
  }
  try {
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(project))
    const compiler = join(ROOT, 'node_modules/typescript/bin/tsc')
    execFileSync(process.execPath, [compiler, '-p', directory], { cwd: ROOT, stdio: 'inherit' })
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Both module systems can import CommonJS declarations, so each class is declared only once. */
export function convertToCommonJs(directory: string): void {
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.d.ts')) continue
    const path = join(directory, name)
    const text = readFileSync(path, 'utf8')
    const renamed = text.replace(/((?:from|import\(?) ?['"]\.[^'"]*)\.ts(?=['"])/g, '$1.cjs')
    writeFileSync(path.replace(/ts$/, 'cts'), augmentingSiblings(renamed, path))
    rmSync(path)
  }
}

/**
 * Installed from git, the package depends on one exact Fastify, so npm gives it a private copy if
 * the program has another. `declare module 'fastify'` then reaches only that copy. It is therefore
 * repeated for the folder beside the package, which TypeScript ignores in a declaration file if it
 * does not exist.
 */
function augmentingSiblings(text: string, path: string): string {
  const modules = relative(dirname(path), dirname(ROOT)).replaceAll('\\', '/')
  return text.replaceAll(
    /^declare module '([^.'][^']*)'( \{$[^]*?^\})/gm,
    (block, name: string, body: string) => {
      return `${block}\ndeclare module '${modules}/${name}'${body}`
    },
  )
}
