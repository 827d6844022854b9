// Reads the key of `-auth-token jwt` once, at startup, and explains why an unusable key is refused.

import { Buffer } from 'node:buffer'
import { createPublicKey, createSecretKey, type KeyObject } from 'node:crypto'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { readCredentials } from '../../../../lib/pki/credential-file.ts'
import { decodeText, readAtMost, whyUnreadable } from '../../../../lib/config/text-file.ts'
import type { JwtConfig } from '../../config/auth-config.ts'

const FILE_BYTES_MAX = 1024 * 1024
const RSA_BITS_MIN = 2048
const CURVES: Readonly<Record<string, string>> = {
  ES256: 'prime256v1',
  ES384: 'secp384r1',
  ES512: 'secp521r1',
}

/**
 * Returns the private or secret key, or the public key if there is no other. Throws CONFIG_INVALID.
 */
export function readJwtKey({ method, privateKey, publicKey }: JwtConfig): KeyObject {
  // Every byte counts, including a final newline, because etcd reads the same file that way.
  if (method.startsWith('HS')) return createSecretKey(bytesOf(privateKey!))
  const path = privateKey ?? publicKey!
  const key = privateKey === undefined ? readPublic(path) : readPrivate(path)
  const wanted = wantedInstead(key, method)
  if (wanted !== undefined) refuse(path, `does not suit sign-method=${method}: it needs ${wanted}`)
  const hasBoth = privateKey !== undefined && publicKey !== undefined
  if (hasBoth && !readPublic(publicKey).equals(createPublicKey(key))) {
    refuse(publicKey, `is not the public key of ${privateKey}: leave pub-key out`)
  }
  return key
}

function wantedInstead(key: KeyObject, method: string): string | undefined {
  const { namedCurve, modulusLength = 0 } = key.asymmetricKeyDetails ?? {}
  if (method === 'EdDSA') return key.asymmetricKeyType === 'ed25519' ? undefined : 'an Ed25519 key'
  const curve = CURVES[method]
  if (curve !== undefined) return namedCurve === curve ? undefined : `a key on the curve ${curve}`
  const isRsa = key.asymmetricKeyType === 'rsa' && modulusLength >= RSA_BITS_MIN
  return isRsa ? undefined : `an RSA key of at least ${RSA_BITS_MIN} bits`
}

function readPrivate(path: string): KeyObject {
  const { keys, others } = readCredentials(bytesOf(path), path)
  return keys[0] ?? refuse(path, others[0]?.reason ?? 'has no private key')
}

/** The file may also be a certificate. */
function readPublic(path: string): KeyObject {
  const decoded = decodeText(bytesOf(path))
  if (!decoded.ok) refuse(path, decoded.reason)
  const lines = decoded.text.split(/[\r\n]+/).map((line) => line.trim())
  try {
    return createPublicKey(lines.join('\n'))
  } catch {
    return refuse(path, 'has no public key in PEM: make one with `openssl pkey -pubout`')
  }
}

function bytesOf(path: string): Buffer {
  let bytes: Uint8Array | undefined
  try {
    bytes = readAtMost(path, FILE_BYTES_MAX)
  } catch (error) {
    refuse(path, whyUnreadable((error as NodeJS.ErrnoException).code))
  }
  if (bytes === undefined) refuse(path, whyUnreadable('EFBIG'))
  if (bytes.length === 0) refuse(path, 'is empty')
  return Buffer.from(bytes)
}

function refuse(path: string, reason: string): never {
  const details = { field: 'auth-token', problems: [`${path} ${reason}`] }
  throw new RaftbaseError('CONFIG_INVALID', 'the key of -auth-token cannot be used', { details })
}
