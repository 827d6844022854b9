// Node.js tries a host's addresses, such as IPv4 and IPv6, one after the other, and gives all but
// the last only 250 ms. An intercontinental or satellite round trip takes longer. Such a host would
// be unreachable if its last address does not work, so this module raises the timeout.

import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net'

/** After a dead address, this leaves the next one as much again of a peer handshake's 1.5 s. */
export const ADDRESS_TIMEOUT_MS = 700

/** Applies the timeout to all later connections of this thread, including those of libraries. */
export function raiseAddressTimeout(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_TIMEOUT_MS)
}
