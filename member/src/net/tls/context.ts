// Builds the node:tls contexts for listeners and dials from the TLS material. Both use the same
// versions and ciphers.

import { constants } from 'node:crypto'
import {
  checkServerIdentity,
  type ConnectionOptions,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type SecureVersion,
} from 'node:tls'
import { CertificateError, type CertificateRefusal } from '../../../../lib/tls/validation.ts'
import type { TlsMaterial } from '../../../../lib/tls/material.ts'
import { readPresented, type PresentedCertificates } from '../../../../lib/tls/presented.ts'

export interface TlsVersions {
  readonly minVersion: SecureVersion
  readonly maxVersion: SecureVersion
  /** OpenSSL's cipher names, for TLS 1.2 only. Undefined selects Node.js' defaults. */
  readonly ciphers: readonly string[] | undefined
}

const CIPHERS_OF_TLS_13 = [
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
]

/** Creating a context from these throws if OpenSSL rejects a short key or an old algorithm. */
export function serverOptions(material: TlsMaterial, versions: TlsVersions): SecureContextOptions {
  const { server, trustedCas } = material
  return {
    ...common(versions),
    ...(server === undefined ? {} : { cert: server.pem, key: server.keyPem }),
    ...(trustedCas === undefined ? {} : { ca: trustedCas.pem }),
    // A resumed session would skip validation under the current rules.
    secureOptions: constants.SSL_OP_NO_TICKET,
    honorCipherOrder: true,
  }
}

export function clientContext(material: TlsMaterial, versions: TlsVersions): SecureContext {
  const { client, trustedCas } = material
  return createSecureContext({
    ...common(versions),
    ...(client === undefined ? {} : { cert: client.pem, key: client.keyPem }),
    ...(trustedCas === undefined ? {} : { ca: trustedCas.pem }),
  })
}

/**
 * Returns a dial's checks of a certificate that OpenSSL has verified: first the URL's host, and
 * then `validate`.
 */
export function serverChecks(
  validate: (presented: PresentedCertificates) => CertificateRefusal | undefined,
): Pick<ConnectionOptions, 'checkServerIdentity'> {
  return {
    checkServerIdentity: (host: string, certificate: PeerCertificate) => {
      const problem = checkServerIdentity(host, certificate)
      if (problem !== undefined) return problem
      const presented = readPresented(certificate)
      const refusal = presented === undefined ? NO_CERTIFICATE : validate(presented)
      return refusal === undefined ? undefined : new CertificateError(refusal)
    },
  }
}

const NO_CERTIFICATE: CertificateRefusal = {
  reason: 'missing',
  detail: 'the other side presented no certificate',
}

function common({ minVersion, maxVersion, ciphers }: TlsVersions): SecureContextOptions {
  return {
    minVersion,
    maxVersion,
    // Go, and therefore etcd, trusts an intermediate that is configured as a CA.
    allowPartialTrustChain: true,
    ...(ciphers === undefined ? {} : { ciphers: [...ciphers, ...CIPHERS_OF_TLS_13].join(':') }),
  }
}
