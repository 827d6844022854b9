// Tests how our processes start, stop and exit. They run as child processes, because the subject is
// signals and exit codes.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { Lifecycle } from '../../../lib/process/lifecycle.ts'
import { createLogger } from '../../../lib/telemetry/logger.ts'
import { eventually } from '../../support/eventually.ts'
import { killAfterTest } from '../../support/kill-after-test.ts'
import { TestProcess } from '../../support/test-process.ts'

interface Ended {
  readonly code: number | NodeJS.Signals
  readonly lines: readonly Record<string, unknown>[]
}

function programOf(start: string, stopTimeoutMs = 20_000): string {
  const lib = new URL('../../../lib/', import.meta.url)
  return `
    import { systemTimers } from '${new URL('clock.ts', lib).href}'
    import { RaftbaseError } from '${new URL('errors.ts', lib).href}'
    import { runProcess } from '${new URL('process/lifecycle.ts', lib).href}'
    import { createLogger } from '${new URL('telemetry/logger.ts', lib).href}'
    const log = createLogger({ level: 'info' })
    const never = new Promise(() => setInterval(() => {}, 1000))
    const up = (running) => { console.log('up'); return { failed: never, ...running } }
    process.exit(await runProcess({
      log, timers: systemTimers, stopTimeoutMs: ${stopTimeoutMs},
      isIntendedEnd: (error) => error.code === 'MEMBER_REMOVED',
      start: async (signal) => { ${start} },
    }))`
}

/** Starts a process whose `start` is the given code. Resolves once it prints "up" or exits. */
async function startProcess(start: string, stopTimeoutMs?: number) {
  const program = programOf(start, stopTimeoutMs)
  const running = killAfterTest(TestProcess.node(['--input-type=module', '-e', program]))
  const lines: Record<string, unknown>[] = []
  running.onLine('stderr', (line) => lines.push(JSON.parse(line) as Record<string, unknown>))
  await running.until('its start', () => running.stdout !== '' || running.hasEnded)
  return { child: running.child, ended: running.ended.then((code): Ended => ({ code, lines })) }
}

const messages = ({ lines }: Ended) => lines.map((line) => line['msg'])

describe.each(['SIGINT', 'SIGTERM'] as const)('%s', (signal) => {
  test('stops in order and ends with 0, without an alarming line', async () => {
    const { child, ended } = await startProcess(
      `return up({ stop: async () => { log.info('closing') } })`,
    )
    child.kill(signal)
    const end = await ended
    expect({ code: end.code, messages: messages(end) }).toEqual({
      code: 0,
      messages: ['stopping', 'closing', 'stopped'],
    })
    expect(end.lines.map((line) => line['level'])).toEqual(['info', 'info', 'info'])
  })
})

describe('SIGHUP', () => {
  test('is ignored where no terminal shows the output: nohup, and services', async () => {
    const { child, ended } = await startProcess(
      `process.once('SIGHUP', () => setImmediate(() => console.log('heard')))
       return up({ stop: async () => {} })`,
    )
    child.kill('SIGHUP')
    await once(child.stdout!, 'data')
    child.kill('SIGTERM')
    const end = await ended
    expect({ code: end.code, messages: messages(end) }).toEqual({
      code: 0,
      messages: [
        'SIGHUP ignored: files that can change are read again when they do',
        'stopping',
        'stopped',
      ],
    })
  })

  test.skipIf(process.platform !== 'linux')('stops in order when the terminal closes', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'raftbase-terminal-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const [program, mark] = [join(directory, 'program.mjs'), join(directory, 'stopped')]
    const stop = `(await import('node:fs')).writeFileSync(${JSON.stringify(mark)}, '')`
    writeFileSync(program, programOf(`return up({ stop: async () => { ${stop} } })`))
    // A terminal of its own, which closes with the program that made it.
    const command = `exec '${process.execPath}' '${program}'`
    const terminal = killAfterTest(new TestProcess('script', ['-qec', command, '/dev/null']))
    await terminal.prints('up')
    await terminal.kill()
    expect(await eventually('a stop', () => existsSync(mark) || undefined)).toBe(true)
  })
})

test('a signal repeated at once is the same signal: npx passes Ctrl-C on', async () => {
  const { child, ended } = await startProcess(
    `return up({ stop: () => new Promise((resolve) => {
      process.kill(process.pid, 'SIGINT'); setTimeout(resolve, 50) }) })`,
  )
  child.kill('SIGINT')
  expect((await ended).code).toBe(0)
})

test('a second signal ends the process at once', async () => {
  const { child, ended } = await startProcess(
    `return up({ stop: () => { setTimeout(() => process.kill(process.pid, 'SIGTERM'), 600); return never } })`,
  )
  child.kill('SIGTERM')
  expect((await ended).code).toBe(128 + 15)
})

test('a stop that hangs is given up', async () => {
  const { child, ended } = await startProcess(`return up({ stop: () => never })`, 50)
  child.kill('SIGTERM')
  const end = await ended
  expect({ code: end.code, last: messages(end).at(-1) }).toEqual({
    code: 1,
    last: 'stop took too long',
  })
})

describe('a disk that hangs', () => {
  /** Opening a FIFO without a writer blocks a thread forever, and an exit would wait for it. */
  const HANGS = `(await import('node:fs')).open(fifo, 'r', () => undefined)`
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-lifecycle-'))
  const fifo = join(directory, 'fifo')
  execFileSync('mkfifo', [fifo])
  afterAll(() => rmSync(directory, { recursive: true }))

  test('does not keep the process from ending at a second signal', async () => {
    const { child, ended } = await startProcess(
      `const fifo = ${JSON.stringify(fifo)}; ${HANGS}
       return up({ stop: () => { setTimeout(() => process.kill(process.pid, 'SIGTERM'), 600); return never } })`,
    )
    child.kill('SIGTERM')
    expect(messages(await ended).at(-1)).toBe('second signal received, exiting immediately')
    expect(child.signalCode).toBe('SIGKILL')
  })

  test('does not keep the process from ending when a stop is given up', async () => {
    const { child, ended } = await startProcess(
      `const fifo = ${JSON.stringify(fifo)}; ${HANGS}; return up({ stop: () => never })`,
      50,
    )
    child.kill('SIGTERM')
    expect(messages(await ended).at(-1)).toBe('stop took too long')
    expect(child.signalCode).toBe('SIGKILL')
  })
})

test('a signal during the start waits for the start and stops', async () => {
  const { child, ended } = await startProcess(
    `console.log('up'); await new Promise((resolve) => process.once('SIGTERM', resolve));
     return { failed: never, stop: async () => { log.info('closing') } }`,
  )
  child.kill('SIGTERM')
  const end = await ended
  expect({ code: end.code, messages: messages(end) }).toEqual({
    code: 0,
    messages: ['stopping', 'closing', 'stopped'],
  })
})

test('a waiting start is aborted by a signal', async () => {
  const { child, ended } = await startProcess(
    `console.log('up'); return new Promise((_, reject) => signal.addEventListener('abort', () =>
       reject(new RaftbaseError('SHUTTING_DOWN', 'no more'))))`,
  )
  child.kill('SIGTERM')
  const end = await ended
  expect({ code: end.code, messages: messages(end) }).toEqual({
    code: 0,
    messages: ['stopping', 'stopped'],
  })
})

test('a failure with a code links to the manual', async () => {
  const start = `throw new RaftbaseError('DATA_DIR_LOCKED', 'in use')`
  const { lines } = await (await startProcess(start)).ended
  expect(lines.at(-1)!['see']).toBe('docs/errors.md#data_dir_locked')
})

describe.each([
  [
    'a start that is refused',
    `throw new RaftbaseError('DATA_DIR_LOCKED', 'in use')`,
    'start failed',
  ],
  [
    'a failure of the running service',
    `return up({ failed: Promise.resolve(new Error('EIO')) })`,
    'failed',
  ],
  [
    'an uncaught error',
    `setTimeout(() => { throw new Error('x') }); return up({})`,
    'uncaught error',
  ],
  [
    'an unhandled rejection',
    `void Promise.reject(new Error('x')); return up({})`,
    'uncaught error',
  ],
])('%s', (_, start, message) => {
  test('is the last line, and the exit code is 1', async () => {
    const end = await (await startProcess(start)).ended
    expect(end.code).toBe(1)
    expect(end.lines.at(-1)).toMatchObject({ level: 'fatal', msg: message })
    expect(end.lines.at(-1)!['err']).toBeDefined()
  })
})

test('a member that was removed stops in order and ends with 0', async () => {
  const { ended } = await startProcess(
    `return up({ failed: Promise.resolve(new RaftbaseError('MEMBER_REMOVED', 'removed')),
       stop: async () => { log.info('closing') } })`,
  )
  const end = await ended
  expect({ code: end.code, messages: messages(end) }).toEqual({
    code: 0,
    messages: ['stopping', 'closing', 'stopped'],
  })
})

const quiet = () => new Lifecycle({ log: createLogger({ level: 'silent' }) })

const part = (name: string, seen: string[], close?: () => Promise<void>) => ({
  name,
  open: () => Promise.resolve(seen.push(`open ${name}`)),
  close: async () => {
    seen.push(`close ${name}`)
    await close?.()
  },
})

describe('parts', () => {
  test('stop in the reverse order of their start, each once', async () => {
    const [lifecycle, seen] = [quiet(), [] as string[]]
    for (const name of ['a', 'b', 'c']) await lifecycle.start(part(name, seen))
    await Promise.all([lifecycle.stop(), lifecycle.stop()])
    expect(seen.slice(3)).toEqual(['close c', 'close b', 'close a'])
  })

  test('that fail to stop do not block the others, and the first error is thrown', async () => {
    const [lifecycle, seen] = [quiet(), [] as string[]]
    await lifecycle.start(part('a', seen))
    await lifecycle.start(part('b', seen, () => Promise.reject(new Error('b'))))
    await expect(lifecycle.stop()).rejects.toThrow('b')
    expect(seen).toContain('close a')
  })

  test('that open while the others stop are closed again', async () => {
    const [lifecycle, seen] = [quiet(), [] as string[]]
    const opening = Promise.withResolvers<number>()
    const started = lifecycle.start({ ...part('late', seen), open: () => opening.promise })
    await lifecycle.stop()
    opening.resolve(1)
    await expect(started).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
    expect(seen).toEqual(['close late'])
    await expect(lifecycle.start(part('later', seen))).rejects.toMatchObject({
      code: 'SHUTTING_DOWN',
    })
  })
})
