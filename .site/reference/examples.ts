// Checks that each public call has an example, and compiles the examples against the declarations.

import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { EXAMPLE_VARIABLES, type Section } from './page.ts'

const COMPILER = join(import.meta.dirname, '../../node_modules/typescript/bin/tsc')

/** The tsconfig.json in `stage` must include the folder `examples`. */
export function checkExamples(sections: readonly Section[], stage: string): void {
  const missing = sections.filter(({ isCall, examples }) => isCall && examples.length === 0)
  if (missing.length > 0) {
    const names = missing.map(({ title }) => title).join(', ')
    throw new Error(`add an @example to the doc comment of ${names}`)
  }

  const directory = join(stage, 'examples')
  mkdirSync(directory)
  const globals = `export {}\ndeclare global {\n${EXAMPLE_VARIABLES}\n}`
  writeFileSync(join(directory, 'variables.ts'), globals)
  for (const { title, examples } of sections) {
    for (const [i, code] of examples.entries()) {
      writeFileSync(join(directory, `${title}.${i + 1}.ts`), code)
    }
  }
  const { status } = spawnSync(process.execPath, [COMPILER, '-p', stage], { stdio: 'inherit' })
  if (status !== 0) throw new Error('correct the @example of each call that is named above')
}
