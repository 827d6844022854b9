// The previous release, whose images and chart are built from the repository's history.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { VERSION } from '../../../member/src/version.ts'
import { runCommand } from '../../support/command.ts'
import { RELEASES } from '../../support/released.ts'

const version = '0.7.0'

export const PREVIOUS = {
  version,
  featureLevel: 4,
  images: {
    member: `raftbase/member:${version}`,
    operator: `raftbase/operator:${version}`,
    jobQueue: `raftbase/job-queue:on-${version}`,
  },
} as const

/** Calls `use` with a temporary directory that holds the release's sources. */
export async function withPreviousSources(use: (sources: string) => Promise<void>): Promise<void> {
  if (PREVIOUS.images.member.endsWith(`:${VERSION}`)) {
    throw new Error(`the images of ${version} would replace today's; raise the version first`)
  }
  const directory = await mkdtemp(join(tmpdir(), `raftbase-${version}-`))
  try {
    const script = `set -o pipefail; git archive ${RELEASES[version]} | tar -x -C "$0"`
    const options = { timeoutMs: 60_000, cwd: join(import.meta.dirname, '../../..') }
    const { code, stderr } = await runCommand('bash', ['-c', script, directory], options)
    if (code !== 0) throw new Error(`cannot read ${version}; run git fetch --unshallow: ${stderr}`)
    await use(directory)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
