// What OpenSSL will not take, although it could be read: in words, by what it has to be replaced with.

import { createSecureContext, type SecureContextOptions } from 'node:tls'

const REASONS: Readonly<Record<string, string>> = {
  ERR_SSL_EE_KEY_TOO_SMALL:
    'has a key that is too short to be safe: make one of 2048 bits (RSA) or 256 (elliptic curve) and have it signed',
  ERR_SSL_CA_KEY_TOO_SMALL:
    'has a CA whose key is too short to be safe: have the certificate signed by another CA',
  ERR_SSL_EE_MD_TOO_WEAK:
    'is signed with SHA-1 or MD5, which is not safe: have it signed with SHA-256',
  ERR_SSL_CA_MD_TOO_WEAK:
    'is signed with SHA-1 or MD5, which is not safe: have it signed with SHA-256',
}

/** Follows the name of the file; undefined when there is nothing wrong. */
export function troubleOfContext(options: SecureContextOptions): string | undefined {
  try {
    createSecureContext(options)
    return undefined
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    // Its last part says it.
    const words = message.split(':').at(-1)!.trim()
    return REASONS[code ?? ''] ?? `is not accepted by OpenSSL (${words}): have it reissued`
  }
}
