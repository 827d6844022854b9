// Parses the Authorization header: a name with its password (RFC 7617), or a token (RFC 6750). A
// token without a scheme is accepted too, because etcd's JSON gateway accepts it.

import { Buffer, isUtf8 } from 'node:buffer'
import { RaftbaseError } from '../../../../lib/errors.ts'

export type Authorization =
  | { readonly type: 'password'; readonly name: string; readonly password: string }
  | { readonly type: 'token'; readonly token: string }

const HEADER = /^(?:(basic|bearer) +)?(\S+)$/i
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/

/**
 * Returns undefined if there is no header. Throws UNAUTHENTICATED for a malformed one, so that the
 * client's certificate is not used in its place.
 */
export function parseAuthorization(header: string | undefined): Authorization | undefined {
  if (header === undefined || header === '') return undefined
  const [, scheme, value] = HEADER.exec(header) ?? []
  if (value === undefined || /^(basic|bearer)$/i.test(value)) throw malformed()
  if (scheme?.toLowerCase() !== 'basic') return { type: 'token', token: value }
  const bytes = Buffer.from(value, 'base64')
  if (!BASE64.test(value) || !isUtf8(bytes)) throw malformed()
  const text = bytes.toString()
  const colon = text.indexOf(':')
  if (colon < 1) throw malformed()
  return { type: 'password', name: text.slice(0, colon), password: text.slice(colon + 1) }
}

function malformed(): RaftbaseError {
  const accepted = 'Basic and NAME:PASSWORD as UTF-8 in base64, or Bearer and a token'
  return new RaftbaseError('UNAUTHENTICATED', 'the header Authorization cannot be read', {
    details: { reason: 'malformed', field: 'authorization', accepted },
  })
}
