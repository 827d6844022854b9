// Tests the termination message that a process writes when it refuses to start, and how the process
// exits.

import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { freePorts } from '../../../support/process-cluster.ts'
import { TestProcess } from '../../../support/test-process.ts'

const MAIN = fileURLToPath(new URL('../../../../member/raftbase.js', import.meta.url))

/** Returns the path as a quoted import specifier. */
function source(path: string): string {
  return JSON.stringify(new URL(path, import.meta.url).href)
}

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'raftbase-end-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

function run(...flags: readonly string[]) {
  return spawnSync(process.execPath, [MAIN, ...flags], { encoding: 'utf8', timeout: DEADLINE_MS })
}

test('the termination message names every problem of a refused configuration', () => {
  const file = join(directory, 'end')
  const ended = run(`-termination-log=${file}`, '-heartbeat-interval=0', '-api-addr=nowhere')
  expect(ended.status).toBe(1)
  const message = JSON.parse(readFileSync(file, 'utf8')) as { code: string; detail: string }
  expect(message.code).toBe('CONFIG_INVALID')
  expect(message.detail).toContain('-heartbeat-interval')
  expect(message.detail).toContain('-api-addr')
})

test('the termination message names an address that is in use, with its details', async () => {
  const file = join(directory, 'end')
  const taken = createServer().listen(0, '127.0.0.1')
  await once(taken, 'listening')
  const { port } = taken.address() as AddressInfo
  const flags = [`-termination-log=${file}`, `-api-addr=127.0.0.1:${port}`]
  const ended = run(...flags, `-data-dir=${directory}/d`)
  taken.close()
  expect(ended.status).toBe(1)
  expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual({
    code: 'ADDRESS_IN_USE',
    detail: `listen tcp 127.0.0.1:${port}: bind: address already in use: stop the server that has this port, or give -api-addr another`,
    details: { field: 'api-addr', host: '127.0.0.1', port, reason: 'EADDRINUSE' },
  })
})

test('a termination message that cannot be written is logged, and changes nothing else', () => {
  const ended = run('-termination-log=/nonexistent/end', '-heartbeat-interval=0')
  expect(ended.status).toBe(1)
  expect(ended.stderr).toContain('termination message not written')
  expect(ended.stderr).toContain('"file":"/nonexistent/end","reason":"cannot be written: its dir')
  expect(ended.stderr).toContain('configuration refused')
})

test('a hung fsync is reported, and does not keep the process from ending (F26, F33)', async () => {
  const file = join(directory, 'end')
  const timing = ['-heartbeat-interval=10', '-election-timeout=50']
  const [client, peer, api] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
  const flags = [...timing, `-termination-log=${file}`, `-data-dir=${directory}/d`]
  const at = [`-client-url=http://${client}`, `-peer-url=http://${peer}`, `-api-addr=${api}`]
  const env = { ...process.env, RAFTBASE_FAILPOINTS: 'walBeforeWrite=sleep(60000)' }
  const member = killAfterTest(TestProcess.node([MAIN, ...flags, ...at], { env }))
  expect(await member.ended).toBe('SIGKILL')
  expect(member.stderr).toContain('an fsync did not return')
  const message = JSON.parse(readFileSync(file, 'utf8')) as { code: string }
  expect(message.code).toBe('DISK_FAILED')
})

test('endAtOnce does not wait for the thread pool, unlike process.exit', () => {
  const fifo = join(directory, 'fifo')
  execFileSync('mkfifo', [fifo])
  // The FIFO has no writer, so opening it blocks a thread forever.
  const ending = (end: string, timeout: number) => {
    const program = `
      import { open } from 'node:fs'
      import { endAtOnce } from ${source('../../../../lib/process/end-at-once.ts')}
      open(${JSON.stringify(fifo)}, 'r', () => undefined)
      setTimeout(() => { ${end} }, 50)`
    const args = ['--input-type=module', '--eval', program]
    return spawnSync(process.execPath, args, { timeout, killSignal: 'SIGTERM' }).signal
  }
  expect(ending('process.exit(1)', 3000)).toBe('SIGTERM')
  expect(ending('endAtOnce()', DEADLINE_MS)).toBe('SIGKILL')
})

test('a process that fails or has an uncaught exception exits with its code, and ends even while a disk hangs', () => {
  const fifo = join(directory, 'fifo')
  execFileSync('mkfifo', [fifo])
  const ending = (isHung: boolean, start: string) => {
    const program = `
      import { open } from 'node:fs'
      import { systemTimers } from ${source('../../../../lib/clock.ts')}
      import { runProcess } from ${source('../../../../lib/process/lifecycle.ts')}
      import { createLogger } from ${source('../../../../lib/telemetry/logger.ts')}
      if (${isHung}) open(${JSON.stringify(fifo)}, 'r', () => undefined)
      const start = async () => { ${start} }
      const log = createLogger({ level: 'fatal' })
      process.exit(await runProcess({ log, timers: systemTimers, start, stopTimeoutMs: 1000 }))`
    const args = ['--input-type=module', '--eval', program]
    const { status, signal } = spawnSync(process.execPath, args, {
      timeout: DEADLINE_MS,
      killSignal: 'SIGTERM',
      stdio: 'ignore',
    })
    return status ?? signal
  }
  const failing = "return { stop: async () => {}, failed: Promise.resolve(new Error('x')) }"
  const refused = "throw new Error('x')"
  const uncaught = "setTimeout(() => { throw new Error('x') }, 20); return new Promise(() => {})"
  const ends = [failing, refused, uncaught]
  expect(ending(false, uncaught)).toBe(1)
  expect(ending(false, failing)).toBe(1)
  expect(ends.map((start) => ending(true, start))).toEqual(['SIGKILL', 'SIGKILL', 'SIGKILL'])
})

test('a process collects garbage last, so that its exit cannot deadlock with a compiler thread that waits for a collection', () => {
  const argv = ['--trace-gc', MAIN, '-heartbeat-interval=0']
  const { status, stdout } = spawnSync(process.execPath, argv, { encoding: 'utf8' })
  expect(status).toBe(1)
  expect(stdout.trimEnd().split('\n').at(-1)).toMatch(/Mark-Compact.* testing/)
})
