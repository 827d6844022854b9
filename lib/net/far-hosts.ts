// Connections to hosts with several addresses, as with IPv4 and IPv6. They are tried one after the other, and Node.js gives each but
// the last 250 ms: less than an answer from the other side of the world, or by satellite, takes. Where the last one leads nowhere,
// such a host could never be reached.

import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net'

/** Leaves as much of the 1.5 s that a peer has for its whole handshake to an address behind one that leads nowhere. */
export const ADDRESS_TIMEOUT_MS = 700

/** For every connection that this thread opens from now on, libraries included. */
export function reachFarHosts(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_TIMEOUT_MS)
}
