// How a member knows the Kubernetes operator: by its certificate, and not by a user that root could delete.

import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { MemberNode } from '../node/facade.ts'
import { verifiedCommonName } from '../tls/common-name.ts'
import { type CertificateNames, verifiedNames } from '../tls/verified-names.ts'

/** Of the certificate that the operator signs for itself. */
export const OPERATOR_COMMON_NAME = 'raftbase-operator'

/** The operator gives each member a membership file. Elsewhere no certificate means more than its user. */
export function hasOperator(node: Pick<MemberNode, 'status'>): boolean {
  return node.status().membershipFile !== undefined
}

/** An operator that is given certificates and no authority has none of its own: it shows the members'. */
export function presentsOperatorCertificate(socket: Socket): boolean {
  return verifiedCommonName(socket) === OPERATOR_COMMON_NAME || presentsOurCertificate(socket)
}

/** Also a renewed one with more or fewer names: operator and member do not get it at the same moment. */
function presentsOurCertificate(socket: Socket): boolean {
  const presented = verifiedNames(socket)
  // Undefined as well once the connection has closed.
  const ours = presented === undefined ? undefined : (socket as TLSSocket).getX509Certificate()
  if (presented === undefined || ours === undefined || presented.subject !== ours.subject)
    return false
  const names = new Set(hostNamesOf(ours))
  return hostNamesOf(presented).some((name) => names.has(name))
}

/** Node.js escapes a comma inside a name, so none can pass for two. Any certificate may be valid for localhost. */
function hostNamesOf({ subjectAltName = '' }: CertificateNames): readonly string[] {
  return subjectAltName
    .split(', ')
    .filter((name) => name.startsWith('DNS:') && !name.startsWith('DNS:localhost'))
}
