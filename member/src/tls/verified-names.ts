// Subject and alternative names of the certificate that a client has shown. They are noted when the certificate is verified: the
// socket itself would tell those of a later handshake on the same connection, which nobody has judged.

import type { X509Certificate } from 'node:crypto'

const NAMES = Symbol('verified names')

export interface CertificateNames {
  /** Undefined where it is empty. */
  readonly subject: string | undefined
  readonly subjectAltName: string | undefined
}

interface Named {
  [NAMES]?: CertificateNames
}

/** For a certificate that was verified. */
export function noteNames(socket: object, { subject, subjectAltName }: X509Certificate): void {
  ;(socket as Named)[NAMES] = { subject, subjectAltName }
}

/** Undefined without TLS, and without a verified certificate. */
export function verifiedNames(socket: object): CertificateNames | undefined {
  return (socket as Named)[NAMES]
}
