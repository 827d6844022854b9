// Finds the cause of a crash in the end of a container's log, which Kubernetes keeps as its
// termination message. Node.js prints the cause first, and a stack trace after it.

const NATIVE_FRAME = /^\s*\d+: 0x[0-9a-f]+/m
/** Kubernetes keeps only the last 2 KiB of the log, which may begin within the stack trace. */
const HEAP_FULL = /JavaScript heap out of memory|OOMErrorHandler|FatalProcessOutOfMemory/

export function isHeapFull(log: string): boolean {
  return NATIVE_FRAME.test(log) && HEAP_FULL.test(log)
}

/** A program reports this code as JSON, or in the line of an uncaught error. */
export function isDivergence(log: string): boolean {
  return causeIn(log).includes('MACHINE_DIVERGED')
}

/** Returns the last line, unless that belongs to a stack trace. */
export function causeIn(log: string): string {
  if (isHeapFull(log)) return 'its JavaScript heap was full, so raise its memory limit'
  const lines = log.trim().split('\n')
  const last = lines.at(-1)!
  if (last.startsWith('Node.js v'))
    return lines.findLast((line) => /^\w*Error\b/.test(line)) ?? last
  if (!NATIVE_FRAME.test(log)) return last
  const fatal = lines.findLast((line) => /^FATAL ERROR|Assertion failed|Check failed/.test(line))
  return fatal?.replace(/^[\s#]+/, '') ?? 'Node.js aborted, and the log has the cause'
}
