// Lets many watches share one listener on a program's signal. Node.js compares each new listener with
// all earlier ones, so adding 20,000 would block the event loop for seconds.

export class AbortListeners {
  readonly #bySignal = new WeakMap<EventTarget, Set<() => void>>()

  /** `listener` must not throw. */
  add(signal: AbortSignal | undefined, listener: () => void): void {
    if (signal === undefined) return
    const listeners = this.#bySignal.get(signal) ?? new Set()
    if (listeners.size === 0) signal.addEventListener('abort', this.#onAbort)
    this.#bySignal.set(signal, listeners.add(listener))
  }

  delete(signal: AbortSignal | undefined, listener: () => void): void {
    const listeners = signal && this.#bySignal.get(signal)
    listeners?.delete(listener)
    if (listeners?.size === 0) signal!.removeEventListener('abort', this.#onAbort)
  }

  readonly #onAbort = ({ target }: Event): void => {
    for (const listener of this.#bySignal.get(target!)!) listener()
  }
}
