// Explains to a user who typed an address why the server's certificate was rejected.

import type { CertificateRefusal } from './validation.ts'

interface Dialler {
  readonly nowMs: number
  /** Describes the trusted CAs. It follows the words "not signed by a CA". */
  readonly trusted: string
  /** The remedy: how to specify the right CA. */
  readonly remedy: string
}

/** Returns text that follows the server's address. */
export function whyUntrusted(
  { reason, detail, expected, got }: CertificateRefusal,
  { nowMs, trusted, remedy }: Dialler,
): string {
  const clock = `by the clock of this machine (${new Date(nowMs).toISOString()})`
  switch (reason) {
    case 'expired':
      return `its certificate, or one in its chain, has expired ${clock}: renew it, or correct the clock`
    case 'notYetValid':
      return `its certificate, or one in its chain, is not valid yet ${clock}: correct this clock or the issuer's`
    case 'hostName':
      return `its certificate is for ${got}, not for ${expected}: use an address that it is for, or give the member one with this address`
    case 'authority':
      return `its certificate is not signed by a CA ${trusted}: ${remedy}`
    default:
      return detail
  }
}
