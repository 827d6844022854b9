// Derives the notices about programs that still use a certificate which expires soon. Members
// report the certificates of their clients, and older members report none.

import { OPERATOR_USER } from '../../api/auth.ts'
import { BACKDATE_MS, type CertificateFacts, leafName } from '../../api/certificates.ts'
import type { Notice } from '../../api/crd-types.gen.ts'
import { declaredUsers, sharedUserOf } from '../../api/users.ts'
import { secondsSince } from '../facts/time.ts'
import { usersWithSecrets } from '../steps/declared-users.ts'
import type { Model } from '../steps/model.ts'
import { areLeavesProvided, lifetimeUsed } from '../tls/tls-views.ts'

/** This lies halfway between the renewal and the expiry, which leaves 15 of 90 days. */
const WARNING_SHARE = 5 / 6
/** A kubelet may need three minutes for a Secret, and members remember a connection for five. */
const PICK_UP_SECONDS = 480
const NOTICES_MAX = 128

export function clientCertificateNotices(model: Model): readonly Notice[] {
  const { cluster, members, observed } = model
  const expiring = members
    .flatMap(({ report }) => report?.clientCertificates ?? [])
    .filter((certificate) => lifetimeUsed(certificate, observed.now) >= WARNING_SHARE)
    .toSorted((left, right) => Date.parse(left.notAfter) - Date.parse(right.notAfter))
  if (expiring.length === 0) return []
  const secrets = secretsByUser(model)
  // With provided certificates, the operator presents the members' own, whose name it does not know.
  const isApplication = (user: string): boolean =>
    areLeavesProvided(model)
      ? declaredUsers(cluster).some(({ name }) => name === user)
      : user !== OPERATOR_USER
  const notices = new Map<string, Notice>()
  for (const { commonName: user, notAfter } of expiring) {
    const { secret, certificate } = secrets.get(user) ?? {}
    const ageSeconds = secondsSince(observed, certificate?.notBefore) - BACKDATE_MS / 1000
    const isJustRenewed = certificate !== undefined && ageSeconds < PICK_UP_SECONDS
    if (notices.has(user) || isJustRenewed || !isApplication(user)) continue
    const hasNewer = Date.parse(certificate?.notAfter ?? '') > Date.parse(notAfter)
    const remedy = hasNewer
      ? `restart it, so that it reads the newer one in Secret ${secret}`
      : 'have the certificate renewed, and then restart it'
    const message = `a program of user ${user} still uses a certificate that is valid until ${notAfter}, and cannot reconnect after that: ${remedy}`
    notices.set(user, { reason: 'ClientCertificateExpiring', user, message })
  }
  return [...notices.values()].slice(0, NOTICES_MAX)
}

interface IssuedSecret {
  readonly secret: string
  readonly certificate: CertificateFacts | undefined
}

function secretsByUser(model: Model): ReadonlyMap<string, IssuedSecret> {
  const { cluster, observed } = model
  const shared = {
    secret: leafName(cluster.metadata.name, 'client'),
    certificate: observed.tls?.leaves.client?.facts.certificate,
  }
  const own = usersWithSecrets(model).map(
    ({ name, secret, live }) => [name, { secret, certificate: live?.facts.certificate }] as const,
  )
  return new Map([[sharedUserOf(cluster), shared], ...own])
}
