// The timers of a state machine, as a binary heap. The heap itself goes into snapshots and digests,
// so a change of its layout would be a new storage format.

export interface Timer {
  readonly name: string
  readonly dueMs: number
  /** If timers are due at the same time, the one that was set first fires first. */
  readonly order: number
  /** The command, as an item of the log. */
  readonly line: string
}

export class TimerQueue {
  readonly heap: Timer[] = []
  readonly #positions = new Map<string, number>()

  get first(): Timer | undefined {
    return this.heap[0]
  }

  /** Setting the timers of a heap in its order gives the same heap. */
  set(timer: Timer): void {
    this.#settle(timer, this.#positions.get(timer.name) ?? this.heap.length)
  }

  delete(name: string): void {
    const position = this.#positions.get(name)
    if (position === undefined) return
    this.#positions.delete(name)
    const last = this.heap.pop()!
    if (position < this.heap.length) this.#settle(last, position)
  }

  /** Moves the hole at `from` up or down to where `timer` belongs. */
  #settle(timer: Timer, from: number): void {
    const { heap } = this
    let at = from
    for (
      let parent = (at - 1) >> 1;
      at > 0 && isBefore(timer, heap[parent]!);
      parent = (at - 1) >> 1
    ) {
      this.#place(heap[parent]!, at)
      at = parent
    }
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++
      if (!isBefore(heap[child]!, timer)) break
      this.#place(heap[child]!, at)
      at = child
    }
    this.#place(timer, at)
  }

  #place(timer: Timer, position: number): void {
    this.heap[position] = timer
    this.#positions.set(timer.name, position)
  }
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.dueMs === b.dueMs ? a.order < b.order : a.dueMs < b.dueMs
}
