// No stored text steers a terminal, whichever command or format prints it. Pipes keep their bytes.

import { expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { systemTimers } from '../../../lib/clock.ts'
import { LogWriter } from '../../../lib/telemetry/log-writer.ts'
import { printOut } from '../../../lib/process/terminal.ts'
import { Output } from '../../../operator/plugin/output.ts'
import { listFiles, readDocuments } from '../../support/architecture/repository.ts'

const VALUE = 'é\x1b[2J\x9b31m\r\x7f\n\t'
const CONTROL = /[^\P{Cc}\n\t]/u

function printed(isTTY: boolean, print: () => unknown): string | Uint8Array {
  const write = vi.fn<(data: string | Uint8Array) => boolean>(() => true)
  const stream = { isTTY, write, hasColors: () => true }
  const spy = vi.spyOn(process, 'stdout', 'get').mockReturnValue(stream as never)
  try {
    print()
  } finally {
    spy.mockRestore()
  }
  return write.mock.calls[0]![0]
}

test('a terminal gets escapes, and a pipe gets the bytes', () => {
  const bytes = Buffer.concat([Buffer.from(VALUE), Buffer.of(0x9b)])
  expect(printed(false, () => printOut(bytes))).toEqual(bytes)
  expect(printed(true, () => printOut(bytes))).toBe('é\\u001b[2J\\u009b31m\\u000d\\u007f\n\t\ufffd')
})

test.each(['json', 'yaml'])('the %s of the plugin keeps its meaning on a terminal', (format) => {
  const text = String(printed(true, () => new Output().data({ value: VALUE }, format)))
  expect(text).not.toMatch(CONTROL)
  expect(parse(text)).toEqual({ value: VALUE })
})

test('the log is escaped for a terminal', () => {
  const write = vi.fn<(bytes: Uint8Array) => number>(({ length }) => length)
  new LogWriter(write, systemTimers, { isTerminal: true }).write('"\x9b"\n')
  expect(String(write.mock.calls[0]![0])).toBe('"\\u009b"\n')
})

test('no command prints past lib/process/terminal.ts, except for the colours of the plugin', () => {
  const paths = listFiles().filter((path) => /^(member\/src|operator\/(src|plugin))\//.test(path))
  const direct = readDocuments(paths).filter(({ text }) =>
    /process\.std\w+\.write\((?!'')/.test(text),
  )
  expect(direct.map(({ path }) => path)).toEqual([
    'operator/plugin/build.ts',
    'operator/plugin/output.ts',
  ])
})
