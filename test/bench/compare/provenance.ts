// Says when, where and on which code a result was measured.

import { execFileSync } from 'node:child_process'
import { readFileSync, statfsSync } from 'node:fs'
import { availableParallelism, cpus, release, totalmem } from 'node:os'
import { resolve } from 'node:path'
import { VERSION } from '../../../member/src/version.ts'
import { REPOSITORY } from './cluster/systems.ts'

const FILE_SYSTEMS = new Map([
  [0xef53, 'ext4'],
  [0x5846_5342, 'XFS'],
  [0x9123_683e, 'btrfs'],
  [0x2fc1_2fc1, 'ZFS'],
  [0x794c_7630, 'overlayfs'],
])

function describeMachine(directory: string): string {
  const cores = `${availableParallelism()} cores (${cpus()[0]?.model.trim()})`
  const disk = FILE_SYSTEMS.get(statfsSync(directory).type) ?? 'another file system'
  return `${cores}, ${Math.round(totalmem() / 2 ** 30)} GiB, Linux ${release()}, ${disk}`
}

const git = (...args: string[]) =>
  execFileSync('git', args, { cwd: REPOSITORY, encoding: 'utf8', timeout: 30_000 }).trim()

function describeVersion(): string {
  const changelog = readFileSync(resolve(REPOSITORY, 'CHANGELOG.md'), 'utf8')
  if (!/^## Unreleased$/m.test(changelog)) return VERSION
  const isReleased = changelog.includes(`\n## ${VERSION} (`)
  return `${VERSION} ${isReleased ? 'with the changes for the next release' : 'before its release'}`
}

function describeCommit(): string {
  const changes = git('status', '--porcelain', '--', 'member', 'lib', 'test/bench')
  return git('rev-parse', '--short', 'HEAD') + (changes === '' ? '' : ' with changes')
}

export type Provenance = Readonly<Record<'date' | 'version' | 'commit' | 'machine', string>>

/** `directory` holds the members' data. */
export function provenance(directory: string): Provenance {
  return {
    date: new Date().toISOString().slice(0, 10),
    version: describeVersion(),
    commit: describeCommit(),
    machine: describeMachine(directory),
  }
}
