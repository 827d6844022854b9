// A table for items that are numbered in ascending order and soon deleted, such as requests and
// streams. A Map would work, but under such churn it keeps replacing its storage, and each old
// storage points to the next. Once one of them is in V8's old generation, all later ones and their
// entries are promoted too, and only a full collection frees them. Here each number has a fixed
// slot.

const SLOTS_MIN = 16
const SLOTS_MAX = 4096

export class SerialTable<Value extends object> {
  /** The number of each slot that has a value. Invariant: the length is a power of two. */
  #numbers = new Float64Array(SLOTS_MIN)
  #values = emptySlots<Value>(SLOTS_MIN)
  #slotsUsed = 0
  /** The values that were still present when a later number needed their slot. */
  readonly #displaced = new Map<number, Value>()

  get size(): number {
    return this.#slotsUsed + this.#displaced.size
  }

  get(number: number): Value | undefined {
    const slot = this.#slotOf(number)
    const value = this.#numbers[slot] === number ? this.#values[slot] : undefined
    return value ?? this.#displaced.get(number)
  }

  /** `number` is a safe integer above all that were added before. */
  add(number: number, value: Value): void {
    // Grow early, because stream IDs use only every second slot.
    const { length } = this.#values
    if (4 * this.#slotsUsed >= length && length < SLOTS_MAX) this.#grow()
    const slot = this.#slotOf(number)
    const before = this.#values[slot]
    if (before === undefined) this.#slotsUsed++
    else this.#displaced.set(this.#numbers[slot]!, before)
    this.#numbers[slot] = number
    this.#values[slot] = value
  }

  delete(number: number): void {
    const slot = this.#slotOf(number)
    if (this.#numbers[slot] === number && this.#values[slot] !== undefined) {
      this.#values[slot] = undefined
      this.#slotsUsed--
    } else {
      this.#displaced.delete(number)
    }
  }

  /**
   * Yields the values in the order of their numbers. It skips those that are added or deleted
   * during the iteration.
   */
  *values(): Generator<Value, void> {
    if (this.size === 0) return
    const numbers = new Float64Array(this.size)
    let count = 0
    for (const number of this.#displaced.keys()) numbers[count++] = number
    for (let slot = 0; slot < this.#values.length; slot++) {
      if (this.#values[slot] !== undefined) numbers[count++] = this.#numbers[slot]!
    }
    numbers.sort()
    for (const number of numbers) {
      const value = this.get(number)
      if (value !== undefined) yield value
    }
  }

  /** `&` takes the low bits of any safe integer. */
  #slotOf(number: number): number {
    return number & (this.#values.length - 1)
  }

  /** Numbers that had different slots have different ones afterwards. */
  #grow(): void {
    const [numbers, values] = [this.#numbers, this.#values]
    this.#numbers = new Float64Array(2 * values.length)
    this.#values = emptySlots(2 * values.length)
    values.forEach((value, from) => {
      if (value === undefined) return
      const slot = this.#slotOf(numbers[from]!)
      this.#numbers[slot] = numbers[from]!
      this.#values[slot] = value
    })
  }
}

function emptySlots<Value>(length: number): (Value | undefined)[] {
  return Array.from({ length }, () => undefined)
}
