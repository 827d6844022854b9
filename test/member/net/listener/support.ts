// Listeners on loopback that close with their test, and a TLS server to put into them.

import { X509Certificate } from 'node:crypto'
import { onTestFinished } from 'vitest'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import type { TlsMaterial } from '../../../../lib/tls/material.ts'
import { listening } from '../../../../member/src/server/boot/listening.ts'
import type { HostPort } from '../../../../member/src/config/address.ts'
import { loadMemberConfig, type MemberConfig } from '../../../../member/src/config/config.ts'
import type { Service } from '../../../../member/src/net/listener/listener.ts'
import {
  SecureServer,
  type SecureServerOptions,
} from '../../../../member/src/net/tls/secure-server.ts'
import { testCa, leaf } from '../../../support/certificates.ts'

export const ca = testCa()
export const own = leaf(ca)

export async function listenOnLoopback(service: Service, changed: Partial<HostPort> = {}) {
  const options = { field: 'client-url', log: { info() {}, warn() {} } }
  const listener = await listening(service, { host: '127.0.0.1', port: 0, ...changed }, options)
  onTestFinished(() => listener.destroy())
  return { listener, port: listener.address()?.port ?? 0 }
}

/** The server presents `own`, requires a certificate under `trusted`, and records its refusals. */
export function secureServer(changed: Partial<SecureServerOptions> = {}, trusted = ca.certificate) {
  const shown = new X509Certificate(own.certificate)
  const server = { pem: own.certificate, keyPem: own.key, leaf: shown, chain: [shown] }
  const trustedCas = { pem: trusted, certificates: [new X509Certificate(trusted)] }
  const material: TlsMaterial = { server, client: server, trustedCas, revocations: undefined }
  const refusals: string[] = []
  const tls = new SecureServer({
    protocols: ['http/1.1'],
    holder: { material, subscribe: () => () => undefined },
    versions: { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3', ciphers: undefined },
    requiresCertificate: true,
    validate: () => undefined,
    refusalText: () => Buffer.from('HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n'),
    onRefused: ({ got }, { remoteAddress }) => void refusals.push(`${got} ${remoteAddress}`),
    clock: systemClock,
    timers: systemTimers,
    handshakeTimeoutMs: 600_000,
    handshakesMax: 8,
    ...changed,
  })
  return { tls, refusals }
}

export function configOf(...argv: string[]): MemberConfig {
  const sources = { argv, environment: {}, readFile: () => '', workingDirectory: '/srv/none' }
  const loaded = loadMemberConfig(sources)
  if (loaded.kind !== 'config') throw new Error(JSON.stringify(loaded))
  return loaded.config
}
