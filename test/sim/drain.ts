// The one place where the simulator lets the engine go on: everything that promises have queued runs before it returns, in
// the order it was queued. All input and output is simulated, so nothing else can be waiting and the order is always the same.

/**
 * Resolves once no continuation of a settled promise is left. A tick would be cheaper than a turn of the event loop, but Node.js
 * would not tell of rejections that nobody handles in time.
 */
export function drain(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
