// Finds the programs and privileges that some tests need beyond npm's packages. In CI a missing one
// fails the test file. Elsewhere its tests are skipped, with one line that says what to install.

import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'

const IS_CI = !['', '0', 'false'].includes(process.env['CI'] ?? '')

/** Searches KUBEBUILDER_ASSETS, then the PATH. */
export function findProgram(name: string): string | undefined {
  return [process.env['KUBEBUILDER_ASSETS'] ?? '', ...(process.env['PATH'] ?? '').split(delimiter)]
    .filter((folder) => folder !== '')
    .map((folder) => join(folder, name))
    .find((path) => existsSync(path))
}

/** Throws in CI, and elsewhere prints why the tests of `what` are skipped. For `test.runIf`. */
export function unavailable(what: string, remedy: string): false {
  if (IS_CI) throw new Error(`cannot test ${what}: ${remedy} (nothing is skipped while CI is set)`)
  process.stderr.write(`SKIPPED ${what}: ${remedy}\n`)
  return false
}

export function hasPrograms(what: string, ...names: readonly string[]): boolean {
  const missing = names.filter((name) => findProgram(name) === undefined)
  return missing.length === 0 || unavailable(what, `install ${missing.join(', ')}`)
}

/** True if this process may mount a file system that other processes see. */
export function canMount(what: string): boolean {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-mount-'))
  const isMounted = spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', directory]).status === 0
  if (isMounted) spawnSync('umount', [directory])
  rmSync(directory, { recursive: true })
  return isMounted || unavailable(what, 'run as root on Linux, to mount a tmpfs')
}
