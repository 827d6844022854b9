// Owns the folder on a real disk where members keep their data, and every process that a run
// starts. Neither outlives the run.

// oxlint-disable-next-line no-restricted-imports -- Benchmarks must not spend CPU on output.
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const TMPFS = 0x0102_1994
const RAMFS = 0x8584_58f6
const STOP_MS_MAX = 60_000

export class Workspace {
  readonly directory: string
  readonly #children = new Set<ChildProcess>()

  constructor(parent = tmpdir()) {
    if (process.platform !== 'linux') throw new Error('the comparison reads /proc: run it on Linux')
    if ([TMPFS, RAMFS].includes(statfsSync(parent).type)) {
      throw new Error(
        `${parent} is in memory, where a flush is free: set TMPDIR to a folder on a disk`,
      )
    }
    this.directory = mkdtempSync(join(parent, 'raftbase-bench-'))
  }

  spawn(command: readonly string[], options: SpawnOptions): ChildProcess {
    const child = spawn(command[0]!, command.slice(1), options)
    this.#children.add(child)
    child.once('exit', () => this.#children.delete(child))
    return child
  }

  /** Removes the workspace when the program exits, including after Ctrl-C or a crash. */
  removeAtExit(): this {
    process.once('exit', () => this.remove())
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.once(signal, () => process.exit(130))
    return this
  }

  remove(): void {
    for (const child of this.#children) child.kill('SIGKILL')
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10 })
  }
}

/** The signal is sent before this returns its promise. */
export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (hasEnded(child)) return
  const deadline = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX)
  child.kill(signal)
  await once(child, 'exit')
  clearTimeout(deadline)
}

export function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null
}
