// Explains why OpenSSL rejects a readable certificate or key, and how to replace it.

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

/** Returns text that follows the file's name, or undefined if OpenSSL accepts the options. */
export function contextProblem(options: SecureContextOptions): string | undefined {
  try {
    createSecureContext(options)
    return undefined
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    // The last part of OpenSSL's message is the reason.
    const words = message.split(':').at(-1)!.trim()
    return REASONS[code ?? ''] ?? `is not accepted by OpenSSL (${words}): have it reissued`
  }
}
