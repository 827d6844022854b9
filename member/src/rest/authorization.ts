// PURE: the header Authorization: a name with its password (RFC 7617), or a token (RFC 6750). A token without a scheme is taken
// too, because etcd's JSON gateway takes it so.

import { Buffer, isUtf8 } from 'node:buffer'
import { RaftbaseError } from '../../../lib/errors.ts'

export type Authorization =
  | { readonly type: 'password'; readonly name: string; readonly password: string }
  | { readonly type: 'token'; readonly token: string }

const HEADER = /^(?:(basic|bearer) +)?(\S+)$/i
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/

/** Undefined where there is none. Throws UNAUTHENTICATED for one that cannot be read: the certificate must not stand in for it. */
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
