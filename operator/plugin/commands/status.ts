// `status` shows whether a cluster is healthy and, if not, what to do.

import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { EXIT_UNHEALTHY } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import { MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members } from '../members/members.ts'
import { overviewOfCluster } from '../status/overview.ts'
import { screenOf } from '../status/screen.ts'

export const STATUS: Command = {
  name: 'status',
  argument: '[NAME]',
  summary: "Show a cluster's health and how to fix problems",
  description:
    'Shows whether a cluster is healthy and, if not, what to do. It exits with 0 when the cluster is ' +
    'healthy, busy or hibernated, and with 3 when it needs attention.',
  examples: ['demo', 'demo -n prod --verbose', 'demo -o json'],
  flags: [
    { name: 'verbose', short: 'v', help: 'show every problem in full, every condition and pod' },
    OUTPUT_FLAG,
  ],
  permissions: `to query the members directly, also: ${MEMBER_PERMISSIONS}`,
  run,
}

async function run({ api, name, flags, output, advice }: Invocation): Promise<number> {
  const cluster = await findCluster(api, name)
  const members = new Members({ api, cluster, flags, purpose: 'status' })
  const nowMs = api.nowMs()
  const overview = await overviewOfCluster({ api, cluster, members, advice, nowMs })
  const format = flags.text('output')
  const isVerbose = flags.isSet('verbose')
  if (format !== undefined) await output.data(overview, format)
  else
    await output.paintedLines(
      screenOf(overview, { cluster, nowMs, where: api.where, isVerbose, output }),
    )
  return ['Well', 'Busy', 'Hibernated'].includes(overview.verdict) ? EXIT_CLEAN : EXIT_UNHEALTHY
}
