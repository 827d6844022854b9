// Plans the renewal of a CA's certificate (docs/internals/decisions/operator.md#0203). The key, name and
// key identifier stay, so the old and the new certificate verify the same leaves, and one write
// suffices. A client that read the old one works until it expires, which the status announces.

import { BACKDATE_MS, type CaCertificateFacts, issuerOf } from '../../api/certificates.ts'
import { CA_RELOADED_ANNOTATION } from '../../api/labels.ts'
import type { Model } from '../steps/model.ts'
import { validityText } from './issuing.ts'
import { type CertificateAction, isDue, isValidAt, RENEWAL_SHARE } from './tls-views.ts'

type Renewal = Pick<CertificateAction, 'order' | 'why'>
type Field = 'tls' | 'next'

/** A shorter lifetime would leave the kubelets no time to deliver each renewal. */
const LIFETIME_MS_MIN = 3_600_000
const OLD_EXPIRIES_MAX = 8
/** The warning covers this share of a CA certificate's lifetime, but at most 90 days. */
const WARNING_SHARE = 1 / 10
const WARNING_MS_MAX = 90 * 24 * 3_600_000

/** Returns the renewal that the current or the next CA needs, if any. */
export function caRenewal(model: Model): Renewal | undefined {
  const { current, next } = model.observed.tls?.ca?.facts ?? {}
  if (current === undefined) return undefined
  if (next === undefined) return adoption(current, model) ?? renewal('tls', current, model)
  // A CA that is being replaced needs a renewal only if the rotation could not finish without one.
  const isValid = isValidAt(current, model.observed.now)
  return (isValid ? undefined : renewal('tls', current, model)) ?? renewal('next', next, model)
}

/** Takes over a renewal by the CA's owner or cert-manager, but never returns to an older one. */
function adoption(current: CaCertificateFacts, model: Model): Renewal | undefined {
  const { secret, certificate: given } = model.observed.tls?.given ?? {}
  if (secret === undefined || given?.identity !== current.identity) return undefined
  const isNewer = given.notBefore > current.notBefore || given.notAfter > current.notAfter
  if (!isNewer || !isValidAt(given, model.observed.now)) return undefined
  const { notBefore, notAfter } = given
  const oldExpiries = oldExpiriesOf(model, [current.notAfter], notAfter)
  return {
    order: { kind: 'renewAuthority', field: 'tls', notBefore, notAfter, oldExpiries, from: secret },
    why: `Secret ${secret} has a newer certificate for the same key`,
  }
}

function renewal(field: Field, ca: CaCertificateFacts, model: Model): Renewal | undefined {
  const { now, tls } = model.observed
  if (!mayRenew(ca, model)) return undefined
  const base = { kind: 'renewAuthority', field } as const
  if (Date.parse(now) < Date.parse(ca.notBefore)) {
    // Only a date that the operator chose by a wrong clock is corrected, and the expiry stays.
    const original = tls?.given?.certificate
    if (original?.identity !== ca.identity || original.sha256 === ca.sha256) return undefined
    const notBefore = new Date(Date.parse(now) - BACKDATE_MS).toISOString()
    return { order: { ...base, notBefore, notAfter: ca.notAfter }, why: validityText(ca) }
  }
  if (isValidAt(ca, now) && !isDue(ca, now)) return undefined
  const { replacedExpiry, ...dates } = scheduledDates(ca, now)
  const why = 'two thirds of its lifetime have passed'
  if (field === 'next') return { order: { ...base, ...dates }, why }
  const oldExpiries = oldExpiriesOf(model, [ca.notAfter, replacedExpiry], dates.notAfter)
  return { order: { ...base, ...dates, oldExpiries }, why }
}

/** cert-manager renews its own CA, and only an intermediate's issuer may extend its life. */
function mayRenew(ca: CaCertificateFacts, { cluster, observed }: Model): boolean {
  const { given } = observed.tls ?? {}
  if (given === undefined) return true
  const original = given.certificate?.identity === ca.identity ? given.certificate : ca
  return issuerOf(cluster) === undefined && original.isSelfSigned
}

/**
 * The dates of all renewals follow from the first certificate. A cluster that is rebuilt from that
 * one therefore gets the dates that it had, and knows when the certificate before them expires.
 */
function scheduledDates({ notBefore, notAfter }: CaCertificateFacts, now: string) {
  const startMs = Date.parse(notBefore)
  const lifetimeMs = Math.max(Date.parse(notAfter) - startMs, LIFETIME_MS_MIN)
  const stepMs = Math.floor((lifetimeMs * RENEWAL_SHARE) / 1000) * 1000 - BACKDATE_MS
  const count = Math.max(0, Math.floor((Date.parse(now) - BACKDATE_MS - startMs) / stepMs))
  const after = (ms: number): string => new Date(startMs + count * stepMs + ms).toISOString()
  return {
    notBefore: after(0),
    notAfter: after(lifetimeMs),
    replacedExpiry: count === 0 ? notAfter : after(lifetimeMs - stepMs),
  }
}

/** Lists when the replaced certificates expire, if that is between now and `until`. */
function oldExpiriesOf({ observed }: Model, added: readonly string[], until: string): string[] {
  return [...new Set([...(observed.tls?.ca?.oldExpiries ?? []), ...added])]
    .filter((expiry) => Date.parse(observed.now) < Date.parse(expiry) && expiry < until)
    .toSorted()
    .slice(0, OLD_EXPIRIES_MAX)
}

/**
 * Returns the next expiry of a replaced CA certificate that clients may still hold. The operator
 * cannot see what a client trusts, so only the expiry itself or the user's annotation ends this.
 */
export function oldCaExpiry(
  model: Model,
): { readonly expiry: string; readonly isSoon: boolean } | undefined {
  const current = model.observed.tls?.ca?.facts?.current
  if (current === undefined) return undefined
  const reloaded = model.cluster.metadata.annotations?.[CA_RELOADED_ANNOTATION] ?? ''
  const expiry = oldExpiriesOf(model, [], current.notAfter).find(
    (one) => !(Date.parse(one.slice(0, 10)) <= Date.parse(reloaded)),
  )
  if (expiry === undefined) return undefined
  const lifetimeMs = Date.parse(current.notAfter) - Date.parse(current.notBefore)
  const leftMs = Date.parse(expiry) - Date.parse(model.observed.now)
  return { expiry, isSoon: leftMs < Math.min(lifetimeMs * WARNING_SHARE, WARNING_MS_MAX) }
}
