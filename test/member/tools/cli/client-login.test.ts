// Tests where a command takes its user and password from, and that no message shows the password.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { command } from './support.ts'

type Environment = Readonly<Record<string, string>>

function file(content: string | Uint8Array): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-password-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'password'), content)
  return join(directory, 'password')
}

/**
 * Runs a command against a server that accepts everything, and returns the credentials that the
 * server received.
 */
async function run(argv: readonly string[], environment: Environment = {}) {
  const sent: string[] = []
  const server = createServer(({ headers }, response) => {
    sent.push(Buffer.from(headers.authorization?.slice('Basic '.length) ?? '', 'base64').toString())
    response.end('{"deleted":1}')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value)
  try {
    const endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`
    return { ...(await command('delete', 'a', '--endpoints', endpoint, ...argv)), sent }
  } finally {
    vi.unstubAllEnvs()
    server.close()
  }
}

test.each<[readonly string[], Environment, string]>([
  [[], {}, ''],
  [['--user', 'shop:a:b '], {}, 'shop:a:b '],
  [['--user=shop', '--password', '"quoted"'], {}, 'shop:"quoted"'],
  [[], { RAFTBASE_USER: 'shop', RAFTBASE_PASSWORD: 'pä$$ #1' }, 'shop:pä$$ #1'],
  [[], { RAFTBASE_USER: '"shop:a"' }, 'shop:a'],
  [['--user', 'root:a'], { RAFTBASE_USER: 'shop', RAFTBASE_PASSWORD: 'b' }, 'root:a'],
])('%j with %j sends the credentials %j', async (argv, environment, login) => {
  expect(await run(argv, environment)).toMatchObject({ code: 0, sent: [login] })
})

test.each([
  ['without a line end', ' pä ss'],
  ['with one', ' pä ss\n'],
  ['with a mark and line ends of Windows', '\uFEFF pä ss\r\n\r\n'],
  ['in UTF-16', Buffer.from('\uFEFF pä ss\r\n', 'utf16le')],
])('a password file %s yields the same password', async (_, content) => {
  const ran = await run(['--user', 'shop'], { RAFTBASE_PASSWORD_FILE: file(content) })
  expect(ran).toMatchObject({ code: 0, sent: ['shop: pä ss'] })
})

test.each<[string, () => readonly string[]]>([
  ['-user: needs a password', () => ['--user', 'shop']],
  ['-user: has no name', () => ['--user', ':hidden']],
  ['-password: needs -user', () => ['--password', 'hidden']],
  ['-password: gives a password, and so does -user', () => ['--user=a:hidden', '--password=b']],
  ['-password-file: does not exist', () => ['--user=a', '--password-file', `${file('')}-not`]],
  ['-password-file: is empty', () => ['--user=a', '--password-file', file('\n')]],
  ['has more than one line', () => ['--user=a', '--password-file', file('a\nhidden\n')]],
])('"%s" is reported before anything is sent', async (message, argv) => {
  const { stderr, ...ran } = await run(argv())
  expect(ran).toMatchObject({ code: 2, sent: [] })
  expect(stderr).toContain(message)
  expect(stderr).not.toContain('hidden')
})
