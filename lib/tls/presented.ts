// Copies the certificates that the other side presented in its handshake. They are read only once,
// because `getPeerX509Certificate` removes certificates from Node.js' chain for good.

import { X509Certificate } from 'node:crypto'
import type { DetailedPeerCertificate, PeerCertificate } from 'node:tls'
import { hasSigned } from '../pki/chain.ts'

export interface PresentedCertificates {
  readonly leaf: X509Certificate
  /** The leaf's issuers, as far as they were presented or are trusted, in no reliable order. */
  readonly issuers: readonly X509Certificate[]
}

/** No real chain is longer. Further certificates are ignored. */
const ISSUERS_MAX = 16

/**
 * Takes the result of `getPeerCertificate(true)`, or the argument of `checkServerIdentity`. Returns
 * undefined if no certificate was presented.
 */
export function readPresented(
  presented: PeerCertificate | DetailedPeerCertificate | null,
): PresentedCertificates | undefined {
  if (!presented?.raw) return undefined
  const above = new Set<X509Certificate>()
  let current: PeerCertificate | DetailedPeerCertificate = presented
  while (above.size < ISSUERS_MAX && 'issuerCertificate' in current) {
    const next: DetailedPeerCertificate | undefined = current.issuerCertificate
    // A self-signed certificate is its own issuer.
    if (!next?.raw || next === current) break
    above.add(new X509Certificate(next.raw))
    current = next
  }
  return { leaf: new X509Certificate(presented.raw), issuers: [...above] }
}

/**
 * Finds a path from a verified leaf to a trusted CA, including both, through certificates that
 * satisfy `isAllowed`. Returns undefined if there is none.
 *
 * OpenSSL has found a path already. We search again, so that a peer that presents several
 * certificates of one CA, one of them revoked, cannot choose which one is checked.
 */
export function pathToTrust(
  { leaf, issuers }: PresentedCertificates,
  options: {
    readonly trustedCas: readonly X509Certificate[]
    readonly isAllowed: (certificate: X509Certificate) => boolean
  },
): readonly X509Certificate[] | undefined {
  const trustedCas = options.trustedCas.filter(options.isAllowed)
  const left = new Set(issuers.filter(options.isAllowed))
  const isTrusted = ({ fingerprint256 }: X509Certificate): boolean =>
    trustedCas.some((ca) => ca.fingerprint256 === fingerprint256)
  const search = (path: readonly X509Certificate[]): readonly X509Certificate[] | undefined => {
    const last = path.at(-1)!
    if (isTrusted(last)) return path
    const ca = trustedCas.find((one) => hasSigned(one, last))
    if (ca !== undefined) return [...path, ca]
    for (const one of left) {
      if (!hasSigned(one, last)) continue
      // Each certificate is tried once: whether it leads to a CA does not depend on the path so
      // far.
      left.delete(one)
      const found = search([...path, one])
      if (found !== undefined) return found
    }
    return undefined
  }
  return options.isAllowed(leaf) ? search([leaf]) : undefined
}
