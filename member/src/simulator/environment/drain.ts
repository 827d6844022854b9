// The one place where the simulator lets the engine go on: everything that promises have queued runs before it returns, in
// the order it was queued. All input and output is simulated, so nothing else can be waiting and the order is always the same.

/**
 * Between two immediates Node.js runs all continuations and reports the rejections that nobody handles. A tick would not
 * report them in time. Immediates that are set together share one turn of the event loop, which saves its system calls.
 */
const IMMEDIATES_A_TURN = 64

const waiting: (() => void)[] = []
let immediateCount = 0

/** Calls back once no continuation of a settled promise is left. */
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
