// Pure functions that find which certificate signed which, and put a server's chain into the order
// that TLS requires, whatever the order in its file.

import type { KeyObject, X509Certificate } from 'node:crypto'

export function hasSigned(ca: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(ca) && certificate.verify(ca.publicKey)
}

type KeyMatch =
  | { readonly kind: 'found'; readonly leaf: X509Certificate }
  /** The key matches none of the certificates. */
  | { readonly kind: 'none' }
  /** The key belongs to a CA that signed another of the certificates. */
  | { readonly kind: 'authority'; readonly ca: X509Certificate }

/**
 * Finds the key's certificate: the first in the list if that matches, or else the match that
 * expires last.
 */
export function certificateOf(key: KeyObject, certificates: readonly X509Certificate[]): KeyMatch {
  const [first] = certificates
  if (first?.checkPrivateKey(key) === true) return { kind: 'found', leaf: first }
  const [leaf] = certificates
    .filter((one) => one.checkPrivateKey(key))
    .toSorted((a, b) => b.validToDate.getTime() - a.validToDate.getTime())
  if (leaf === undefined) return { kind: 'none' }
  const isCa = certificates.some((one) => !one.checkPrivateKey(key) && hasSigned(leaf, one))
  return isCa ? { kind: 'authority', ca: leaf } : { kind: 'found', leaf }
}

/**
 * Returns `leaf` and its issuers, each after the certificates that it signed. Unrelated
 * certificates are omitted.
 */
export function chainFrom(
  leaf: X509Certificate,
  certificates: readonly X509Certificate[],
): readonly [X509Certificate, ...X509Certificate[]] {
  const chain: [X509Certificate, ...X509Certificate[]] = [leaf]
  const seen = new Set([leaf.fingerprint256])
  // The loop also visits the certificates that it appends.
  for (const below of chain) {
    for (const one of certificates) {
      if (seen.has(one.fingerprint256) || !hasSigned(one, below)) continue
      seen.add(one.fingerprint256)
      chain.push(one)
    }
  }
  return chain
}
