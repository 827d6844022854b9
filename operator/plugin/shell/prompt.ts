// The interactive shell: a prompt with history and completion. An error or Ctrl-C ends a command,
// not the shell. The history is never saved, because it contains values.

import { createInterface } from 'node:readline/promises'
import { isFailure, orFailure } from '../failure.ts'
import type { Output } from '../output.ts'
import { bytesIn, type Session } from './session.ts'
import { statementOf, VERB_NAMES } from './statement.ts'
import { quoted } from './words.ts'

const HISTORY_SIZE = 1000
const COMPLETIONS_MAX = 100
const COMPLETION_TIMEOUT_MS = 2000

interface PromptOptions {
  readonly session: Session
  readonly output: Output
  readonly name: string
  readonly isReadOnly: boolean
}

export async function runPrompt({
  session,
  output,
  name,
  isReadOnly,
}: PromptOptions): Promise<void> {
  const terminal = createInterface({
    input: process.stdin,
    output: process.stderr,
    prompt: `${name}> `,
    historySize: HISTORY_SIZE,
    completer: (line: string) => complete(session, line),
  })
  let running: AbortController | undefined
  let isClosed = false
  terminal.once('close', () => (isClosed = true))
  terminal.on('SIGINT', () => {
    running?.abort()
    // Move to the end of the line, and erase it.
    terminal.write(null, { ctrl: true, name: 'e' })
    terminal.write(null, { ctrl: true, name: 'u' })
  })
  terminal.prompt()
  for await (const line of terminal) {
    running = new AbortController()
    try {
      const statement = statementOf(line, { isReadOnly })
      if (statement?.verb === 'quit') break
      if (statement !== undefined) await session.execute(statement, running.signal)
    } catch (error) {
      if (!isFailure(error)) throw error
      output.remark(`error: ${error.message}`)
    }
    running = undefined
    if (!isClosed) terminal.prompt()
  }
  terminal.close()
}

async function complete(session: Session, line: string): Promise<[string[], string]> {
  const [, verb, word = ''] = /^\s*(?:(\w+)\s+)?(\S*)$/.exec(line) ?? [undefined, '']
  if (verb === undefined) {
    return [VERB_NAMES.filter((name) => name.startsWith(word)).map((name) => `${name} `), word]
  }
  if (verb === '') return [[], word]
  const signal = AbortSignal.timeout(COMPLETION_TIMEOUT_MS)
  const page = await orFailure(session.page({ prefix: word, limit: COMPLETIONS_MAX }, signal))
  // One page of keys may share a longer prefix than all matching keys do. A failure surfaces when
  // the command runs.
  if (isFailure(page) || page.next !== undefined) return [[], word]
  const keys = page.keys.map((entry) => quoted(bytesIn(entry, 'key')!))
  return [keys.filter((key) => key.startsWith(word)), word]
}
