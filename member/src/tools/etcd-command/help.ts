// The output of `raftbase etcd` for --help and --version. The help is derived from the table of
// flags.

import { ETCD_VERSION } from '../../config/etcd-version.ts'
import { VERSION } from '../../version.ts'
import { FLAGS, type Flag } from './flags.ts'

const WIDTH = 100
/** Go's names for the architectures that Node.js names differently. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', ppc64: 'ppc64le' }

/** Returns etcd's four lines. Tools parse the first. */
export function versionText(environment: NodeJS.ProcessEnv): string {
  return `etcd Version: ${ETCD_VERSION}
Git SHA: ${environment['RAFTBASE_GIT_SHA'] ?? 'unknown'}
Go Version: none (raftbase ${VERSION} on Node.js ${process.versions.node})
Go OS/Arch: ${process.platform}/${ARCHITECTURES[process.arch] ?? process.arch}
`
}

export function helpText(): string {
  return `raftbase etcd: run a member with the flags, environment and file of etcd ${ETCD_VERSION}

Usage:
  raftbase etcd [flags]
  raftbase etcd --config-file FILE
  raftbase etcd --version

A link named etcd to raftbase does the same. Each flag has a variable: ETCD_DATA_DIR for
--data-dir. With a file, other flags and ETCD_ variables are ignored.

Served:
${names(FLAGS.filter(({ support }) => support === 'served'))}
Additional flags, described in "raftbase --help". Only --api-addr opens the REST API:
${names(FLAGS.filter(({ support }) => support === 'own'))}
Ignored, with a line in the log:
${byReason('ignored')}
Refused, unless empty or false:
${byReason('refused')}
Exit codes: 1 refused or failed, 2 malformed command line. After a clean stop it re-raises the
signal that stopped it, as etcd does.
`
}

function byReason(support: 'ignored' | 'refused'): string {
  const flags = FLAGS.flatMap((flag) => (flag.support === support ? [flag] : []))
  return [...Map.groupBy(flags, ({ reason }) => reason)]
    .map(([reason, group]) => names(group) + wrapped(reason.split(' '), '      '))
    .join('')
}

function names(flags: readonly Flag[]): string {
  return wrapped(flags.map(({ name }) => `--${name}`).toSorted(), '  ')
}

function wrapped(words: readonly string[], indentation: string): string {
  const lines: string[] = []
  for (const word of words) {
    const last = lines.at(-1)
    if (last === undefined || last.length + 1 + word.length > WIDTH) lines.push(indentation + word)
    else lines[lines.length - 1] = `${last} ${word}`
  }
  return `${lines.join('\n')}\n`
}
