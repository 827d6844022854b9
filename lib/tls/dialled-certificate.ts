// PURE: what is wrong with the certificate of somebody who was dialled, in the terms of the one who typed the address.

import type { CertificateRefusal } from './judge.ts'

interface Dialler {
  readonly nowMs: number
  /** Which authorities were trusted: goes on after "not signed by an authority". */
  readonly trusted: string
  /** How to name the right one. */
  readonly cure: string
}

/** Goes on after the address. */
export function whyNotBelieved(
  { reason, detail, expected, got }: CertificateRefusal,
  { nowMs, trusted, cure }: Dialler,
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
      return `its certificate is not signed by a CA ${trusted}: ${cure}`
    default:
      return detail
  }
}
