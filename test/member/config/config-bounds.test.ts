// Tests the boundary values of each setting, and the defaults that one setting derives from
// another.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { loadMemberConfig, type MemberConfig } from '../../../member/src/config/config.ts'
import { testCa, leaf, revocationList } from '../../support/certificates.ts'

const folder = mkdtempSync(join(tmpdir(), 'raftbase-edges-'))
afterAll(() => rmSync(folder, { recursive: true }))

function load(argv: readonly string[]) {
  return loadMemberConfig({
    argv,
    environment: {},
    readFile: () => '',
    workingDirectory: folder,
  })
}

function accept(...argv: readonly string[]): MemberConfig {
  const loaded = load(argv)
  if (loaded.kind !== 'config') throw new Error(JSON.stringify(loaded))
  return loaded.config
}

function list(count: number, one: (i: number) => string): string {
  return Array.from({ length: count }, (_, i) => one(i + 1)).join(',')
}

const urls = (count: number) => list(count, (i) => `http://127.0.0.1:${i}`)
const members = (count: number) => list(count, (i) => `n${i}=http://127.0.0.1:${2379 + i}`)

test.each<[string, string, string]>([
  ['name', 'a'.repeat(253), 'a'.repeat(254)],
  ['initial-cluster-token', 'a'.repeat(128), 'a'.repeat(129)],
  ['initial-cluster', members(32), members(33)],
  ['client-url', urls(8), urls(9)],
  ['client-url', 'http://127.0.0.1:65535', 'http://127.0.0.1:65536'],
  ['api-addr', ':1', ':0'],
  ['heartbeat-interval', '10', '9'],
  ['heartbeat-interval', '200', '201'],
  ['election-timeout', '500', '499'],
  ['election-timeout', '50000', '50001'],
  ['archive-hold-bytes', '68719476736', '68719476737'],
  ['snapshot-log-bytes', '65536', '65535'],
  ['snapshot-log-bytes', '68719476736', '68719476737'],
  ['quota-backend-bytes', '1', '0.5'],
  ['quota-backend-bytes', '9007199254740991', '9007199254740992'],
  ['client-memory-bytes', '16777216', '16777215'],
  ['client-memory-bytes', '68719476736', '68719476737'],
  ['max-request-bytes', '1024', '1023'],
  ['max-request-bytes', '33554432', '33554433'],
  ['auto-compaction-retention', '1s', '999ms'],
  ['auto-compaction-retention', '87600h', '87601h'],
  ['watch-progress-notify-interval', '100ms', '99ms'],
  ['watch-progress-notify-interval', '24h', '24h1ms'],
  ['self-signed-cert-validity', '100', '101'],
])('-%s accepts its boundary value and refuses the next (%#)', (name, last, beyond) => {
  expect(load([`-${name}=${last}`]).kind).toBe('config')
  const refused = load([`-${name}=${beyond}`])
  expect(refused.kind === 'refused' && refused.problems.length).toBe(1)
})

test('a single member is its own initial cluster, with its advertised URLs', () => {
  const { initialCluster } = accept('-name=a', '-advertise-peer-url=http://a.example:2380')
  expect(initialCluster).toEqual([{ name: 'a', peerUrls: ['http://a.example:2380'] }])
})

test('the API advertises its listen address, or the advertised client host if it listens on all addresses', () => {
  const known = '-advertise-client-url=http://a.example:2379'
  expect(accept(known, '-api-addr=10.0.0.7:81').advertiseApiUrls).toEqual(['http://10.0.0.7:81'])
  expect(accept(known, '-api-addr=:81').advertiseApiUrls).toEqual(['http://a.example:81'])
  expect(accept(known, '-api-addr=:81', '-auto-tls').advertiseApiUrls).toEqual([
    'https://a.example:81',
  ])
})

test('the path of the termination log is known even if other settings are refused', () => {
  expect(load(['-termination-log=t/log', '-name=..'])).toMatchObject({
    kind: 'refused',
    terminationLog: join(folder, 't/log'),
  })
})

test('each TLS file and name is assigned to the role that its setting names', () => {
  const ca = testCa()
  const { certificate, key } = leaf(ca)
  const crl = revocationList(ca, [])
  const texts = {
    'cert-file': certificate,
    'key-file': key,
    'trusted-ca-file': ca.certificate,
    'client-crl-file': crl,
    'peer-cert-file': certificate,
    'peer-key-file': key,
    'peer-client-cert-file': certificate,
    'peer-client-key-file': key,
    'peer-trusted-ca-file': ca.certificate,
    'peer-crl-file': crl,
  }
  for (const [name, text] of Object.entries(texts)) writeFileSync(join(folder, name), text)
  const { tls } = accept(
    ...Object.keys(texts).map((name) => `-${name}=${name}`),
    '-client-cert-allowed-cn=c',
    '-peer-cert-allowed-hostname=p',
    '-peer-skip-client-san-verification',
    '-tls-max-version=TLS1.2',
  )
  const at = (name: keyof typeof texts): string => join(folder, name)
  expect(tls).toEqual({
    client: {
      files: {
        certificate: at('cert-file'),
        key: at('key-file'),
        clientCertificate: undefined,
        clientKey: undefined,
        authorities: at('trusted-ca-file'),
        revocations: at('client-crl-file'),
      },
      isSelfSigned: false,
      requiresCertificate: true,
      allowed: { commonNames: ['c'], hostNames: [] },
    },
    peer: {
      files: {
        certificate: at('peer-cert-file'),
        key: at('peer-key-file'),
        clientCertificate: at('peer-client-cert-file'),
        clientKey: at('peer-client-key-file'),
        authorities: at('peer-trusted-ca-file'),
        revocations: at('peer-crl-file'),
      },
      isSelfSigned: false,
      requiresCertificate: true,
      allowed: { commonNames: [], hostNames: ['p'] },
    },
    checksPeerHosts: false,
    versions: { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2', ciphers: undefined },
    selfSignedYears: 1,
  })
})
