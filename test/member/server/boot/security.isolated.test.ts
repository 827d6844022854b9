// Tests TLS on a client listener: what it reports about its certificates, its handshake timeout,
// and how often it logs rejected clients.

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectSecurely } from 'node:tls'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { Registry } from '../../../../lib/telemetry/metrics.ts'
import { loadMemberConfig } from '../../../../member/src/config/config.ts'
import { openSecurity } from '../../../../member/src/server/boot/security.ts'
import { testCa, leaf, VALID } from '../../../support/certificates.ts'
import { listenOnLoopback } from '../../net/listener/support.ts'

const folder = mkdtempSync(join(tmpdir(), 'raftbase-security-'))
afterAll(() => rmSync(folder, { recursive: true }))
const ca = testCa()
const own = leaf(ca)
for (const [name, text] of Object.entries({
  'ca.crt': ca.certificate,
  'own.crt': own.certificate,
  'own.key': own.key,
})) {
  writeFileSync(join(folder, name), text)
}

/** Starts a server that requires client certificates, and records its log lines. */
async function serve(...flags: readonly string[]) {
  const files = ['-cert-file=own.crt', '-key-file=own.key', '-trusted-ca-file=ca.crt']
  const loaded = loadMemberConfig({
    argv: ['-client-url=https://127.0.0.1:2379', ...files, ...flags],
    environment: {},
    readFile: () => '',
    workingDirectory: folder,
  })
  if (loaded.kind !== 'config') throw new Error(JSON.stringify(loaded))
  const lines: string[] = []
  const destination = { write: (line: string) => void lines.push(line) }
  const log = createLogger({ level: 'info', destination })
  const registry = new Registry()
  const security = await openSecurity({ config: loaded.config, log, registry })
  onTestFinished(() => security.stop())
  const http = createServer((_, response) => response.end('in'))
  const tls = security.secureFront()!
  const { port } = await listenOnLoopback({ http, tls })
  return { tls, port, lines, registry }
}

async function ask(port: number, shown: object): Promise<string> {
  const socket = connectSecurely({ host: '127.0.0.1', port, ca: ca.certificate, ...shown })
  onTestFinished(() => void socket.destroy())
  socket.on('error', () => undefined)
  socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n')
  let heard = ''
  socket.on('data', (chunk: Buffer) => (heard += chunk.toString()))
  await once(socket, 'close')
  return heard
}

test('a rejected client gets the reason each time, but is logged only once in ten minutes', async () => {
  const { port, lines } = await serve()
  const now = performance.now.bind(performance)
  let aheadMs = 0
  vi.spyOn(performance, 'now').mockImplementation(() => now() + aheadMs)
  onTestFinished(() => void vi.restoreAllMocks())
  const turnedAway = (): number => lines.filter((line) => line.includes('rejected')).length
  for (const [passedMs, told] of [
    [0, 1],
    [0, 1],
    [500_000, 1],
    [100_001, 2],
  ] as const) {
    aheadMs += passedMs
    expect(await ask(port, {})).toMatch(/^HTTP\/1.1 403 [^]*"reason":"missing"/)
    expect([aheadMs, turnedAway()]).toEqual([aheadMs, told])
  }
  expect(await ask(port, { cert: own.certificate, key: own.key })).toMatch(/^HTTP\/1.1 200 [^]*in/)
  expect(turnedAway()).toBe(2)
})

test('a client that never starts the handshake is disconnected after ten seconds', async () => {
  const { tls, port } = await serve()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const accept = tls.accept.bind(tls)
  const accepted = new Promise<Socket>((resolve) => {
    tls.accept = (taken, onSecure) => {
      accept(taken, onSecure)
      resolve(taken)
    }
  })
  const socket = connect(port, '127.0.0.1')
  onTestFinished(() => void socket.destroy())
  socket.on('error', () => undefined)
  const taken = await accepted
  vi.advanceTimersByTime(9999)
  expect(taken.destroyed).toBe(false)
  vi.advanceTimersByTime(1)
  expect(taken.destroyed).toBe(true)
})

test("the member reports its certificate's expiry, and the advertised hosts that it does not cover", async () => {
  const { registry, lines } = await serve(
    '-advertise-client-url=https://db.example:2379,https://localhost:2379,https://10.0.0.1:2379',
  )
  const seconds = Math.floor(VALID.notAfterMs / 1000)
  const name = 'raftbase_tls_certificate_expiry_seconds'
  expect(await registry.render()).toContain(`${name}{use="client"} ${seconds}\n`)
  const warned = lines.filter((line) => line.includes('not valid for advertised hosts'))
  expect(warned.map((line) => (JSON.parse(line) as { missing: unknown }).missing)).toEqual([
    ['db.example', '10.0.0.1'],
  ])
})

test('the last 64 rejected clients are not logged again', async () => {
  const { port, lines } = await serve()
  const other = testCa()
  const linesAfter = async (number: number): Promise<number> => {
    const { certificate: cert, key } = leaf(other, { commonName: `client-${number}` })
    await ask(port, { cert, key })
    return lines.filter((line) => line.includes('rejected')).length
  }
  for (let i = 1; i <= 130; i++) expect(await linesAfter(i)).toBe(i)
  expect(await linesAfter(130 - 63)).toBe(130)
  expect(await linesAfter(130 - 64)).toBe(131)
})
