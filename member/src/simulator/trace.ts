// The trace of a run, with one line per event. It lets two runs be compared byte for byte, and
// makes a failure readable. Lines are built only if the level requires them.

import type { World } from './environment/world.ts'

/**
 * A trace records nothing, the events of interest to a reader, or every message and disk operation.
 */
export type TraceLevel = 'off' | 'timeline' | 'all'

export class Trace {
  readonly level: TraceLevel
  readonly #world: World
  readonly #lines: string[] = []
  readonly #linesMax: number

  constructor(options: { world: World; level: TraceLevel; linesMax?: number }) {
    this.level = options.level
    this.#world = options.world
    this.#linesMax = options.linesMax ?? Number.POSITIVE_INFINITY
  }

  get lines(): readonly string[] {
    return this.#lines
  }

  get isOn(): boolean {
    return this.level !== 'off'
  }

  get isFull(): boolean {
    return this.level === 'all'
  }

  /** Adds an event to the timeline. */
  log(who: string, what: string): void {
    if (this.level !== 'off') this.#add(who, what)
  }

  /** Adds a message or a disk operation. Check `isFull` before building the text. */
  detail(who: string, what: string): void {
    if (this.level === 'all') this.#add(who, what)
  }

  #add(who: string, what: string): void {
    if (this.#lines.length >= this.#linesMax) return
    const ms = this.#world.nowMs.toFixed(3).padStart(12)
    this.#lines.push(`${ms}  ${who.padEnd(4)}  ${what}`)
  }
}
