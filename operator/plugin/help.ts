// Generates the help for the plugin and each command from the command table, in kubectl's layout.

import type { Command } from './command.ts'
import type { Flag } from './flags.ts'
import { tableOf, wrap } from './output.ts'

const WIDTH = 100

export function overviewOf(commands: readonly Command[], shared: readonly Flag[]): string[] {
  const rows = commands.map(({ name, summary }) => [name, summary])
  return [
    'Manages RaftClusters. It needs access only to the Kubernetes API server.',
    '',
    'Usage:',
    '  kubectl raftbase COMMAND [NAME] [flags]',
    '',
    'Commands:',
    ...indented(tableOf([...rows, ['version', 'Print the version of this plugin']])),
    '',
    'Global flags, as in kubectl:',
    ...flagLines(shared),
    '',
    'NAME is optional if the namespace has only one RaftCluster.',
    'Use "kubectl raftbase COMMAND --help" for more about a command.',
  ]
}

export function helpOf(command: Command): string[] {
  return [
    ...wrap(command.description, WIDTH),
    '',
    'Usage:',
    `  kubectl raftbase ${command.name} ${command.argument} [flags]`,
    '',
    'Examples:',
    ...indented(command.examples.map((example) => `kubectl raftbase ${command.name} ${example}`)),
    '',
    'Flags:',
    ...flagLines(command.flags),
    '',
    'Required permissions:',
    ...wrap(permissionsOf(command), WIDTH, '  '),
    '',
    'Use "kubectl raftbase --help" for -n, --context, --kubeconfig and the other flags of kubectl.',
  ]
}

export function permissionsOf({ permissions }: Command): string {
  return `get and list raftclusters; ${permissions}`
}

function flagLines(flags: readonly Flag[]): string[] {
  const rows = flags.map(({ name, short, value, help }) => [
    `${short === undefined ? '    ' : `-${short}, `}--${name}${value === undefined ? '' : ` ${value}`}`,
    help,
  ])
  return indented(tableOf(rows))
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`)
}
