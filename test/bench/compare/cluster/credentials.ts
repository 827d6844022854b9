// Creates a CA and one ECDSA certificate, which the members and clients of a cluster all present.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createSecureContext, type SecureContext } from 'node:tls'
import { testCa, leaf } from '../../../support/certificates.ts'

export interface Credentials {
  readonly caFile: string
  readonly certFile: string
  readonly keyFile: string
  readonly secureContext: SecureContext
}

export function writeCredentials(directory: string): Credentials {
  const ca = testCa()
  const { certificate, key } = leaf(ca)
  const write = (name: string, pem: string) => {
    writeFileSync(join(directory, name), pem, { mode: 0o600 })
    return join(directory, name)
  }
  return {
    caFile: write('ca.crt', ca.certificate),
    certFile: write('tls.crt', certificate),
    keyFile: write('tls.key', key),
    secureContext: createSecureContext({ ca: ca.certificate, cert: certificate, key }),
  }
}

/** Returns the flags with which either system requires mutual TLS of clients and peers. */
export function tlsFlags({ caFile, certFile, keyFile }: Credentials): readonly string[] {
  return ['--', '--peer-'].flatMap((prefix) => [
    `${prefix}trusted-ca-file=${caFile}`,
    `${prefix}cert-file=${certFile}`,
    `${prefix}key-file=${keyFile}`,
    `${prefix}client-cert-auth=true`,
  ])
}
