// Runs `raftbase undo`: it shows the plan, asks, handles signals and chooses the exit code. Results
// go to standard output; the question, progress and the command to resume go to standard error.

import { createInterface } from 'node:readline'
import { getHeapStatistics } from 'node:v8'
import { systemTimers, type TimerHandle } from '../../../../../lib/clock.ts'
import { EXIT_CLEAN, EXIT_FAILED } from '../../../../../lib/process/exit-codes.ts'
import { printError, printOut } from '../../../../../lib/process/terminal.ts'
import { ClusterClient } from '../../../client/rest-client/cluster-client.ts'
import { type Change, isBackWithLease, isPending } from '../../undo/change.ts'
import type { UndoAccess } from '../../undo/cluster.ts'
import type { Plan } from '../../undo/plan.ts'
import { type Outcome, undo } from '../../undo/undo.ts'
import { CommandError, describeFailure, printWarning } from '../client/command.ts'
import { type CommandFlags, readCommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { counted } from '../migrate/progress.ts'
import { endpointsOfOneCluster } from '../client/one-cluster.ts'
import { commandLine, readUndoFlags } from './flags.ts'
import { countOf, jsonLines, outcomeLines, planLines, whyUnchanged } from './report.ts'

const EXIT_INCOMPLETE = 3
const SIGNALS = ['SIGINT', 'SIGTERM'] as const
const PROGRESS_MS = 5000
/** The rest of the heap is for pages, batches and garbage. */
const HEAP_SHARE = 1 / 3

/** Returns the exit code. */
export async function runUndo(command: Command, argv: readonly string[]): Promise<number> {
  const found = readCommandFlags(command, argv)
  if ('exitCode' in found) return found.exitCode
  const { flags } = found
  const { output, ...given } = readUndoFlags(flags)
  const dialog = new Dialog({ command, flags, isJson: output === 'json' })
  const { signal, warn, report, confirm } = dialog
  const archive = flags.isGiven('archive')
    ? (await import('./archive.ts')).readUndoArchive(flags, { signal, warn, report })
    : undefined
  for (const warning of flags.warnings) warn(warning)
  const refusal = flags.refusal()
  if (refusal !== undefined) return refusal
  const bytesMax = HEAP_SHARE * getHeapStatistics().heap_size_limit
  try {
    const access = await dialog.narrow(given.access)
    const running = undo({ ...given, access, archive, bytesMax, signal, warn, confirm })
    return await dialog.conclude(await running.finally(() => dialog.close()))
  } catch (error) {
    printError(describeFailure(error, { command, output }))
    return EXIT_FAILED
  }
}

interface Invocation {
  readonly command: Command
  readonly flags: CommandFlags
  readonly isJson: boolean
}

class Dialog {
  readonly #invocation: Invocation
  readonly #listing: { readonly listsAll: boolean }
  readonly #stop = new AbortController()
  readonly signal = this.#stop.signal
  #attempted: readonly Change[] = []
  #progress: TimerHandle | undefined
  #narrowed: { readonly endpoints?: string } = {}

  constructor(invocation: Invocation) {
    this.#invocation = invocation
    this.#listing = { listsAll: invocation.flags.isGiven('list-all') }
  }

  readonly report = (text: string, json: object = { progress: text }): void => {
    printError(`${this.#invocation.isJson ? JSON.stringify(json) : text}\n`)
  }

  readonly warn = (warning: string): void => {
    if (this.#invocation.isJson) this.report(warning, { warning })
    else printWarning(warning)
  }

  readonly confirm = async (plan: Plan): Promise<boolean> => {
    const { flags, isJson } = this.#invocation
    if (!isJson) await printLines(planLines(plan, this.#listing))
    this.#attempted = plan.changes.filter(isPending)
    if (this.#attempted.length === 0 || flags.isGiven('dry-run')) return false
    if (!flags.isGiven('yes') && !(await this.#ask(plan))) return false
    for (const name of SIGNALS) process.once(name, this.#onSignal)
    const resumeCommand = this.#resumeCommand(plan)
    this.report(`If this is interrupted, resume it with:\n  ${resumeCommand}`, { resumeCommand })
    this.#progress = systemTimers.every(PROGRESS_MS, () =>
      this.report(`${counted(countOf(plan, 'pending'), 'key')} to go.`),
    )
    return true
  }

  /**
   * An endpoint that does not respond may belong to another cluster, so neither this run nor the
   * commands that it prints use it.
   */
  async narrow(access: UndoAccess): Promise<UndoAccess> {
    if (access.locate !== undefined) return { ...access, endpoints: await access.locate() }
    const cluster = new ClusterClient(access)
    const endpoints = await endpointsOfOneCluster(cluster).finally(() => cluster.close())
    const unused = access.endpoints.filter((url) => !endpoints.includes(url))
    for (const url of unused) this.warn(`${url} is left out, because it did not name its cluster`)
    if (unused.length > 0) this.#narrowed = { endpoints: endpoints.join(',') }
    return { ...access, endpoints }
  }

  /**
   * Prints the outcome. Returns the exit code, or throws the reason why the undo did not finish.
   */
  async conclude(outcome: Outcome): Promise<number> {
    const { plan, failure } = outcome
    const result = this.#resultOf(outcome)
    const resumeCommand = this.#resumeCommand(plan)
    const fields = {
      result,
      resumeCommand,
      reverseCommand: this.#reverseCommand(outcome),
      isReverseExact: outcome.reversal?.isExact,
    }
    await printLines(this.#invocation.isJson ? jsonLines(plan, fields) : this.#lastLines(outcome))
    if (result === 'stopped') throw failure
    if (result === 'unconfirmed') {
      const how = process.stdin.isTTY
        ? 'the answer was not "yes"'
        : 'without a terminal, give --yes'
      throw new CommandError(`not confirmed: ${how}`)
    }
    return result === 'incomplete' ? EXIT_INCOMPLETE : EXIT_CLEAN
  }

  close(): void {
    this.#progress?.cancel()
    for (const name of SIGNALS) process.off(name, this.#onSignal)
  }

  readonly #onSignal = (): void => {
    this.#stop.abort(
      new CommandError('interrupted: resume with the command above', 'SHUTTING_DOWN'),
    )
  }

  async #ask(plan: Plan): Promise<boolean> {
    if (!process.stdin.isTTY) return false
    if (this.#invocation.isJson || !process.stdout.isTTY) {
      for (const line of planLines(plan, { listsAll: false })) printError(`${line}\n`)
    }
    printError(`Change ${counted(this.#attempted.length, 'key')}? [y/N] `)
    const lines = createInterface({ input: process.stdin, terminal: false })
    const answer = await lines[Symbol.asyncIterator]().next()
    lines.close()
    return answer.done !== true && /^y(es)?$/i.test(answer.value.trim())
  }

  #resultOf({ plan, isConfirmed, failure }: Outcome) {
    if (this.#invocation.flags.isGiven('dry-run')) return 'planned'
    if (failure !== undefined) return 'stopped'
    if (!isConfirmed && this.#attempted.length > 0) return 'unconfirmed'
    return countOf(plan, 'conflict') + countOf(plan, 'tooLarge') > 0 ? 'incomplete' : 'done'
  }

  *#lastLines(outcome: Outcome): Generator<string> {
    const { plan, isConfirmed, reversal } = outcome
    if (this.#attempted.length === 0) yield whyUnchanged(plan)
    else if (isConfirmed) yield* outcomeLines(this.#attempted, this.#listing)
    else yield `Nothing was changed. To make exactly these changes:\n  ${this.#resumeCommand(plan)}`
    if (reversal === undefined) return
    if (countOf(plan, 'done') > this.#attempted.filter(({ status }) => status === 'done').length) {
      yield 'The command below does not include the keys that were put back before this run.'
    }
    if (this.#attempted.some(isBackWithLease)) {
      yield 'The command below leaves the keys that were recreated with a lease or TTL.'
    }
    const when =
      reversal.fromRevision === undefined ? 'during it or at any later time' : 'during it'
    const others = reversal.isExact ? '' : `, with whatever others wrote in the prefix ${when}`
    yield `To reverse this undo${others}:\n  ${this.#reverseCommand(outcome)}`
  }

  #resumeCommand({ toRevision: to, fromRevision: from, timeline }: Plan): string {
    const isNamed = this.#invocation.flags.isGiven('timeline')
    return commandLine(this.#invocation, {
      ...this.#narrowed,
      to,
      from,
      timeline: isNamed ? timeline : undefined,
    })
  }

  #reverseCommand({ reversal }: Outcome): string | undefined {
    if (reversal === undefined) return undefined
    const { toRevision: to, fromRevision: from } = reversal
    return commandLine(this.#invocation, {
      ...this.#narrowed,
      to,
      from,
      timeline: undefined,
      yes: undefined,
    })
  }
}

/** Waits for a slow reader, and stops if the reader has closed the pipe. */
async function printLines(lines: Iterable<string>): Promise<void> {
  for (const line of lines) {
    if (printOut(`${line}\n`)) continue
    const error = await new Promise((resolve) => process.stdout.write('', resolve))
    // standard-output.ts reports the error.
    if (error instanceof Error) return
  }
}
