// Tests reading the presented chain and the trusted CAs from files in any order, and the warnings
// about certificates that peers will reject.

import { Buffer } from 'node:buffer'
import { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import type { CertificatePair } from '../../../lib/pki/certificate.ts'
import { readMaterial, type TlsFiles, type TlsMaterial } from '../../../lib/tls/material.ts'
import { weaknessesOf } from '../../../member/src/net/tls/weaknesses.ts'
import { testCa, leaf, revocationList } from '../../support/certificates.ts'
import { makeChain, makeShortKeyed } from '../../support/openssl.ts'
import { hasPrograms } from '../../support/tools.ts'

const ca = testCa()
const own = leaf(ca)
const FILES = { certificate: 'tls.crt', key: 'tls.key', authorities: 'ca.crt', revocations: 'crl' }
const HOUR_MS = 3_600_000

function readAll(contents: Readonly<Record<string, string>>) {
  const files: TlsFiles = { ...FILES, ...(contents['crl'] ? {} : { revocations: undefined }) }
  const read = readMaterial(files, (path) => ({ bytes: Buffer.from(contents[path]!) }))
  return { files, read }
}

function mustRead(contents: Readonly<Record<string, string>>): TlsMaterial {
  const { read } = readAll(contents)
  if (!read.ok) throw new Error(JSON.stringify(read.problems))
  return read.material
}

const pairFiles = ({ certificate, key }: CertificatePair) => ({
  'tls.crt': certificate,
  'tls.key': key,
  'ca.crt': ca.certificate,
})

const subjectsIn = (pem: string) =>
  pem
    .split(/(?<=-----END CERTIFICATE-----\n)/)
    .filter((part) => part.trim() !== '')
    .map((part) => new X509Certificate(part).subject)

test.runIf(hasPrograms('the order of a chain', 'openssl'))(
  'a chain is presented from the leaf upwards, in any file order, and without unrelated certificates',
  () => {
    const { root, middle, leaf: end } = makeChain(['localhost'])
    const parts = [end.certificate, middle, root, testCa('stranger').certificate, end.key]
    for (const order of [
      [0, 1, 2, 3, 4],
      [2, 1, 0],
      [1, 0, 2, 3],
      [4, 3, 2, 1, 0],
    ]) {
      const file = order.map((i) => parts[i]!.trimEnd()).join('')
      const { server } = mustRead({ 'tls.crt': file, 'tls.key': end.key, 'ca.crt': root })
      expect(subjectsIn(server!.pem)).toEqual(['CN=leaf', 'CN=middle', 'CN=root'])
    }
    const short = makeShortKeyed(['localhost'])
    expect(readAll(pairFiles(short)).read).toEqual({
      ok: false,
      problems: [expect.objectContaining({ role: 'certificate', file: 'tls.crt' })],
    })
  },
)

test('one file with everything serves as certificate and as key', () => {
  const all = own.key + own.certificate + ca.certificate
  const { server } = mustRead({ 'tls.crt': all, 'tls.key': all, 'ca.crt': all })
  expect(server?.leaf.subject).toBe('CN=member')
})

test('among several certificates, the one that matches the key is presented', () => {
  const other = leaf(ca, { commonName: 'other' })
  const both = other.certificate + own.certificate
  expect(mustRead({ ...pairFiles(own), 'tls.crt': both }).server?.leaf.subject).toBe('CN=member')
})

test('every CA in a file is passed to OpenSSL, or the file is rejected', () => {
  const second = testCa('second').certificate
  const joined = ca.certificate.trimEnd() + second
  const { trustedCas } = mustRead({ ...pairFiles(own), 'ca.crt': joined })
  expect(subjectsIn(trustedCas!.pem)).toEqual(['CN=test authority', 'CN=second'])
  const damaged = ca.certificate + second.replace(/\n.*\n/, '\n')
  expect(readAll({ ...pairFiles(own), 'ca.crt': damaged }).read).toMatchObject({
    problems: [{ role: 'authorities', reason: expect.stringContaining('damaged part') }],
  })
})

function weak(contents: Readonly<Record<string, string>>, nowMs = Date.now()) {
  const material = mustRead(contents)
  return weaknessesOf(material, { files: readAll(contents).files, isMutual: true, nowMs })
}

test('reasons for peers to reject a certificate are reported by file, with dates and a remedy', () => {
  const sound = { ...pairFiles(own), crl: revocationList(ca, []) }
  expect(weak(sound)).toEqual([])
  expect(weak(sound, Date.now() + 25 * HOUR_MS)).toEqual([
    expect.stringMatching(/^tls.crt expired on .*Z \(it is .*Z here\): renew it$/),
    expect.stringMatching(/^ca.crt has the CA CN=test authority, which expired on /),
    expect.stringMatching(/^crl was to be replaced by /),
  ])
  const [early] = weak(sound, Date.now() - 2 * HOUR_MS)
  expect(early).toMatch(/^tls.crt is not valid before .*: set the clock of this machine, or wait$/)
  expect(weak(pairFiles(leaf(ca, { usages: ['server'] })))).toEqual([
    expect.stringContaining('tls.crt is not valid for clientAuth'),
  ])
  expect(weak(pairFiles(leaf(testCa('other'))))).toEqual([
    expect.stringContaining('the CA CN=other, which is not in ca.crt'),
  ])
})
