// Computes the Secret data, annotations and events for a certificate order. The inputs of the order
// are first compared with the current Secrets, because another operator process may have acted
// first.

import { unreachable } from '../../../lib/assert.ts'
import { providedCaSecret } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import {
  CERTIFICATES_SINCE_ANNOTATION,
  OLD_EXPIRIES_ANNOTATION,
  ROTATE_ANNOTATION,
  TAKEN_FROM_ANNOTATION,
} from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { KubeError } from '../kube/errors.ts'
import { isAsValidated, readProvidedCa } from '../pki/provided.ts'
import {
  providedTrustOf,
  leafOf,
  newCa,
  newLeaf,
  nextCa,
  promotedCa,
  readCa,
  redatedCa,
  renewedCa,
  type SecretData,
  trustOf,
  withoutPrevious,
} from '../pki/secrets.ts'
import type { Action, PlannedEvent } from './actions.ts'

export type CertificateAction = Extract<Action, { type: 'writeCertificate' }>

export interface Written {
  readonly data: SecretData
  /** A null value removes the annotation. */
  readonly annotations: Readonly<Record<string, string | null>>
}

/** The state at the time when the order is executed. */
interface FoundSecrets {
  readonly cluster: RaftCluster
  readonly caSecret: KubeObject | undefined
  /** The Secret provided by the user or by cert-manager. */
  readonly given: KubeObject | undefined
  readonly basis: KubeObject | undefined
  readonly nowMs: number
}

/** Returns the name of the provided Secret from which the order copies. */
export function sourceOf({ order }: CertificateAction): string | undefined {
  if ('given' in order) return order.given.secret
  return 'from' in order ? order.from : undefined
}

/** Returns the name of the operator's own Secret on whose contents the order depends. */
export function basisOf({ order, secret }: CertificateAction): string | undefined {
  switch (order.kind) {
    case 'nextAuthority':
    case 'promoteAuthority':
    case 'forgetPrevious':
    case 'redateAuthority':
    case 'renewAuthority':
      return secret
    default:
      return 'beside' in order ? order.beside : undefined
  }
}

export function isOutdated(action: CertificateAction, found: FoundSecrets): boolean {
  const { order, over, secret } = action
  const { basis, given } = found
  if (basisOf(action) === secret) {
    const { uid, resourceVersion } = basis?.metadata ?? {}
    if (uid !== over?.uid || resourceVersion !== over?.resourceVersion) return true
  }
  if ('given' in order) return given === undefined || !isAsValidated(given, order.given)
  const from = sourceOf(action)
  if (from === undefined) return false
  const { certificate } = readProvidedCa(from, given)
  if (order.kind !== 'renewAuthority') return certificate === undefined
  // Another key must not take the current one's place without the phases of a rotation.
  const identity = basis && readCa(basis)?.current.identity
  return certificate?.identity !== identity || certificate?.notBefore !== order.notBefore
}

export function contentOf({ order }: CertificateAction, found: FoundSecrets): Written {
  const { cluster, caSecret, given, basis, nowMs } = found
  const { namespace, name, annotations: clusterAnnotations } = cluster.metadata
  const clusterName = `${namespace}/${name}`
  const since = {
    [CERTIFICATES_SINCE_ANNOTATION]: `${new Date(nowMs).toISOString().slice(0, 19)}Z`,
  }
  const isBeside = 'beside' in order
  const beside = isBeside ? basis : undefined
  if (order.kind === 'newAuthority') {
    // A new CA satisfies any rotation request that predates it.
    const wish = clusterAnnotations?.[ROTATE_ANNOTATION]
    const rotated = wish === undefined ? {} : { [ROTATE_ANNOTATION]: wish }
    const annotations = { ...since, ...rotated, ...markOf(order.from) }
    return { data: newCa(clusterName, nowMs, given), annotations }
  }
  if (order.kind === 'givenLeaf' || order.kind === 'givenTrust') {
    if (given === undefined) throw new KubeError('conflict', 'the provided certificate is missing')
    const leaf = order.kind === 'givenLeaf' ? leafOf(given) : {}
    const annotations = { ...since, ...markOf(order.given.secret) }
    return { data: { ...leaf, ...providedTrustOf(given, beside) }, annotations }
  }
  if (caSecret === undefined || readCa(caSecret) === undefined) {
    throw new KubeError('conflict', "the cluster's CA is missing")
  }
  switch (order.kind) {
    case 'nextAuthority': {
      const rotated = order.wish === undefined ? {} : { [ROTATE_ANNOTATION]: order.wish }
      const mark = order.from === undefined ? UNMARKED : markOf(order.from)
      return {
        data: nextCa(clusterName, nowMs, given),
        annotations: { ...since, ...rotated, ...mark },
      }
    }
    case 'promoteAuthority':
      return { data: promotedCa(caSecret), annotations: { ...since, ...recordOf([]) } }
    case 'forgetPrevious':
      return { data: withoutPrevious(), annotations: since }
    case 'redateAuthority':
      return { data: redatedCa(caSecret, order.field, nowMs), annotations: since }
    case 'renewAuthority': {
      // Once the spec names no source, the renewed CA counts as the operator's own.
      const mark = providedCaSecret(cluster) === undefined ? UNMARKED : markOf(order.from)
      const annotations = { ...since, ...mark, ...recordOf(order.oldExpiries) }
      return { data: renewedCa(caSecret, order, given), annotations }
    }
    case 'leaf':
    case 'trust': {
      const leaf = order.kind === 'leaf' ? newLeaf(caSecret, order.leaf, nowMs) : {}
      // The annotation stays until the provided CAs are no longer trusted.
      const annotations = { ...since, ...(isBeside ? {} : UNMARKED) }
      return { data: { ...leaf, ...trustOf(caSecret, beside) }, annotations }
    }
    default:
      return unreachable(order)
  }
}

function markOf(from: string | undefined): Readonly<Record<string, string>> {
  return from === undefined ? {} : { [TAKEN_FROM_ANNOTATION]: from }
}

function recordOf(oldExpiries: readonly string[] | undefined): Written['annotations'] {
  return oldExpiries === undefined ? {} : { [OLD_EXPIRIES_ANNOTATION]: oldExpiries.join() || null }
}

const UNMARKED = { [TAKEN_FROM_ANNOTATION]: null } as const

export function eventsOf({ order, secret, why, over }: CertificateAction): readonly PlannedEvent[] {
  const base = { type: 'Normal', action: 'WriteCertificate' } as const
  if ((order.kind === 'leaf' || order.kind === 'redateAuthority') && over !== undefined) {
    const message = `the certificate in Secret ${secret} was reissued: ${why}`
    return [{ ...base, reason: 'CertificateRenewed', message, occasion: secret }]
  }
  if (order.kind === 'renewAuthority') {
    const message = `the CA in Secret ${secret} keeps its key, and is valid until ${order.notAfter}: ${why}`
    return [{ ...base, reason: 'CertificateRenewed', message, occasion: secret }]
  }
  if (order.kind === 'givenLeaf' && over !== undefined) {
    const message = `Secret ${secret} has a new certificate: ${why}`
    return [{ ...base, reason: 'CertificateRenewed', message, occasion: secret }]
  }
  if (order.kind === 'nextAuthority') {
    const message = `rotating the CA because ${why}: both the old and the new CA are trusted for now`
    return [{ ...base, reason: 'CARotationStarted', message }]
  }
  if (order.kind === 'forgetPrevious') {
    const message = 'only the new CA is trusted from now on'
    return [{ ...base, reason: 'CARotated', message }]
  }
  return []
}
