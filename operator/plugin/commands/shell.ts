// `shell` reads and changes keys at a prompt or from a script. A script is read and validated
// completely before its first command runs, and stops at its first error.

import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { decodeText, readTextFile, UnreadableFile } from '../../../lib/config/text-file.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure } from '../failure.ts'
import type { Flags } from '../flags.ts'
import { BODY_BYTES_MAX, readAll } from '../kube/streams.ts'
import { LOGIN_FLAGS, MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members } from '../members/members.ts'
import { runPrompt } from '../shell/prompt.ts'
import { Session } from '../shell/session.ts'
import { type Statement, statementOf } from '../shell/statement.ts'

export const SHELL: Command = {
  name: 'shell',
  argument: '[NAME]',
  summary: 'Read and change keys, at a prompt or from a script',
  description:
    'Reads and changes keys with get, put, del, list, keys and watch: at a prompt, or from -c, -f or a ' +
    'pipe. A script is validated before its first command runs, and stops at its first error.',
  examples: ['demo', "demo -c 'put greeting hello' -c 'get greeting'", 'demo -o json < script.txt'],
  flags: [
    {
      name: 'command',
      short: 'c',
      value: 'LINE',
      help: 'run this command and exit; may be repeated',
    },
    {
      name: 'file',
      short: 'f',
      value: 'FILE',
      help: 'run this script and exit; - is standard input',
    },
    { name: 'read-only', help: 'refuse put and del' },
    { name: 'serializable', help: 'read local state: needs no leader, but may be stale' },
    { name: 'member', value: 'MEMBER', help: 'connect only to this member' },
    {
      name: 'output',
      short: 'o',
      value: 'FORMAT',
      choices: ['json'],
      help: 'json: one object per line',
    },
    ...LOGIN_FLAGS,
  ],
  permissions: MEMBER_PERMISSIONS,
  run,
}

interface Step {
  /** A prefix such as `line 3: `, if the script has several lines. */
  readonly where: string
  readonly statement: Statement
}

async function run({ api, name, flags, output }: Invocation): Promise<number> {
  const isReadOnly = flags.isSet('read-only')
  const cluster = await findCluster(api, name)
  const members = new Members({ api, cluster, flags, purpose: 'keys' })
  const script = await scriptOf(flags)
  const steps = script === undefined ? undefined : stepsOf(script, { isReadOnly })
  const [isJson, isSerializable] = [flags.text('output') === 'json', flags.isSet('serializable')]
  const session = new Session({ members, output, isJson, isSerializable })
  const pod = await members.serving()
  if (steps === undefined) {
    const { user } = await members.login()
    output.remark(
      `Connected to ${pod.name}${user === undefined ? '' : ` as ${user}`}. Type "help".`,
    )
    await runPrompt({ session, output, name: cluster.metadata.name, isReadOnly })
  }
  for (const { where, statement } of steps ?? []) {
    if (statement.verb === 'quit') break
    await session.execute(statement, new AbortController().signal).catch((error: unknown) => {
      throw located(where, error)
    })
  }
  return EXIT_CLEAN
}

/** Returns undefined for an interactive session at a terminal. */
async function scriptOf(flags: Flags): Promise<string | undefined> {
  const [commands, files] = [flags.all('command'), flags.all('file')]
  if (files.length + Number(commands.length > 0) > 1) {
    throw new Failure('usage', 'give one script: --command, or one --file')
  }
  if (commands.length > 0) return commands.join('\n')
  const [file] = files
  if (file === undefined && process.stdin.isTTY) return undefined
  if (file === undefined || file === '-') {
    const decoded = decodeText(await readAll(process.stdin))
    if (decoded.ok) return decoded.text
    throw new Failure('refused', `standard input ${decoded.reason}`)
  }
  try {
    return readTextFile(file, BODY_BYTES_MAX)
  } catch (error) {
    if (!(error instanceof UnreadableFile)) throw error
    throw new Failure('refused', `--file ${file} ${error.message}`)
  }
}

function stepsOf(script: string, options: { readonly isReadOnly: boolean }): Step[] {
  const lines = script.split(/\r\n|\r|\n/)
  return lines.flatMap((line, at) => {
    const where = lines.length === 1 ? '' : `line ${at + 1}: `
    try {
      const statement = statementOf(line, options)
      return statement === undefined ? [] : [{ where, statement }]
    } catch (error) {
      throw located(where, error)
    }
  })
}

function located(where: string, error: unknown): unknown {
  return isFailure(error) ? new Failure(error.kind, where + error.message) : error
}
