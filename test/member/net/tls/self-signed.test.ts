// Self-signed certificates are reused while they are valid for their hosts, and otherwise
// recreated.

import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ensureSelfSigned, keepSelfSigned } from '../../../../member/src/net/tls/self-signed.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const YEAR_MS = 365 * 24 * 3_600_000
const START_MS = Date.UTC(2026, 0)

test('a certificate is kept until a third of its lifetime is left, its hosts change, or it is damaged', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-self-signed-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [certificatePath, keyPath] = [
    join(folder, 'new', 'tls.crt'),
    join(folder, 'new', 'tls.key'),
  ]
  let nowMs = START_MS
  const clock = { wallMs: () => nowMs, monotonicMs: () => 0 }
  const ensure = (...hosts: string[]) =>
    ensureSelfSigned({ certificatePath, keyPath, commonName: 'n1', hosts, years: 3, clock })
  expect(await ensure('n1', '127.0.0.1')).toBe(true)
  expect(statSync(keyPath).mode & 0o777).toBe(0o600)
  const first = new X509Certificate(readFileSync(certificatePath))
  // Other machines' clocks may be behind.
  expect(first.validFromDate.getTime()).toBeLessThan(START_MS)
  expect(await ensure('n1')).toBe(false)
  nowMs = START_MS + 1.9 * YEAR_MS
  expect(await ensure('n1', '127.0.0.1')).toBe(false)
  nowMs = START_MS + 2.1 * YEAR_MS
  expect(await ensure('n1', '127.0.0.1')).toBe(true)
  expect(await ensure('n1', '127.0.0.1')).toBe(false)
  expect(await ensure('n1', 'n2')).toBe(true)
  const key = readFileSync(keyPath)
  await ensure('n3')
  writeFileSync(keyPath, key)
  expect(await ensure('n3')).toBe(true)
  writeFileSync(certificatePath, '')
  expect(await ensure('n3')).toBe(true)
})

test('a certificate from the future is reissued once the clock of a running member is corrected', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-self-signed-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  let nowMs = START_MS + 10 * YEAR_MS
  const clock = { wallMs: () => nowMs, monotonicMs: () => 0 }
  const paths = { certificatePath: join(folder, 'crt'), keyPath: join(folder, 'key') }
  const options = { ...paths, commonName: 'n1', hosts: ['n1'], years: 1, clock }
  await ensureSelfSigned(options)
  const timers = new ManualTimers()
  keepSelfSigned(options, timers, (error) => expect.unreachable(String(error)))
  nowMs = START_MS
  timers.advance(60_000)
  const read = () => new X509Certificate(readFileSync(paths.certificatePath))
  await eventually(() => read().validFromDate.getTime() < START_MS)
})
