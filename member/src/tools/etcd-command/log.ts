// Writes the member's log in etcd's format: `level`, `ts` with microseconds, `caller`, `msg`, and a
// failure as text under `error`. The lines go to --log-outputs, as JSON or in columns. Each line of
// the member's logger is parsed and rewritten, which is affordable because there are few.

import { openSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'
import { getCallSites } from 'node:util'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import { LOG_LEVELS, type LogLevel } from '../../../../lib/telemetry/log-level.ts'
import { LogWriter, standardErrorWriter } from '../../../../lib/telemetry/log-writer.ts'
import { createLogger, type Logger } from '../../../../lib/telemetry/logger.ts'
import { whyUnwritable } from '../../../../lib/config/text-file.ts'
import { splitList } from '../../../../lib/config/typed-text.ts'
import { flagOfSetting } from './flags.ts'
import { type Findings, type Given, invalidValue } from './given.ts'
import { openRotating, readRotation } from './log-rotation.ts'

export interface EtcdLog {
  readonly log: Logger
  /** Gives a slow reader a moment for the last lines. */
  readonly flush: () => void
}

const FORMATS = ['json', 'console'] as const
type Format = (typeof FORMATS)[number]

/** These outputs all mean standard error, which under systemd is the journal. */
const STANDARD_ERROR = ['default', 'stderr', 'systemd/journal']
const STDOUT_FD = 1
const OUTPUTS_MAX = 8
/** Above the code that logs are two frames of pino, this file's destination and `callerOfLog`. */
const CALLER_DEPTH = 4

/** Maps raftbase's messages to the ones of etcd that tools look for. */
const MESSAGES: ReadonlyMap<unknown, string> = new Map([
  [LOG_EVENTS.startFailed, 'discovery failed'],
])

/** Adds problems with the log's flags to `found`, and uses their defaults instead. */
export function openLog(given: Given, found: Findings): EtcdLog {
  const word = <T extends string>(name: string, words: readonly T[], fallback: T): T => {
    const { text = '', field = '' } = given.get(name) ?? {}
    const known = words.find((one) => one === text.toLowerCase().replace(/^warning$/, 'warn'))
    if (known === undefined && text !== '') {
      found.problems.push(invalidValue(text, field, `write one of ${words.join(', ')}`))
    }
    return known ?? fallback
  }
  const typed = word('log-level', [...LOG_LEVELS, 'dpanic', 'panic'], 'info')
  const level: LogLevel = typed === 'panic' || typed === 'dpanic' ? 'fatal' : typed
  const format = word<Format>('log-format', FORMATS, 'json')
  const writers = openOutputs(given, found)
  const write = (line: string): void => {
    const text = etcdLine(line, { format, caller: callerOfLog(line) })
    for (const writer of writers) writer.write(text)
  }
  const flush = (): void => writers.forEach((writer) => writer.flushSync())
  return { log: createLogger({ level, destination: { write } }), flush }
}

/** Converts a line from lib/telemetry/logger.ts to etcd's format. */
export function etcdLine(
  line: string,
  { format, caller }: { readonly format: Format; readonly caller: string },
): string {
  const { level, ts, msg, err, remoteAddress, ...rest } = JSON.parse(line) as Line
  const isRejection = msg === LOG_EVENTS.clientRejected || msg === LOG_EVENTS.peerRejected
  const head = { level, ts: ts.replace(/Z$/, '000Z'), caller, msg: MESSAGES.get(msg) ?? msg }
  const fields = {
    ...rest,
    ...(remoteAddress === undefined ? {} : { 'remote-addr': remoteAddress }),
    ...(isRejection ? { error: rest['detail'] ?? rest['reason'] } : {}),
    ...(err === undefined ? {} : errorFields(err)),
  }
  if (format === 'json') return `${JSON.stringify({ ...head, ...fields })}\n`
  const tail = Object.keys(fields).length === 0 ? [] : [JSON.stringify(fields)]
  return `${[head.ts, level, caller, head.msg, ...tail].join('\t')}\n`
}

/**
 * Replaces the member's flags in a message by etcd's, such as `-peer-url` by `--listen-peer-urls`.
 */
export function withEtcdNames(text: string): string {
  return text.replaceAll(/(?<=^|[ (])-([a-z]+(?:-[a-z]+)*)(?![\w=-])/g, (_, name: string) => {
    return `--${flagOfSetting(name)}`
  })
}

interface Line extends Record<string, unknown> {
  readonly level: string
  readonly ts: string
  readonly msg: string
}

function errorFields(err: unknown): Readonly<Record<string, unknown>> {
  if (typeof err !== 'object' || err === null || !('message' in err)) {
    return { error: typeof err === 'string' ? err : JSON.stringify(err) }
  }
  const { message, code, details, cause, stack } = err as Record<string, unknown>
  return { error: withEtcdNames(String(message)), code, details, cause, stacktrace: stack }
}

/** Returns `folder/file:line` of the code that logs, in the sources or in the bundle. */
function callerOfLog(line: string): string {
  // pino wraps `fatal` in one more function, which flushes the destination.
  const depth = CALLER_DEPTH + (line.startsWith('{"level":"fatal"') ? 1 : 0)
  const { scriptName, lineNumber } = getCallSites(depth + 1).at(-1)!
  return `${scriptName.split('/').slice(-2).join('/')}:${lineNumber}`
}

function openOutputs(given: Given, found: Findings): readonly LogWriter[] {
  const { text = '', field = '' } = given.get('log-outputs') ?? {}
  const named = splitList(text).map((one) => (STANDARD_ERROR.includes(one) ? 'stderr' : one))
  const outputs = [...new Set(named)]
  if (outputs.length > OUTPUTS_MAX) {
    found.problems.push(invalidValue(text, field, `name at most ${OUTPUTS_MAX} outputs`))
  }
  const problemCount = found.problems.length
  const rotation = readRotation(given, found)
  const writers = outputs.slice(0, OUTPUTS_MAX).flatMap((output) => {
    if (output === 'stderr') return [standardErrorWriter()]
    try {
      if (rotation !== undefined && output !== 'stdout' && !output.startsWith('/dev/')) {
        return [new LogWriter(openRotating(output, rotation, systemClock), systemTimers)]
      }
      const fd = output === 'stdout' ? standardOutput() : openSync(output, 'a', 0o644)
      return [
        new LogWriter((bytes) => writeSync(fd, bytes), systemTimers, { isTerminal: isatty(fd) }),
      ]
    } catch (error) {
      const why = whyUnwritable((error as NodeJS.ErrnoException).code)
      found.problems.push(invalidValue(output, field, why))
      return []
    }
  })
  return writers.length === 0 || found.problems.length > problemCount
    ? [standardErrorWriter()]
    : writers
}

function standardOutput(): number {
  // Accessing this makes a pipe non-blocking, so a write to a full one fails instead of waiting.
  // oxlint-disable-next-line typescript/no-meaningless-void-operator -- The getter has an effect.
  void process.stdout
  return STDOUT_FD
}
