// A process preloads this module. It records the main thread's CPU time between two turns of the
// event loop, and prints the maximum on SIGUSR2. It uses CPU time, not wall time, so that other
// load on the machine does not count.

import { writeSync } from 'node:fs'

let last = process.threadCpuUsage()
let largestUs = 0
let isListening = false

setInterval(() => {
  const now = process.threadCpuUsage()
  const usedUs = now.user + now.system - last.user - last.system
  last = now
  // Until it listens, the process is loading its program and has no clients to delay.
  if (isListening) largestUs = Math.max(largestUs, usedUs)
  isListening ||= process.getActiveResourcesInfo().includes('TCPServerWrap')
}, 1).unref()

process.on('SIGUSR2', () => {
  writeSync(
    2,
    `${JSON.stringify({ level: 'info', msg: 'loop gaps', largestMs: largestUs / 1000 })}\n`,
  )
})
