// The only place where the simulator yields to the JavaScript engine. All queued promise
// continuations run, in order, before the simulation continues. All I/O is simulated, so nothing
// else can be pending and the order is always the same.

/**
 * Between two immediates Node.js runs all continuations and reports unhandled rejections. A tick
 * would not report them in time. Immediates that are set together share one turn of the event loop,
 * which saves its system calls.
 */
const IMMEDIATES_A_TURN = 64

const waiting: (() => void)[] = []
let immediateCount = 0

/** Calls `callback` once all continuations of settled promises have run. */
export function afterDrain(callback: () => void): void {
  if (immediateCount <= waiting.length) {
    for (let i = 0; i < IMMEDIATES_A_TURN; i++) setImmediate(wakeNext)
    immediateCount += IMMEDIATES_A_TURN
  }
  waiting.push(callback)
}

function wakeNext(): void {
  immediateCount--
  waiting.shift()?.()
}
