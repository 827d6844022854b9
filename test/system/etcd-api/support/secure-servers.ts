// Runs one TLS server that requires client certificates. It is raftbase, or etcd in the nightly
// run. Its certificate can be rotated while it runs.

import { rename, rm, writeFile, mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { CertificatePair } from '../../../../lib/pki/certificate.ts'
import { testCa, leaf, revocationList } from '../../../support/certificates.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePorts, ProcessCluster } from '../../../support/process-cluster.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { ask } from './http-client.ts'

const ca = testCa()
const [client, revoked] = ['app', 'gone'].map((commonName) =>
  leaf(ca, { commonName, hosts: [], usages: ['client'] }),
) as [CertificatePair, CertificatePair]

/** The TLS options of a valid client. */
export const TRUSTED = { ca: ca.certificate, cert: client.certificate, key: client.key }
export const NO_CERTIFICATE = { ca: ca.certificate }
export const REVOKED = { ca: ca.certificate, cert: revoked.certificate, key: revoked.key }

export interface SecureServer {
  readonly url: string
  /** The common name of the server's initial certificate. */
  readonly commonName: string
  /** Writes another certificate from the same CA into the server's files. */
  exchange(commonName: string): Promise<void>
  stop(): Promise<void>
}

export async function ourSecureServer(): Promise<SecureServer> {
  const cluster = await ProcessCluster.create(1)
  const member = cluster.members[0]!
  const flags = cluster.flags(member).map((flag) => {
    return flag.startsWith('-client-url=') ? flag.replace('http:', 'https:') : flag
  })
  const certificate = await writeCertificates(cluster.directory)
  cluster.start(member, [...flags, ...certificate.flags])
  const url = `https://127.0.0.1:${member.clientPort}`
  await healthy(url, () => cluster.outputs())
  return { url, ...certificate, stop: () => cluster.destroy() }
}

export async function secureEtcd(program: string): Promise<SecureServer> {
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-etcd-'))
  const [clientPort, peerPort] = await freePorts(2)
  const [url, peerUrl] = [`https://127.0.0.1:${clientPort}`, `http://127.0.0.1:${peerPort}`]
  const certificate = await writeCertificates(directory)
  const etcd = new TestProcess(program, [
    `--data-dir=${join(directory, 'data')}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
    '--log-level=fatal',
    ...certificate.flags,
  ])
  await healthy(url)
  return {
    url,
    ...certificate,
    async stop() {
      await etcd.kill()
      await rm(directory, { recursive: true, force: true })
    },
  }
}

export async function writeCertificates(directory: string) {
  const path = (name: string): string => join(directory, name)
  /** Writes atomically, so that neither server ever reads a partial file. */
  const put = async (name: string, text: string | Uint8Array): Promise<void> => {
    await writeFile(path(`${name}.new`), text)
    await rename(path(`${name}.new`), path(name))
  }
  const use = async ({ certificate, key }: CertificatePair): Promise<void> => {
    await put('own.key', key)
    await put('own.crt', certificate)
  }
  const commonName = 'first'
  const first = leaf(ca, { commonName })
  await use(first)
  await put('ca.crt', ca.certificate)
  // etcd does not accept a CRL in PEM.
  const list = revocationList(ca, [revoked]).replaceAll(/-----.*-----|\s/g, '')
  await put('revoked.crl', Buffer.from(list, 'base64'))
  return {
    commonName,
    flags: [
      `-cert-file=${path('own.crt')}`,
      `-key-file=${path('own.key')}`,
      `-trusted-ca-file=${path('ca.crt')}`,
      '-client-cert-auth=true',
      `-client-crl-file=${path('revoked.crl')}`,
    ],
    exchange: (name: string) => use(leaf(ca, { commonName: name })),
  }
}

async function healthy(url: string, explain = () => ''): Promise<void> {
  await eventually(
    'a server that encrypts',
    async () => {
      try {
        return (await ask(`${url}/health`, TRUSTED)).status === 200 ? true : undefined
      } catch {
        return undefined // The server is not listening yet, so retry until the deadline.
      }
    },
    { everyMs: 50, explain },
  )
}
