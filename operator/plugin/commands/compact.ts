// `compact` drops the history of a cluster's keys, which frees space under its quota.

import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { problemOf } from '../../../member/src/client/rest-client/body.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import { LOGIN_FLAGS, MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members } from '../members/members.ts'

export const COMPACT: Command = {
  name: 'compact',
  argument: '[NAME]',
  summary: 'Compact the history of keys to free space',
  description:
    'Drops old values and deleted keys on every member. Current values stay. A client that reads or watches ' +
    'from a dropped revision gets an error, and has to read again.',
  examples: ['demo', 'demo --keep 1000'],
  flags: [
    { name: 'keep', value: 'COUNT', help: 'keep this many earlier revisions; none by default' },
    OUTPUT_FLAG,
    ...LOGIN_FLAGS,
  ],
  permissions: MEMBER_PERMISSIONS,
  run,
}

async function run({ api, name, flags, output }: Invocation): Promise<number> {
  const keep = flags.count('keep', Number.MAX_SAFE_INTEGER) ?? 0
  const cluster = await findCluster(api, name)
  const members = new Members({ api, cluster, flags, purpose: 'keys' })
  const status = await members.statusOf(await members.serving())
  const { revision = 0, compactRevision: before = 0 } = status
  if (!status.ready) throw new Failure('refused', `no member is ready: ${members.statusHint}`)
  const compactRevision = Math.max(before, revision - keep)
  if (compactRevision > before) {
    const json = { revision: compactRevision }
    const response = await members.requestAny({ method: 'POST', path: '/v1/compaction', json })
    // An automatic compaction may have been faster.
    const isDone = response.status < 300 || problemOf(response).code === 'REVISION_COMPACTED'
    if (!isDone) throw await members.refusalOf(response)
  }
  const format = flags.text('output')
  const text =
    compactRevision > before
      ? `dropped the history before revision ${compactRevision}`
      : 'there is no history to drop'
  if (format === undefined) await output.lines([text])
  else await output.data({ compactRevision, revision }, format)
  return EXIT_CLEAN
}
