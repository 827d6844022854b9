// Derives the TLSReady condition and the certificate list in the status. The most direct problem is
// reported first, and then any work in progress.

import {
  type CaFacts,
  caSecretName,
  type CertificateFacts,
  issuerOf,
  type LeafFacts,
  leafName,
  leavesOf,
  type LeafUse,
  providedCaSecret,
} from '../../api/certificates.ts'
import type { Finding } from '../../api/conditions.ts'
import type { CertificateStatus } from '../../api/crd-types.gen.ts'
import { CA_RELOADED_ANNOTATION, ROTATE_ANNOTATION } from '../../api/labels.ts'
import { peerTlsProgress } from './add-peer-tls.ts'
import { oldCaExpiry } from './ca-renewal.ts'
import { providedRotation, providedProblem } from './provided-leaves.ts'
import type { Model } from '../steps/model.ts'
import { waitingFor } from './tls.ts'
import {
  areLeavesProvided,
  foreignSecrets,
  isExpiring,
  isSameSet,
  maintainedUses,
  presentsNewest,
  requestedRotation,
  trustedOf,
  trustsNewest,
  notYetPresenting,
} from './tls-views.ts'

type TlsFinding = Extract<Finding, { type: 'TLSReady' }>

/** Returns undefined for a cluster without certificates. */
export function tlsReady(model: Model): TlsFinding | undefined {
  if (leavesOf(model.cluster).length === 0 || model.observed.tls === undefined) return undefined
  const found = obstacle(model) ?? expiring(model) ?? faultOfSource(model) ?? underWay(model)
  return found ?? issued(model)
}

/** The cluster's own certificates are fine, so a warning leaves the status True. */
function issued(model: Model): TlsFinding {
  const base = { type: 'TLSReady', status: 'True' } as const
  const old = areLeavesProvided(model) ? undefined : oldCaExpiry(model)
  if (old?.isSoon === true) {
    const message =
      `an old certificate of the CA expires at ${old.expiry}, and clients that still hold it will fail: give them ` +
      'the current ca.crt, restart those that read it only once, and then annotate this RaftCluster with ' +
      `${CA_RELOADED_ANNOTATION}=${old.expiry.slice(0, 10)}`
    return { ...base, reason: 'OldCAExpiring', message }
  }
  // The annotation may be years old, and an older operator did not record whether it was answered.
  const refusal = whyNoRotation(model)
  if (refusal !== undefined) return { ...base, reason: 'RotationRefused', message: refusal }
  const until = certificateStatuses(model)
    .map(({ notAfter }) => notAfter)
    .toSorted()[0]
  const rest =
    old === undefined ? '' : `; clients must have read the renewed ca.crt by ${old.expiry}`
  return { ...base, reason: 'Issued', message: `every certificate is valid until ${until}${rest}` }
}

/** A key that the operator made up would be missing from the owner's copy, and lost in a rebuild. */
function whyNoRotation(model: Model): string | undefined {
  const secret = providedCaSecret(model.cluster)
  if (secret === undefined || requestedRotation(model) === undefined) return undefined
  const { given, ca } = model.observed.tls ?? {}
  let remedy = `put a CA with a new key into Secret ${secret}`
  if (areLeavesProvided(model))
    remedy = 'put certificates from a new CA into the Secrets of spec.tls'
  else if (given?.certificate?.identity !== ca?.facts?.current.identity) return undefined
  else if (issuerOf(model.cluster) !== undefined) {
    remedy = `delete Secret ${secret}, so that cert-manager creates a new key`
  }
  return `${ROTATE_ANNOTATION} has rotated nothing, because the operator does not own this CA: unless the key is already replaced, ${remedy}; then remove the annotation`
}

/** Lists the maintained certificates with their validity periods, the CA last. */
export function certificateStatuses(model: Model): readonly CertificateStatus[] {
  return activeCertificates(model).map(({ role, certificate }) => ({
    role,
    notBefore: certificate.notBefore,
    notAfter: certificate.notAfter,
  }))
}

interface ActiveCertificate {
  readonly role: LeafUse | 'authority'
  readonly secret: string
  readonly certificate: CertificateFacts
}

function activeCertificates(model: Model): readonly ActiveCertificate[] {
  const { tls } = model.observed
  const { name } = model.cluster.metadata
  const leaves = maintainedUses(model).flatMap((role): readonly ActiveCertificate[] => {
    const certificate = tls?.leaves[role]?.facts.certificate
    return certificate === undefined ? [] : [{ role, secret: leafName(name, role), certificate }]
  })
  const ca = areLeavesProvided(model) ? undefined : tls?.ca?.facts?.current
  if (ca === undefined) return leaves
  return [...leaves, { role: 'authority', secret: caSecretName(name), certificate: ca }]
}

function no(reason: TlsFinding['reason'], message: string): TlsFinding {
  return { type: 'TLSReady', status: 'False', reason, message }
}

/** Returns a problem that prevents issuing any certificate, whatever the source. */
function obstacle(model: Model): TlsFinding | undefined {
  const { tls } = model.observed
  const { name, namespace } = model.cluster.metadata
  const foreign = foreignSecrets(model)
  if (foreign.length > 0) {
    return no(
      'NameConflict',
      `Secrets with names that this RaftCluster needs do not belong to it: ${foreign.join(', ')}`,
    )
  }
  if (tls?.forbidden !== undefined) {
    const message =
      `the operator may not read Secrets in ${namespace}, where certificates are stored (rbac.secrets of ` +
      'its chart)'
    return no('Forbidden', message)
  }
  if (!areLeavesProvided(model) && tls?.ca !== undefined && tls.ca.facts === undefined) {
    const message = `Secret ${caSecretName(name)} no longer holds a CA certificate and its key: restore it`
    return no('AuthorityDamaged', message)
  }
  return undefined
}

/**
 * Reports certificates in use that expire soon. The message includes any problem with their source,
 * or else what a rotation is waiting for.
 */
function expiring(model: Model): TlsFinding | undefined {
  const ending = activeCertificates(model).filter(({ certificate }) =>
    isExpiring(certificate, model.observed.now),
  )
  if (ending.length === 0) return undefined
  const names = ending.map(({ secret, certificate }) => `${secret} (until ${certificate.notAfter})`)
  const why = (faultOfSource(model) ?? underWay(model))?.message
  const rest = why === undefined ? '' : `; ${why}`
  return no('Expiring', `should have been renewed: ${names.join(', ')}${rest}`)
}

function faultOfSource(model: Model): TlsFinding | undefined {
  const { request } = model.observed.tls ?? {}
  if (request?.problem !== undefined) return no('IssuerNotReady', request.problem)
  const problem = providedProblem(model)
  if (problem === undefined) return undefined
  // A Secret that cert-manager writes is cert-manager's responsibility.
  return no(request === undefined ? 'CertificateInvalid' : 'IssuerNotReady', problem)
}

function underWay(model: Model): TlsFinding | undefined {
  const { cluster, members, observed } = model
  const tls = observed.tls!
  const areGiven = areLeavesProvided(model)
  const ca = tls.ca?.facts
  const missing = maintainedUses(model).filter(
    (use) => tls.leaves[use]?.facts.certificate === undefined,
  )
  if (missing.length > 0 || (ca === undefined && !areGiven)) {
    const names = missing.map((use) => leafName(cluster.metadata.name, use)).join(', ')
    return no('Issuing', `being issued: ${names || caSecretName(cluster.metadata.name)}`)
  }
  const rotation = areGiven ? providedRotation(model) : caRotation(model, ca!)
  if (rotation !== undefined) return no('RotationInProgress', rotation)
  const adding = peerTlsProgress(model)
  if (adding !== undefined) return no('NotInForce', adding)
  const stale = staleSecrets(model).join(', ')
  if (stale !== '') return no('RotationInProgress', `the trusted CAs are being updated in ${stale}`)
  const behind = members.filter(
    (member) => member.isFresh && !(presentsNewest(member, model) && trustsNewest(member, model)),
  )
  const names = behind.map(({ name }) => name)
  if (names.length === 0) return undefined
  return no('NotInForce', `not loaded yet by ${names.join(', ')}`)
}

/** Returns the Secrets whose trust bundle is about to be updated. */
function staleSecrets(model: Model): readonly string[] {
  const { tls } = model.observed
  const ca = tls?.ca?.facts
  if (ca === undefined || areLeavesProvided(model)) return []
  return maintainedUses(model)
    .filter((use) => !isSameSet(tls?.leaves[use]?.facts.trusts ?? [], trustedOf(ca)))
    .map((use) => leafName(model.cluster.metadata.name, use))
}

function caRotation(model: Model, ca: CaFacts): string | undefined {
  const leaves = Object.entries(model.observed.tls?.leaves ?? {})
  const given = leaves.filter(([, { takenFrom }]) => takenFrom !== undefined)
  if (given.length > 0) {
    const isOurs = ({ signer }: LeafFacts): boolean => signer === ca.current.sha256
    const waiting = given.flatMap(([use]) => notYetPresenting(use as LeafUse, isOurs, model))
    const rest = waiting.length === 0 ? '' : `; waiting for ${[...new Set(waiting)].join(', ')}`
    return `certificates from the cluster's CA are replacing the provided ones${rest}`
  }
  if (ca.next === undefined && ca.previous === undefined) return undefined
  const what =
    ca.next === undefined
      ? 'certificates from the new CA are being distributed'
      : 'the new CA is being added to the trust bundle'
  const waiting = waitingFor(model, ca)
  return waiting.length === 0 ? what : `${what}; waiting for ${waiting.join(', ')}`
}
