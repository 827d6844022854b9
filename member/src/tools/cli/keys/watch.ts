// `raftbase watch` prints changes as they happen, from any endpoint that responds, until a signal.

import { systemClock } from '../../../../../lib/clock.ts'
import { escapeControls } from '../../../../../lib/config/config.ts'
import { reasonOf } from '../../../../../lib/net/connection-reason.ts'
import { printOut } from '../../../../../lib/process/terminal.ts'
import type { KeyEntry } from '../../../wire/rest-contract.ts'
import { CommandError, printOutcome } from '../client/command.ts'
import { readClientFlags } from '../client/settings.ts'
import { type ClusterAccess, ClusterClient } from '../../../client/rest-client/cluster-client.ts'
import { readCommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { displayValue, displayKey } from './key-text.ts'
import { eventsOf, WATCH_EVENT_BYTES_MAX } from '../../../client/rest-client/events.ts'
import { isAuthRefusal, ProblemError } from '../../../client/rest-client/member-client.ts'

interface Watched {
  readonly cluster: ClusterClient
  readonly locate: ClusterAccess['locate']
  readonly prefix: string
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly print: (type: string, data: string) => void
}

/** Returns the exit code. */
export async function runWatch(command: Command, argv: readonly string[]): Promise<number> {
  const found = readCommandFlags(command, argv)
  if ('exitCode' in found) return found.exitCode
  const { flags } = found
  const client = readClientFlags(flags)
  const refusal = flags.refusal()
  if (refusal !== undefined) return refusal
  const cluster = new ClusterClient(client)
  const { output, timeoutMs, locate } = client
  const interrupted = new AbortController()
  const onSignal = (): void => interrupted.abort()
  process.once('SIGINT', onSignal)
  process.once('SIGTERM', onSignal)
  const { signal } = interrupted
  const print = output === 'json' ? printJson : printText
  try {
    return await printOutcome({ command, output }, async () => {
      await watch({ cluster, locate, prefix: flags.words[0] ?? '', timeoutMs, signal, print })
      return { json: {}, text: '' }
    })
  } finally {
    process.removeListener('SIGINT', onSignal)
    process.removeListener('SIGTERM', onSignal)
    cluster.close()
  }
}

function printJson(type: string, data: string): void {
  printOut(`${JSON.stringify({ type, ...(JSON.parse(data) as object) })}\n`)
}

function printText(type: string, data: string): void {
  const entry = JSON.parse(data) as KeyEntry
  const words = [type, displayKey(entry), ...(type === 'put' ? [displayValue(entry)] : [])]
  printOut(`${words.map(escapeControls).join(' ')}\n`)
}

/**
 * Resolves when `signal` aborts. Rejects if no endpoint has responded for `timeoutMs`, or if missed
 * changes have been compacted.
 */
async function watch(watched: Watched): Promise<void> {
  const { cluster, locate, timeoutMs, signal } = watched
  let endpoints = (await locate?.()) ?? cluster.endpoints
  const state: Progress = { since: undefined, heardAtMs: systemClock.monotonicMs() }
  for (;;) {
    const reasons: string[] = []
    for (const apiUrl of endpoints) {
      try {
        await follow(apiUrl, watched, state)
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof CommandError || isAuthRefusal(error)) throw error
        reasons.push(`${apiUrl}: ${reasonOf(error)}`)
      }
    }
    const tried = new Set(endpoints)
    try {
      endpoints = (await locate?.()) ?? endpoints
    } catch (error) {
      reasons.push(reasonOf(error))
    }
    const hasTriedAll = endpoints.every((url) => tried.has(url))
    if (hasTriedAll && systemClock.monotonicMs() - state.heardAtMs > timeoutMs) {
      throw new CommandError(reasons.join('; '), 'PEER_UNREACHABLE')
    }
    await cluster.pause()
  }
}

interface Progress {
  /** Everything up to this revision has been printed. */
  since: string | undefined
  heardAtMs: number
}

/** Prints the events from one member until it ends the response. */
async function follow(
  apiUrl: string,
  { cluster, prefix, signal, print }: Watched,
  state: Progress,
): Promise<void> {
  const since = state.since === undefined ? '' : `&since=${encodeURIComponent(state.since)}`
  const path = `/v1/watch?prefix=${encodeURIComponent(prefix)}${since}`
  const { chunks } = await cluster.members
    .download({ apiUrl, path, signal })
    .catch((error: unknown) => {
      const isGone = error instanceof ProblemError && error.problem.code === 'REVISION_COMPACTED'
      throw isGone ? compacted() : error
    })
  for await (const { event = '', data = '', id } of eventsOf(chunks, WATCH_EVENT_BYTES_MAX)) {
    state.heardAtMs = systemClock.monotonicMs()
    if (event === 'compacted') throw compacted()
    if (data !== '') print(event, data)
    state.since = id ?? state.since
  }
}

function compacted(): CommandError {
  const message = 'changes that were missed have been compacted: read the keys, then watch again'
  return new CommandError(message, 'REVISION_COMPACTED')
}
