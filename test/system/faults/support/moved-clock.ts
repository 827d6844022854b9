// Loaded into a member's process before everything else. It moves the wall clock when the parent
// process sends a message. Monotonic time and timers are unaffected, as they are when a person or
// NTP sets the clock.

const real = Date.now.bind(Date)
let offsetMs = 0
Date.now = () => real() + offsetMs

process.on('message', (message: { readonly wallOffsetMs?: number }) => {
  if (message.wallOffsetMs === undefined) return
  offsetMs = message.wallOffsetMs
  process.stderr.write(`wall clock moved by ${offsetMs} ms\n`)
})
process.channel?.unref()
