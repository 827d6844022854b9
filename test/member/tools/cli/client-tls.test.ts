// When TLS prevents a connection to a member, a command reports the cause and the flag or clock to
// fix.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { CertificatePair } from '../../../../lib/pki/certificate.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import { command } from './support.ts'

const HOUR_MS = 3_600_000
const folder = mkdtempSync(join(tmpdir(), 'raftbase-client-tls-'))
afterAll(() => rmSync(folder, { recursive: true }))
const [ca, other] = [testCa(), testCa('other')]
const [own, stranger] = [leaf(ca), leaf(other)]
const path = (name: string): string => join(folder, name)
for (const [name, text] of Object.entries({
  'ca.crt': ca.certificate,
  'both.crt': other.certificate.trimEnd() + ca.certificate,
  'other.crt': other.certificate,
  'own.crt': own.certificate,
  'own.key': own.key,
  'other.key': stranger.key,
})) {
  writeFileSync(path(name), text)
}

/** Returns the error output of `raftbase status` against a server that is not a member. */
async function statusOf(server: Server, scheme: string, flags: readonly string[] = []) {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const { port } = server.address() as AddressInfo
  const { code, stderr } = await command(
    'status',
    `--endpoints=${scheme}://127.0.0.1:${port}`,
    ...flags,
  )
  expect(code).toBe(1)
  return stderr
}

function secure({ certificate, key }: CertificatePair): Server {
  return createSecureServer({ cert: certificate, key }, (_, response) => response.end('{}'))
}

const time = (fromMs: number) => ({
  notBeforeMs: Date.now() + fromMs,
  notAfterMs: Date.now() + fromMs + HOUR_MS,
})

test.each([
  [
    leaf(ca, time(-2 * HOUR_MS)),
    'ca',
    /has expired by the clock of this machine \(2.*correct the clock/,
  ],
  [
    leaf(ca, time(HOUR_MS)),
    'ca',
    /is not valid yet by the clock of this machine \(2.*correct this clock/,
  ],
  [leaf(ca, { hosts: ['db.example'] }), 'ca', /is for DNS:db.example, not for 127.0.0.1: use an/],
  [leaf(ca, { usages: ['client'] }), 'ca', /is not valid for servers \(extended key usage/],
  [own, 'other', /not signed by a CA in the file of -cacert: add the issuing CA/],
  // The handshake succeeds, but the server is not a member.
  [own, 'both', /does not answer as a member does/],
])('an invalid member certificate is explained (%#)', async (pair, trusted, said) => {
  expect(await statusOf(secure(pair), 'https', [`--cacert=${path(`${trusted}.crt`)}`])).toMatch(
    said,
  )
})

test('an unknown CA yields a hint to pass -cacert', async () => {
  expect(await statusOf(secure(own), 'https')).toContain(
    "pass the issuing CA's certificate with -cacert",
  )
})

test('the wrong one of http and https yields a hint with the other URL', async () => {
  expect(await statusOf(secure(own), 'http')).toMatch(/try https:\/\/127.0.0.1:\d+ /)
  expect(await statusOf(createServer(), 'https')).toMatch(/does not speak TLS \(try http:\/\//)
})

test('a file that never ends is refused, and not read to the end', async () => {
  const { code, stderr } = await command('status', '--cacert=/dev/zero')
  expect([code, stderr]).toEqual([
    2,
    expect.stringContaining('-cacert: is too large for this kind of file'),
  ])
})

test.each([
  [['--cacert=none'], ['-cacert: does not exist']],
  [['--cacert=own.key'], ['-cacert: has a private key, but no certificate']],
  [
    ['--cert=own.key', '--key=own.crt'],
    ['-cert: has the key, and the other file has the certificate: swap the two'],
  ],
  [['--cert=own.crt', '--key=other.key'], ['-key: is not the key of ']],
  [['--cert=own.crt'], ['-cert: needs -key as well']],
])('unusable files are refused with the name of their flag: %j', async (flags, said) => {
  const argv = flags.map((flag) => flag.replace('=', `=${folder}/`))
  const { code, stderr } = await command('status', ...argv)
  expect(code).toBe(2)
  expect(stderr.trim().split('\n')).toHaveLength(1)
  for (const words of said) expect(stderr).toContain(words)
})
