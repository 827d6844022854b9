// Queries that the TLS steps share: which CAs the members report trusting, which certificates they
// present, and how far a certificate is through its lifetime.

import { defined } from '../../../../lib/defined.ts'
import {
  type CaFacts,
  caSecretName,
  type CertificateFacts,
  issuerOf,
  type LeafFacts,
  leafName,
  leavesOf,
  type LeafUse,
} from '../../api/certificates.ts'
import { ROTATE_ANNOTATION } from '../../api/labels.ts'
import type { Action } from '../actions.ts'
import { runningClients } from '../facts/clients.ts'
import type { ClientObservation, SecretFacts } from '../observed.ts'
import type { MemberView } from '../facts/members.ts'
import type { Model } from '../steps/model.ts'

export type CertificateAction = Extract<Action, { type: 'writeCertificate' }>
/** The members' own names for their two certificates. */
type MemberUse = 'peer' | 'client'

const CLIENTS_NAMED_MAX = 3
/** A certificate is renewed after this share of its lifetime. */
export const RENEWAL_SHARE = 2 / 3
/**
 * Renewal is due with a third left, so with less than this share left it has been failing for a
 * long time.
 */
const EXPIRING_SHARE = 1 / 4

/** True if the user provides the member certificates, or did until the Secret became unreadable. */
export function areLeavesProvided({ observed: { tls }, cluster }: Model): boolean {
  if (tls?.givenLeaves !== undefined) return true
  if (tls?.given?.problem === undefined || issuerOf(cluster) !== undefined) return false
  return Object.values(tls.leaves).some(({ takenFrom }) => takenFrom !== undefined)
}

/** Returns the value of the user's rotation annotation, unless a rotation has answered it. */
export function requestedRotation({ cluster, observed }: Model): string | undefined {
  const wish = cluster.metadata.annotations?.[ROTATE_ANNOTATION]
  return wish === observed.tls?.ca?.rotatedFor ? undefined : wish
}

/** Returns the cluster's certificates that are maintained, by the operator or by the user. */
export function maintainedUses(model: Model): readonly LeafUse[] {
  const uses = leavesOf(model.cluster).map(({ use }) => use)
  return areLeavesProvided(model) ? uses.filter((use) => use !== 'client') : uses
}

/** Returns the names of needed Secrets that do not belong to this cluster. */
export function foreignSecrets(model: Model): readonly string[] {
  const { tls } = model.observed
  if (tls === undefined) return []
  const { name } = model.cluster.metadata
  const known: (readonly [string, SecretFacts | undefined])[] = [
    ...(areLeavesProvided(model) ? [] : [[caSecretName(name), tls.ca] as const]),
    ...maintainedUses(model).map((use) => [leafName(name, use), tls.leaves[use]] as const),
  ]
  return known.filter(([, secret]) => secret?.isOurs === false).map(([secretName]) => secretName)
}

/** True if the member presents the certificates that the Secrets hold. */
export function presentsNewest(member: MemberView, model: Model): boolean {
  return presentedUses(model).every((use) => presentsNewestOf(use, member, model))
}

function presentsNewestOf(use: MemberUse, member: MemberView, { observed }: Model): boolean {
  const wanted = observed.tls?.leaves[secretOf(use)]?.facts.certificate?.sha256
  return wanted !== undefined && tlsOf(member)?.[use]?.certificate === wanted
}

/** True if the member trusts exactly the CAs in the Secrets. */
export function trustsNewest(member: MemberView, model: Model): boolean {
  return verifiedUses(member, model).every((use) =>
    isSameSet(
      tlsOf(member)?.[use]?.trusts ?? [],
      model.observed.tls?.leaves[secretOf(use)]?.facts.trusts ?? [],
    ),
  )
}

/** Only a report from this reconcile counts, because an older one proves nothing. */
export function tlsOf(member: MemberView) {
  return member.isFresh ? member.report?.tls : undefined
}

/** Returns the uses for which members present certificates. */
export function presentedUses({ cluster }: Model): readonly MemberUse[] {
  const { peer, client } = cluster.spec.tls ?? {}
  return [
    ...(peer === undefined ? [] : ['peer' as const]),
    ...(client === undefined ? [] : ['client' as const]),
  ]
}

/**
 * Returns the uses for which the member verifies certificates. Clients are not verified until `Mutual`
 * is rolled out. After a change to `Server`, an older pod still verifies them, so it would refuse a
 * certificate from a CA that it has not loaded.
 */
export function verifiedUses({ pod }: MemberView, model: Model): readonly MemberUse[] {
  const { mode } = model.cluster.spec.tls?.client ?? {}
  const isMutual = pod?.isMutual === true || (mode === 'Mutual' && model.modeDeferred === undefined)
  return presentedUses(model).filter((use) => use === 'peer' || isMutual)
}

/** Returns the Secret that a member mounts for this use. */
function secretOf(use: MemberUse): 'peer' | 'server' {
  return use === 'peer' ? 'peer' : 'server'
}

/**
 * Returns the certificates that meet on a connection. Peers meet only peers. For all other uses,
 * the members meet the operator.
 */
function connectionOf(use: LeafUse): {
  readonly secrets: readonly LeafUse[]
  readonly at: MemberUse
} {
  return use === 'peer'
    ? { secrets: ['peer'], at: 'peer' }
    : { secrets: ['server', 'operator'], at: 'client' }
}

/**
 * Names the Secrets and members, on connections of this use, that are not yet known to trust all of
 * `wanted`.
 */
export function notYetTrusting(
  use: LeafUse,
  wanted: readonly string[],
  model: Model,
): readonly string[] {
  const { secrets, at } = connectionOf(use)
  const areIn = (trusts: readonly string[] = []): boolean =>
    wanted.every((one) => trusts.includes(one))
  const { leaves } = model.observed.tls ?? { leaves: {} }
  const members = model.members.filter((member) => verifiedUses(member, model).includes(at))
  return [
    ...secrets
      .filter((secret) => !areIn(leaves[secret]?.facts.trusts))
      .map((secret) => leafName(model.cluster.metadata.name, secret)),
    ...members.filter((member) => !areIn(tlsOf(member)?.[at]?.trusts)).map(({ name }) => name),
    ...(at === 'client' ? clientsLacking(model, ({ trusts }) => !trusts || areIn(trusts)) : []),
  ]
}

/** Names the first few client pods that serve and have not confirmed the new files. */
export function clientsLacking(
  { clients, cluster }: Model,
  hasLoaded: (report: NonNullable<ClientObservation['report']>) => boolean,
): readonly string[] {
  if (cluster.spec.tls?.client === undefined) return []
  return runningClients(clients)
    .filter(({ pod, report }) => pod.isReady && (report === undefined || !hasLoaded(report)))
    .slice(0, CLIENTS_NAMED_MAX)
    .map(({ name }) => name)
}

/**
 * Names the Secrets, on connections of this use, that lack a wanted certificate, and the members
 * that do not present theirs.
 */
export function notYetPresenting(
  use: LeafUse,
  isWanted: (facts: LeafFacts) => boolean,
  model: Model,
): readonly string[] {
  const { secrets, at } = connectionOf(use)
  const { leaves } = model.observed.tls ?? { leaves: {} }
  const members = presentedUses(model).includes(at) ? model.members : []
  return [
    ...secrets
      .filter((secret) => {
        const facts = leaves[secret]?.facts
        return facts === undefined || !isWanted(facts)
      })
      .map((secret) => leafName(model.cluster.metadata.name, secret)),
    ...members.filter((member) => !presentsNewestOf(at, member, model)).map(({ name }) => name),
  ]
}

/** Returns the SHA-256 of every CA in the CA's Secret. */
export function trustedOf({ current, next, previous }: CaFacts): readonly string[] {
  return [current, next, previous].flatMap((one) => one?.sha256 ?? [])
}

export function isSameSet(left: readonly string[], right: readonly string[]): boolean {
  return left.toSorted().join() === right.toSorted().join()
}

export function isValidAt(certificate: CertificateFacts, now: string): boolean {
  const used = lifetimeUsed(certificate, now)
  return used >= 0 && used < 1
}

export function isDue(certificate: CertificateFacts, now: string): boolean {
  return lifetimeUsed(certificate, now) >= RENEWAL_SHARE
}

/**
 * True if renewal has been failing for a long time, or the user has not provided a new certificate.
 */
export function isExpiring(certificate: CertificateFacts, now: string): boolean {
  return lifetimeUsed(certificate, now) > 1 - EXPIRING_SHARE
}

export function lifetimeUsed(
  { notBefore, notAfter }: Pick<CertificateFacts, 'notBefore' | 'notAfter'>,
  now: string,
): number {
  const [from, to, at] = [notBefore, notAfter, now].map(Date.parse) as [number, number, number]
  return (at - from) / (to - from)
}

export function overOf({ uid, resourceVersion }: SecretFacts) {
  return { uid, ...defined({ resourceVersion }) }
}
