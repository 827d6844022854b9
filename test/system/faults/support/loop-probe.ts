// Loaded into a member's process before everything else. It responds to each message with the most
// CPU time that the main thread has spent without running its timers since the previous message.
// Unlike elapsed time, that does not depend on what else the machine runs.

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

let lastMs: number | undefined
let longestMs = 0

function sample(): void {
  const nowMs = cpuMs()
  longestMs = Math.max(longestMs, nowMs - (lastMs ?? nowMs))
  lastMs = nowMs
}

setInterval(sample, 5).unref()
process.on('message', () => {
  sample()
  process.send!(longestMs)
  longestMs = 0
})
process.channel?.unref()
