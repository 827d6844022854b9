// In every mode, the program's errors, exit code and signals stay its own. The hooks here stand for
// an open cluster.

import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const source = (path: string): string =>
  JSON.stringify(new URL(`../../../../${path}`, import.meta.url).href)

/** Returns the exit code or signal, and then the words that the program has printed in brackets. */
function run(code: string): string {
  const program = `
    import { RaftbaseError } from ${source('lib/errors.ts')}
    import * as end from ${source('member/src/sdk/embed/process/process-end.ts')}
    const say = (word) => console.error('<' + word + '>')
    const fail = (error = new Error('<' + 'error>')) => { throw error }
    const stop = () => process.kill(process.pid, 'SIGTERM')
    let duringStop = () => {}
    end.beforeProcessEnd({
      signalled() {},
      stop: () => new Promise((resolve) => {
        setImmediate(duringStop)
        setImmediate(() => resolve(say('stopped')))
      }),
      exiting() {
        let polls = 0
        return () => ++polls > 30 && !say('stopped')
      },
    })
    setInterval(() => {}, 1000)
    ${code}`
  const argv = ['--input-type=module', '-e', program]
  const options = { encoding: 'utf8', timeout: 60_000, killSignal: 'SIGKILL' } as const
  const { status, signal, stderr } = spawnSync(process.execPath, argv, options)
  return [status ?? signal, ...(stderr.match(/(?<=<)(?!anonymous)\w+(?=>)/g) ?? [])].join(' ')
}

test.for([
  [
    'a crash runs the listeners of exit and prints its error once, before the wait',
    `process.on('exit', () => { say('flushed'); process.exitCode = 9 }); fail()`,
    '9 flushed error stopped',
  ],
  [
    'an error that the program handles is not printed, and its exit code stays',
    `process.once('uncaughtException', () => process.exit(7))
     process.on('exit', () => say('flushed'))
     setImmediate(fail)`,
    '7 flushed stopped',
  ],
  ["the program's error during a stop is a crash", 'duringStop = fail; stop()', '1 error stopped'],
  [
    'an error that the stop causes is ignored, and the signal ends the process',
    `duringStop = () => fail(new Error('', { cause: new RaftbaseError('LOCK_LOST', '') })); stop()`,
    'SIGTERM stopped',
  ],
  [
    'a listener of signal-exit is no handler, and gets its turn',
    `globalThis[Symbol.for('signal-exit emitter')] = { count: 1 }
     process.on('SIGTERM', () => process.listenerCount('SIGTERM') === 1 && say('alone'))
     stop()`,
    'SIGTERM stopped alone',
  ],
  [
    'a handler that exits only as the last listener does, and a repeated signal does not kill it',
    `const kill = process.kill.bind(process)
     process.once('SIGTERM', () => setImmediate(() => {
       kill(process.pid, 'SIGTERM')
       if (process.listenerCount('SIGTERM') === 0) process.exit(5)
     }))
     stop()`,
    '5 stopped',
  ],
  [
    'a handler that raises the signal again only as the last listener ends the process after the stop',
    `process.on('SIGTERM', function last() {
       if (process.listeners('SIGTERM').length === 1) process.off('SIGTERM', last) && stop()
     })
     stop()`,
    'SIGTERM stopped',
  ],
  [
    "locks are released after the program's listeners of exit, and before members stop",
    `end.beforeProcessEnd({ releasing: () => () => !say('released') })
     process.on('exit', () => say('flushed'))
     setImmediate(() => process.exit(3))`,
    '3 flushed released stopped',
  ],
  [
    'an exit that raftbase causes does not collect a large heap',
    `globalThis.gc = () => say('collected')
     globalThis.kept = Array.from({ length: 20 }, () => new Array(1e6).fill(0.5))
     end.exitProcess()`,
    '0 stopped',
  ],
])('%s', ([, code, expected]) => {
  expect(run(code!)).toBe(expected)
})
