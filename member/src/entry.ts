// The entry point of the container image. The kernel drops a signal that PID 1 has no handler for,
// so a stop in the first moments would wait for its whole grace period. The handlers are therefore
// installed before anything else is loaded.
//
// A window remains while Node.js itself starts. Only another PID 1 would close it: an init process
// (Compose's `init: true`), or the pause container of a pod that shares its process namespace. The
// latter would change every member's pod template and so restart them all, only to save the grace
// period of a member that is stopped just as it starts.

for (const [signal, exitCode] of [
  ['SIGTERM', 0],
  ['SIGINT', 130],
] as const) {
  process.on(signal, () => {
    // Code that needs an orderly shutdown adds its own listener, which then takes over.
    if (process.listenerCount(signal) === 1) process.exit(exitCode)
  })
}

const SEMI_SPACE = /--max[-_]semi[-_]space[-_]size/
const { argv, execArgv, execPath, env } = process
const kept = execArgv
  // The image's command line overrides NODE_OPTIONS, so its flag must give way to the user's.
  .filter((flag) => !SEMI_SPACE.test(flag) || !SEMI_SPACE.test(env['NODE_OPTIONS'] ?? ''))
  // An archiver does not collect at rest as a member does, so V8 must shrink its heap.
  .filter((flag) => flag !== '--no-memory-reducer' || argv[2] !== 'archive')
if (kept.length < execArgv.length) {
  process.execve?.(execPath, [execPath, ...kept, ...argv.slice(1)], env)
}

const { main } = await import('./main.ts')
process.exit(await main(argv.slice(2)))
