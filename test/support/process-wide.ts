// Which tests need a process of their own: those that replace or count what a whole process shares, such as its timers, its
// clock or its memory. In a process that has run other files, what is left of those would take part.

import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '../..')
const PROCESS_WIDE =
  /\b(useFakeTimers|spyOn|getActiveResourcesInfo|memoryUsage|listenerCount|heldObjects)\(/

/** Paths from the root of the repository. */
export function processWideTests(): string[] {
  const all = globSync('test/{lib,member,operator}/**/*.test.ts', { cwd: ROOT })
  return all.filter((path) => PROCESS_WIDE.test(readFileSync(join(ROOT, path), 'utf8')))
}
