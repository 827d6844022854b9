// Sends commands to a program, one at a time and each with a deadline.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { SpoiledRun, WrongResult } from '../errors.ts'
import type { Commands, Reply, Request } from './protocol.ts'

export const PROGRAM = join(import.meta.dirname, 'program/main.ts')

/** The longest load lasts two minutes. */
const COMMAND_MS_MAX = 300_000
const FAILURES = { spoiled: SpoiledRun, wrong: WrongResult, broken: Error }

export async function ask<C extends keyof Commands>(
  program: ChildProcess,
  command: C,
  argument: Parameters<Commands[C]>[0],
): Promise<Awaited<ReturnType<Commands[C]>>> {
  const end = new AbortController()
  const giveUp = (why: string) => end.abort(new Error(`a program ${why} during '${command}'`))
  const onExit = () => giveUp('exited')
  const deadline = setTimeout(() => giveUp('hung'), COMMAND_MS_MAX)
  program.once('exit', onExit)
  try {
    program.send({ command, argument } satisfies Request)
    const [reply] = (await once(program, 'message', { signal: end.signal })) as [Reply]
    if ('failure' in reply) throw new FAILURES[reply.failure](reply.message)
    return reply.result as Awaited<ReturnType<Commands[C]>>
  } catch (error) {
    end.signal.throwIfAborted()
    throw error
  } finally {
    clearTimeout(deadline)
    program.off('exit', onExit)
  }
}
