// An unwritable log neither blocks nor ends the process. Its memory is bounded, and the gap is
// reported.

import { describe, expect, test } from 'vitest'
import { LogWriter } from '../../../lib/telemetry/log-writer.ts'
import { killAfterTest } from '../../support/kill-after-test.ts'
import { ManualTimers } from '../../support/manual-timers.ts'
import { TestProcess } from '../../support/test-process.ts'

/** A standard error that accepts only as many bytes as the test allows. */
function sink() {
  const state = { room: 0, code: 'EAGAIN', text: '' }
  const timers = new ManualTimers()
  const writer = new LogWriter((bytes) => {
    if (state.room === 0) throw Object.assign(new Error(state.code), { code: state.code })
    const taken = bytes.subarray(0, state.room)
    state.room -= taken.length
    state.text += Buffer.from(taken).toString()
    return taken.length
  }, timers)
  return { state, timers, writer }
}

const line = (n: number) => `${JSON.stringify({ n, pad: 'x'.repeat(1000) })}\n`
const parse = (text: string) =>
  text
    .trimEnd()
    .split('\n')
    .map((one) => JSON.parse(one) as { n?: number; droppedCount?: number; msg?: string })

describe('a log that is unwritable for a while', () => {
  test.each(['EAGAIN', 'ENOSPC', 'EPIPE', 'EIO'])('%s: lines follow in their order', (code) => {
    const { state, timers, writer } = sink()
    state.code = code
    // Half a line fits: the rest of it comes first.
    state.room = 500
    for (let n = 0; n < 3; n++) writer.write(line(n))
    expect(timers.count).toBe(1)
    timers.advance(1000)
    state.room = 1_000_000
    writer.write(line(3))
    timers.advance(1000)
    expect(parse(state.text).map(({ n }) => n)).toEqual([0, 1, 2, 3])
    expect(timers.count).toBe(0)
  })

  test('memory is bounded, and dropped lines are reported once, at their position', () => {
    const { state, timers, writer } = sink()
    for (let n = 0; n < 999; n++) writer.write(line(n))
    // A short line would fit, but would be out of order.
    writer.write('{"n":999}\n')
    state.room = Number.MAX_SAFE_INTEGER
    writer.write(line(1000))
    timers.advance(1000)
    writer.write(line(1001))
    const lines = parse(state.text)
    expect(state.text.length).toBeLessThan(300 * 1024)
    const gap = lines.findIndex(({ droppedCount }) => droppedCount !== undefined)
    expect(lines.slice(0, gap).map(({ n }) => n)).toEqual(Array.from({ length: gap }, (_, i) => i))
    expect(lines[gap]).toMatchObject({ level: 'warn', droppedCount: 1001 - gap })
    expect(lines.slice(gap + 1).map(({ n }) => n)).toEqual([1001])
  })

  test('written lines do not count against the buffer', () => {
    const { state, timers, writer } = sink()
    state.room = Number.MAX_SAFE_INTEGER
    for (let n = 0; n < 1000; n++) writer.write(line(n))
    state.room = 0
    for (let n = 1000; n < 1010; n++) writer.write(line(n))
    state.room = Number.MAX_SAFE_INTEGER
    timers.advance(1000)
    expect(parse(state.text).map(({ n }) => n)).toEqual(Array.from({ length: 1010 }, (_, n) => n))
  })

  test('a write of zero bytes is retried later instead of in a loop', () => {
    const timers = new ManualTimers()
    new LogWriter(() => 0, timers).write('line\n')
    expect(timers.count).toBe(1)
  })

  test('a line above the limit is written if the reader accepts it', () => {
    const { state, writer } = sink()
    state.room = Number.MAX_SAFE_INTEGER
    writer.write(`${'x'.repeat(1_000_000)}\n`)
    writer.write('next\n')
    expect(state.text.length).toBe(1_000_006)
  })
})

/** Logs 780 KB, which is more than a pipe and the buffer hold together, and then prints "done". */
const MANY_LINES = `
  import { createLogger } from '${new URL('../../../lib/telemetry/logger.ts', import.meta.url).href}'
  const log = createLogger({ level: 'info' })
  for (let n = 0; n < 3000; n++) log.info({ n, pad: 'x'.repeat(200) }, 'line')
  console.log('done')
  process.stdin.once('data', () => { log.fatal('last'); process.exit(3) })`

function start(redirection: string) {
  const command = `exec "$0" --input-type=module -e "$1" ${redirection}`
  return killAfterTest(new TestProcess('/bin/sh', ['-c', command, process.execPath, MANY_LINES]))
}

describe('a process goes on', () => {
  test.skipIf(process.platform !== 'linux')('when the disk behind its log is full', async () => {
    const program = start('2>/dev/full')
    await program.prints('done', 'stdout')
    program.child.stdin!.write('end')
    expect(await program.ended).toBe(3)
  })

  test('when the reader of its log has gone', async () => {
    const program = start('')
    program.child.stderr!.destroy()
    await program.prints('done', 'stdout')
    program.child.stdin!.write('end')
    expect(await program.ended).toBe(3)
  })

  test('when the reader of its log stalls, and reports the dropped lines once it resumes', async () => {
    const program = start('')
    program.child.stderr!.pause()
    await program.prints('done', 'stdout')
    const lines: { msg: string; droppedCount?: number }[] = []
    const gap = Promise.withResolvers<void>()
    program.onLine('stderr', (text) => {
      const read = JSON.parse(text) as (typeof lines)[number]
      lines.push(read)
      if (read.droppedCount !== undefined) gap.resolve()
    })
    program.child.stderr!.resume()
    await gap.promise
    program.child.stdin!.write('end')
    expect(await program.ended).toBe(3)
    const { droppedCount } = lines.at(-2)!
    expect(lines.at(-1)!.msg).toBe('last')
    expect(lines.length - 2 + droppedCount!).toBe(3000)
  })
})
