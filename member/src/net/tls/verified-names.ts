// Holds the subject and alternative names of a client's certificate. They are recorded when the
// certificate is verified, because the socket would report those of a later, unvalidated handshake
// on the same connection.

import type { X509Certificate } from 'node:crypto'

const NAMES = Symbol('verified names')

export interface CertificateNames {
  /** The subject, or undefined if it is empty. */
  readonly subject: string | undefined
  readonly subjectAltName: string | undefined
}

interface Named {
  [NAMES]?: CertificateNames
}

/** Records the names of a verified certificate. */
export function noteNames(socket: object, { subject, subjectAltName }: X509Certificate): void {
  ;(socket as Named)[NAMES] = { subject, subjectAltName }
}

/** Returns undefined without TLS or without a verified certificate. */
export function verifiedNames(socket: object): CertificateNames | undefined {
  return (socket as Named)[NAMES]
}
