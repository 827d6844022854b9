// `report` writes one archive with everything needed for a bug report, without secrets or stored
// data.

import { access, constants, lstat, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { whyUnwritable } from '../../../lib/config/text-file.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import { MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members } from '../members/members.ts'
import { counted } from '../output.ts'
import { Collector } from '../report/collect.ts'
import { overviewOfCluster } from '../status/overview.ts'
import { screenOf } from '../status/screen.ts'
import { archiveOf } from '../tar.ts'

export const REPORT: Command = {
  name: 'report',
  argument: '[NAME]',
  summary: 'Collect everything for a bug report, without secrets',
  description:
    "Writes one .tar.gz with the cluster's objects, events, logs, member statuses and metrics, and " +
    "the operator's logs. Secrets, passwords, tokens, keys and values are left out. Anything that you " +
    'lack permission to read is skipped and listed.',
  examples: ['demo', 'demo --file report.tar.gz --operator-namespace operators'],
  flags: [
    {
      name: 'file',
      short: 'f',
      value: 'FILE',
      help: 'file to create (default: cluster name and time)',
    },
    {
      name: 'operator-namespace',
      value: 'NAME',
      help: "the operator's namespace, if you cannot list all",
    },
    OUTPUT_FLAG,
  ],
  permissions: `for a complete report also: the role view in both namespaces; ${MEMBER_PERMISSIONS}`,
  run,
}

/** Lines are not broken, so that the redaction sees each message whole. */
const AS_TEXT = { paint: (_style: string, text: string) => text, width: Infinity }

async function run({ api, name, flags, output, advice }: Invocation): Promise<number> {
  const cluster = await findCluster(api, name)
  const nowMs = api.nowMs()
  const time = new Date(nowMs).toISOString().slice(0, 19).replaceAll(/[-:]/g, '')
  const folder = `raftbase-report-${cluster.metadata.name}-${time}Z`
  const file = flags.text('file') ?? `${folder}.tar.gz`
  await mustBeNew(file)
  const members = new Members({ api, cluster, flags, purpose: 'status' })
  const collector = new Collector(api, cluster)
  const [overview] = await Promise.all([
    overviewOfCluster({ api, cluster, members, advice, nowMs }),
    collector.versions(),
    collector.objects(),
  ])
  await collector.operator(flags.text('operator-namespace'))
  await collector.members(members, overview)
  const screen = screenOf(overview, {
    cluster,
    nowMs,
    where: `-n ${api.namespace}`,
    isVerbose: true,
    output: AS_TEXT,
  })
  collector.text('status.txt', `${screen.join('\n')}\n`)
  const { files, missing } = collector
  if (missing.length > 0) collector.text('missing.txt', `${missing.toSorted().join('\n')}\n`)
  const inFolder = files.map((one) => ({ ...one, path: `${folder}/${one.path}` }))
  const sorted = inFolder.toSorted((left, right) => (left.path < right.path ? -1 : 1))
  await writeFile(file, archiveOf(sorted, nowMs), { flag: 'wx', mode: 0o600 }).catch(
    (error: unknown) => {
      throw unwritable(file, error)
    },
  )
  if (missing.length > 0) {
    output.remark(
      `warning: ${counted(missing.length, 'part')} could not be collected, see missing.txt. The first: ${missing[0]}`,
    )
  }
  const format = flags.text('output')
  if (format !== undefined)
    await output.data({ file, files: files.map(({ path }) => path).toSorted(), missing }, format)
  else
    await output.lines([
      `Wrote ${file} with ${counted(files.length, 'file')}. It has names and addresses in it: read it before you publish it.`,
    ])
  return EXIT_CLEAN
}

async function mustBeNew(file: string): Promise<void> {
  await access(dirname(file), constants.W_OK).catch((error: unknown) => {
    throw unwritable(file, error)
  })
  // Any error other than the file's absence surfaces when it is written.
  const found = await lstat(file).catch(() => undefined)
  if (found !== undefined) throw unwritable(file, { code: 'EEXIST' })
}

function unwritable(file: string, error: unknown): Failure {
  const { code } = error as NodeJS.ErrnoException
  const why = code === 'EEXIST' ? 'exists: give the name of a new file' : whyUnwritable(code)
  return new Failure('refused', `--file ${file} ${why}`)
}
