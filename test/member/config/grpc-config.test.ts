// Tests which values the client-facing settings refuse, and what happens to a file at the path of a
// Unix socket.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { describeProblem } from '../../../lib/config/config.ts'
import { loadMemberConfig } from '../../../member/src/config/config.ts'
import { listening } from '../../../member/src/server/boot/listening.ts'

function problemsOf(flags: string): string[] {
  const loaded = loadMemberConfig({
    argv: flags.split(' '),
    environment: {},
    readFile: () => '',
    workingDirectory: '/srv/none',
  })
  return loaded.kind === 'refused' ? loaded.problems.map(describeProblem) : []
}

test.each([
  ['-max-txn-ops', ['0', '-1', '65537', 'many']],
  ['-max-txn-keys', ['999', '1000000000001', 'many']],
  ['-max-concurrent-streams', ['0', '4294967296', '1.5']],
  ['-max-client-connections', ['0', '15', '10000001', 'many']],
  ['-grpc-keepalive-interval', ['5', '99ms', '25h']],
  ['-grpc-keepalive-timeout', ['5', '-1s']],
  ['-grpc-keepalive-min-time', ['5', 'never']],
  ['-warning-unary-request-duration', ['5', '-1s', '25h']],
  ['-enable-grpc-gateway', ['perhaps']],
  [
    '-listen-client-http-urls',
    ['unix://', 'unix://2379', 'unix:///a?b', `unix:///${'a'.repeat(107)}`],
  ],
])('a bad value of %s gets one error that names it', (flag, values) => {
  for (const value of values)
    expect(problemsOf(`${flag}=${value}`)).toEqual([expect.stringContaining(flag)])
})

test.each([
  ['-listen-client-http-urls=https://127.0.0.1:1', 'TLS key/cert'],
  ['-client-url=unixs:///a', 'TLS key/cert'],
  ['-client-url=unix:///a -listen-client-http-urls=unix:///a', 'uses /a'],
  ['-peer-url=unix:///a/../b', 'a URL cannot carry'],
  ['-initial-cluster=n1=http://127.0.0.1:2380,n2=unix:///a', 'has no Unix socket'],
  // Sharing either port would serve plain clients where the user asked for TLS.
  ['-auto-tls -listen-client-http-urls=https://127.0.0.1:2379', 'uses port 2379'],
  [
    '-auto-tls -client-url=http://127.0.0.1:1,https://0.0.0.0:1 -advertise-client-url=https://a:1',
    'uses port 1',
  ],
  [
    '-peer-url=http://127.0.0.1:0 -initial-cluster=n1=http://a:1,n2=http://b:1',
    'give it a fixed port',
  ],
])('%s is refused: %s', (flags, reason) => {
  expect(problemsOf(flags)).toEqual([expect.stringContaining(reason)])
})

test.each([
  '-grpc-keepalive-interval=0 -grpc-keepalive-timeout=0s',
  '-warning-unary-request-duration=0',
  '-client-url=unix://localhost:1,unix:///a',
  '-client-url=http://127.0.0.1:0 -peer-url=http://127.0.0.1:0',
])('%s is accepted', (flags) => {
  expect(problemsOf(flags)).toEqual([])
})

test('a Unix socket replaces neither a file nor a socket that is in use', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-socket-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const options = { field: 'client-url', log: { info() {}, warn() {} } }
  const open = (name: string) =>
    listening({ http: createServer() }, { host: '', port: 0, path: join(directory, name) }, options)
  const first = await open('taken')
  onTestFinished(() => first.destroy())
  writeFileSync(join(directory, 'file'), 'kept')
  for (const name of ['taken', 'file'])
    await expect(open(name)).rejects.toMatchObject({ code: 'ADDRESS_IN_USE' })
  expect(readFileSync(join(directory, 'file'), 'utf8')).toBe('kept')
  await expect(open('none/socket')).rejects.toThrow(
    'give -client-url a path in a directory that exists',
  )
})
