// Tests one real member with certificates: which clients it serves, which ports stay plain, and
// which certificates it generates.

import { once } from 'node:events'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { X509Certificate } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import type { CertificatePair } from '../../../../lib/pki/certificate.ts'
import { revocationList } from '../../../support/certificates.ts'
import { eventually } from '../../../support/eventually.ts'
import { makeChain } from '../../../support/openssl.ts'
import {
  ca,
  certificateFlags,
  client,
  get,
  own,
  startMember,
} from '../../../support/secure-member.ts'
import { hasPrograms } from '../../../support/tools.ts'

describe('with certificates, and clients that need one', () => {
  const flags = certificateFlags
  const trust = { ca: ca.certificate }
  const as = { ...trust, cert: client.certificate, key: client.key }

  test('probes and metrics stay plain, but the API and the client URL require a certificate', async () => {
    const { probes, api, health, member } = await startMember(flags)
    for (const path of ['/startupz', '/livez', '/readyz', '/healthz', '/metrics']) {
      expect([path, (await get(probes + path)).status]).toEqual([path, 200])
    }
    for (const url of [`${api}/readyz`, `${api}/v1/kv/a`, health]) {
      expect((await get(url, as)).status).toBeLessThan(500)
      const refused = await get(url, trust)
      expect(refused.status).toBe(403)
      expect(JSON.parse(refused.body)).toMatchObject({
        code: 'CERTIFICATE_REFUSED',
        reason: 'missing',
        outcome: 'notApplied',
      })
      const plain = await get(url.replace('https:', 'http:'))
      expect([plain.status, plain.body]).toEqual([400, expect.stringContaining('https://')])
    }
    const lines = member.output.match(/rejected connection on client endpoint/g)
    // There is one line for each reason and address, not for each attempt.
    expect(lines).toHaveLength(2)
  })

  test('only clients with an allowed common name are accepted', async () => {
    const { api } = await startMember((cluster) => [
      ...flags(cluster),
      '-client-cert-allowed-cn=app,ops',
    ])
    expect((await get(`${api}/readyz`, as)).status).toBe(200)
    const other = { ...trust, cert: own.certificate, key: own.key }
    const refused = await get(`${api}/readyz`, other)
    expect(JSON.parse(refused.body)).toMatchObject({
      reason: 'commonName',
      expected: 'app, ops',
      got: 'member',
    })
  })

  test('versions and cipher suites are those that are configured', async () => {
    const { api } = await startMember((cluster) => [
      ...flags(cluster),
      '-tls-max-version=TLS1.2',
      '-cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
    ])
    await expect(get(`${api}/readyz`, { ...as, minVersion: 'TLSv1.3' })).rejects.toThrow(/version/)
    const ciphers = 'ECDHE-ECDSA-AES128-GCM-SHA256'
    await expect(get(`${api}/readyz`, { ...as, maxVersion: 'TLSv1.2', ciphers })).rejects.toThrow(
      /handshake/,
    )
    expect((await get(`${api}/readyz`, as)).status).toBe(200)
  })
})

test.runIf(hasPrograms('clients below a revoked authority', 'openssl'))(
  'the client URL, the API and its metrics reject clients of a revoked CA, and disconnect clients that are revoked later',
  async () => {
    const chain = makeChain(['localhost'])
    const root = { certificate: chain.root, key: chain.leaf.key }
    const lists = (revoked: readonly CertificatePair[]) =>
      revocationList(root, [{ certificate: chain.middle, key: '' }]) + revocationList(ca, revoked)
    const { cluster, member, api, health } = await startMember((starting) => {
      const [files, crl] = ['ca.crt', 'crl.pem'].map((name) => join(starting.directory, name))
      const given = certificateFlags(starting)
      writeFileSync(files!, ca.certificate + chain.root)
      writeFileSync(crl!, lists([]))
      return [...given, `-client-crl-file=${crl}`]
    })
    const urls = [`${api}/readyz`, `${api}/metrics`, health]
    const trust = { ca: ca.certificate, key: chain.leaf.key }
    const { certificate: shown } = chain.leaf
    // Neither an old certificate of the same CA nor the order of the chain hides the revoked one.
    for (const [above, reason] of [
      [chain.middle, 'revoked'],
      [chain.oldMiddle + chain.middle, 'authority'],
    ] as const) {
      for (const url of urls) {
        const refused = await get(url, { ...trust, cert: shown + above })
        expect([url, refused.status]).toEqual([url, 403])
        expect(JSON.parse(refused.body)).toMatchObject({ code: 'CERTIFICATE_REFUSED', reason })
      }
    }
    const sockets = await Promise.all(
      urls.map(async (url) => {
        const { port, pathname } = new URL(url)
        const as = { ca: ca.certificate, cert: client.certificate, key: client.key }
        const socket = connect({ host: 'localhost', port: Number(port), ...as })
        socket.write(`GET ${pathname} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
        const [answer] = (await once(socket, 'data')) as [Buffer]
        expect(answer.toString()).toMatch(/^HTTP\/1.1 200/)
        return socket.resume()
      }),
    )
    const closed = Promise.all(sockets.map((socket) => once(socket, 'close')))
    writeFileSync(join(cluster.directory, 'crl.pem'), lists([client]))
    await closed
    const cut = /"connections":3.*"cut client connections whose certificate was revoked"/
    await eventually('the line about them', () => (cut.test(member.output) ? true : undefined))
  },
)

test('with auto-TLS a member generates certificates in its data directory once, and requires none of clients', async () => {
  const { cluster, member, api } = await startMember(() => ['-auto-tls', '-peer-auto-tls'])
  const file = (use: string, name: string) => join(member.dataDir, 'fixtures', use, name)
  const made = readFileSync(file('client', 'cert.pem'))
  const certificate = new X509Certificate(made)
  expect(certificate.checkIP('127.0.0.1')).toBeDefined()
  const days = (certificate.validToDate.getTime() - Date.now()) / 86_400_000
  expect(Math.round(days)).toBe(365)
  expect(statSync(file('client', 'key.pem')).mode & 0o777).toBe(0o600)
  expect((await get(`${api}/readyz`, { ca: made })).status).toBe(200)
  expect(member.output).toContain('serving with a certificate that signs itself')
  await cluster.kill(member, 'SIGTERM')
  const flags = cluster.flags(member).map((flag) => flag.replaceAll('http:', 'https:'))
  cluster.start(member, [...flags, '-auto-tls', '-peer-auto-tls'])
  await eventually('ready again', async () => {
    try {
      return (await get(`${api}/readyz`, { ca: made })).status === 200 ? true : undefined
    } catch {
      return undefined // The member is not up yet, so retry until the deadline.
    }
  })
  expect(readFileSync(file('client', 'cert.pem'))).toEqual(made)
})
