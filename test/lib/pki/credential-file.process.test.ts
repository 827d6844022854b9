// Credential files in the forms that users, openssl and Windows produce are either read or rejected
// with a remedy.

import { Buffer } from 'node:buffer'
import { execFileSync } from 'node:child_process'
import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { readCredentials } from '../../../lib/pki/credential-file.ts'
import { testCa, leaf, revocationList } from '../../support/certificates.ts'
import { hasPrograms } from '../../support/tools.ts'

const first = testCa('first')
const second = testCa('second')
const own = leaf(first)
const BOTH = first.certificate + second.certificate

function read(file: string | Uint8Array) {
  const found = readCredentials(Buffer.from(file as string), 'my.pem')
  return {
    subjects: found.certificates.map(({ subject }) => subject),
    keys: found.keys.length,
    lists: found.revocationLists.length,
    reasons: found.others.map(({ reason }) => reason),
  }
}

const lines = (text: string, end: string) => text.replaceAll('\n', end)
const utf16 = (text: string, mark = '\ufeff') => Buffer.from(mark + text, 'utf16le')

describe('both certificates of a file are read', () => {
  test.each([
    ['as they were made', BOTH],
    [
      'joined by cat, the first without a line end',
      first.certificate.trimEnd() + second.certificate,
    ],
    ['with the line ends of Windows', lines(BOTH, '\r\n')],
    ['with those of old Macs', lines(BOTH, '\r')],
    ['with a byte-order mark', `\ufeff${BOTH}`],
    ['in UTF-16', utf16(BOTH)],
    ['in UTF-16 without a mark', utf16(BOTH, '')],
    ['in UTF-16 of the other byte order', utf16(BOTH).swap16()],
    ['indented, as in YAML', BOTH.replaceAll(/^/gm, '    ')],
    ['with empty lines within', lines(BOTH, '\n\n')],
    [
      'with text around them in another code page',
      Buffer.from(`Zürich\n${BOTH}\nZürich`, 'latin1'),
    ],
    ['with line ends written out, as from JSON', lines(BOTH, String.raw`\n`)],
    ['in base64 once more, as in a Secret', Buffer.from(BOTH).toString('base64')],
    ['labelled as they once were', BOTH.replaceAll(' CERTIFICATE-', ' X509 CERTIFICATE-')],
  ])('%s', (_, file) => {
    expect(read(file)).toEqual({
      subjects: ['CN=first', 'CN=second'],
      keys: 0,
      lists: 0,
      reasons: [],
    })
  })
})

test('DER is recognized without a label', () => {
  const key = createPrivateKey(own.key)
  const list = revocationList(first, [own]).replace(/-----.*-----/g, '')
  expect(read(new X509Certificate(first.certificate).raw).subjects).toEqual(['CN=first'])
  for (const type of ['pkcs8', 'sec1'] as const) {
    expect(read(key.export({ type, format: 'der' })).keys).toBe(1)
    expect(read(key.export({ type, format: 'pem' })).keys).toBe(1)
  }
  expect(read(Buffer.from(list, 'base64')).lists).toBe(1)
})

test('all parts of one file are found', () => {
  expect(read(own.key + own.certificate + BOTH + revocationList(first, []))).toEqual({
    subjects: ['CN=member', 'CN=first', 'CN=second'],
    keys: 1,
    lists: 1,
    reasons: [],
  })
})

describe('damage is reported and never skipped silently', () => {
  test.each([
    ['nothing', '', /^is empty$/],
    ['a blank line', '\ufeff \r\n', /^is empty$/],
    ['an end that is missing', BOTH.slice(0, -40), /BEGIN CERTIFICATE in line 12 is unmatched/],
    ['a beginning that is missing', BOTH.slice(1), /END CERTIFICATE in line 11 is unmatched/],
    [
      'a line that is missing',
      BOTH.replace(/\n.*\n/, '\n'),
      /damaged part \(CERTIFICATE in line 1\)/,
    ],
    ['characters of something else', BOTH.replace('MII', 'M…I'), /damaged part/],
    ['long dashes', lines(first.certificate, ' ').replaceAll('-----', '—'), /five hyphens/],
    ['DER that was cut', new X509Certificate(own.certificate).raw.subarray(0, 200), /truncated/],
  ])('%s', (_, file, reason) => {
    expect(read(file).reasons).toEqual([expect.stringMatching(reason)])
  })
})

test('an unusable part is identified by its kind', () => {
  const key = createPrivateKey(own.key)
  const locked = { cipher: 'aes-256-cbc', passphrase: 'secret', format: 'pem' } as const
  const decrypt = /^has an encrypted private key.*\(openssl pkey -in my.pem -out my-open.key\)/
  for (const type of ['pkcs8', 'sec1'] as const) {
    expect(read(key.export({ type, ...locked }))).toMatchObject({
      keys: 0,
      reasons: [expect.stringMatching(decrypt)],
    })
  }
  const der = key.export({ ...locked, type: 'pkcs8', format: 'der' })
  expect(read(der).reasons).toEqual([expect.stringMatching(decrypt)])
  const open = createPublicKey(key).export({ type: 'spki', format: 'pem' })
  expect(read(open).reasons).toEqual(['has a public key: use the private one'])
  const ssh =
    '-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXk=\n-----END OPENSSH PRIVATE KEY-----'
  expect(read(ssh).reasons).toEqual([expect.stringContaining('ssh-keygen -p -m PEM')])
  const java = Buffer.from('feedfeed0000000200000001', 'hex')
  expect(read(java).reasons).toEqual([expect.stringContaining('keytool -importkeystore')])
})

test("a suggested command quotes the file's name", () => {
  const pem =
    '-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END RSA PRIVATE KEY-----'
  const [found] = readCredentials(Buffer.from(pem), "/etc/it's here/a.b/key").others
  expect(found?.reason).toContain(
    `-in '/etc/it'\\''s here/a.b/key' -out '/etc/it'\\''s here/a.b/key-open.key'`,
  )
})

test.runIf(hasPrograms('files that openssl makes of certificates', 'openssl'))(
  'the containers of openssl and Windows are read, or a command to convert them is suggested',
  () => {
    const cwd = mkdtempSync(join(tmpdir(), 'raftbase-credentials-'))
    onTestFinished(() => rmSync(cwd, { recursive: true }))
    writeFileSync(join(cwd, 'all.pem'), own.certificate + BOTH)
    writeFileSync(join(cwd, 'own.key'), own.key)
    const made = (...argv: string[]) => {
      execFileSync('openssl', [...argv, '-out', 'made'], { cwd, stdio: 'pipe' })
      return read(readFileSync(join(cwd, 'made')))
    }
    const all = ['CN=member', 'CN=first', 'CN=second']
    for (const format of ['PEM', 'DER']) {
      const pkcs7 = made('crl2pkcs7', '-nocrl', '-certfile', 'all.pem', '-outform', format)
      expect(pkcs7).toEqual({ subjects: all, keys: 0, lists: 0, reasons: [] })
    }
    expect(made('x509', '-in', 'all.pem', '-text').subjects).toEqual(['CN=member'])
    const trusted = made('x509', '-in', 'all.pem', '-trustout', '-addtrust', 'serverAuth')
    expect(trusted.subjects).toEqual(['CN=member'])
    const request = made('req', '-new', '-key', 'own.key', '-subj', '/CN=asks')
    expect(request.reasons).toEqual([expect.stringContaining('has a certificate request')])
    const pfx = made(
      'pkcs12',
      '-export',
      '-in',
      'all.pem',
      '-inkey',
      'own.key',
      '-passout',
      'pass:x',
    )
    expect(pfx.reasons).toEqual([
      expect.stringContaining('(openssl pkcs12 -in my.pem -nodes -out my-open.pem'),
    ])
    // What comes out of that command has a line of text before each part.
    const bags = made('pkcs12', '-in', 'made', '-nodes', '-passin', 'pass:x')
    expect(bags).toMatchObject({ keys: 1, reasons: [] })
    expect(new Set(bags.subjects)).toEqual(new Set(all))
  },
)
