// Starts processes of partition-program.ts, and keeps what their work has reported.

import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { TestProcess } from '../../../support/test-process.ts'
import type { PartitionProgram, WorkEvent } from './partition-program.ts'

export class PartitionPrograms {
  readonly #settings: Omit<PartitionProgram, 'clients'>
  /** The partitions that each live process works on. */
  readonly #running = new Map<ChildProcess, Set<number>>()
  readonly #started: TestProcess[] = []
  readonly events: WorkEvent[] = []

  constructor(settings: Omit<PartitionProgram, 'clients'>) {
    this.#settings = settings
  }

  start(clients = 1): ChildProcess {
    const argument = JSON.stringify({ ...this.#settings, clients })
    const program = TestProcess.fork([join(import.meta.dirname, 'partition-program.ts'), argument])
    this.#started.push(program)
    const { child } = program
    const running = new Set<number>()
    this.#running.set(child, running)
    child.on('message', (events: readonly WorkEvent[]) => {
      this.events.push(...events)
      for (const { type, partition } of events) {
        if (type === 'started') running.add(partition)
        else if (type === 'aborted') running.delete(partition)
      }
    })
    return child.once('exit', () => this.#running.delete(child))
  }

  partitionsOf(child: ChildProcess): number[] {
    return [...(this.#running.get(child) ?? [])]
  }

  eventsOf(type: WorkEvent['type']): WorkEvent[] {
    return this.events.filter((event) => event.type === type)
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#started.map((program) => program.kill()))
  }
}
