// A member recognizes the Kubernetes operator by its certificate, rather than by a user that root
// could delete.

import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { MemberNode } from '../../store/node/facade.ts'
import { verifiedCommonName } from '../../net/tls/common-name.ts'
import { type CertificateNames, verifiedNames } from '../../net/tls/verified-names.ts'

/** The common name of the certificate that the operator signs for itself. */
export const OPERATOR_COMMON_NAME = 'raftbase-operator'

/**
 * The operator gives each member a membership file. Without one, a certificate grants only the
 * permissions of its user.
 */
export function hasOperator(node: Pick<MemberNode, 'status'>): boolean {
  return node.status().membershipFile !== undefined
}

/**
 * An operator that is given certificates but no CA cannot sign its own, so it presents the members'
 * certificate.
 */
export function presentsOperatorCertificate(socket: Socket): boolean {
  return verifiedCommonName(socket) === OPERATOR_COMMON_NAME || presentsOurCertificate(socket)
}

/**
 * This also accepts a renewed certificate with more or fewer names, because the operator and the
 * member do not receive it at the same moment.
 */
function presentsOurCertificate(socket: Socket): boolean {
  const presented = verifiedNames(socket)
  // This is also undefined once the connection has closed.
  const ours = presented === undefined ? undefined : (socket as TLSSocket).getX509Certificate()
  if (presented === undefined || ours === undefined || presented.subject !== ours.subject)
    return false
  const names = new Set(hostNamesOf(ours))
  return hostNamesOf(presented).some((name) => names.has(name))
}

/**
 * Node.js escapes a comma inside a name, so one name cannot pass for two. Localhost is ignored,
 * because any certificate may be valid for it.
 */
function hostNamesOf({ subjectAltName = '' }: CertificateNames): readonly string[] {
  return subjectAltName
    .split(', ')
    .filter((name) => name.startsWith('DNS:') && !name.startsWith('DNS:localhost'))
}
