// Validates what users provide in their Secrets: a CA that signs for the cluster, or its members'
// certificates. This happens before anything is copied, and every problem is described, because
// members would only report a failed handshake.

import { createPrivateKey, type X509Certificate } from 'node:crypto'
import { chainFrom, hasSigned } from '../../../lib/pki/chain.ts'
import type { CredentialFile } from '../../../lib/pki/credential-file.ts'
import { contextTag, objectIdentifier, readInside, readOne, TAG } from '../../../lib/pki/der.ts'
import { type Pair, pemOf, readPair as readPairOf, whyWithout } from '../../../lib/pki/pair.ts'
import { contextProblem } from '../../../lib/tls/context-problem.ts'
import { isValidFor } from '../../../lib/tls/validation.ts'
import type { CaCertificateFacts, ProvidedLeafFacts, ProvidedNeed } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import {
  caCertificateFactsOf,
  factsOf,
  fingerprintOf,
  parsePair,
  readCertificates,
  readField,
} from './secret-data.ts'

interface ProvidedCa {
  /** The name of the Secret. */
  readonly secret: string
  readonly certificate?: CaCertificateFacts
  readonly problem?: string
}

export interface Provided {
  /** The result of reading the Secret as a CA. */
  readonly ca: ProvidedCa
  /** Present if the Secrets hold member certificates. */
  readonly leaves?: Readonly<Partial<Record<'peer' | 'server', ProvidedLeafFacts>>>
}

interface ProvidedSecret {
  readonly need: ProvidedNeed
  /** Undefined if the Secret does not exist. */
  readonly secret: KubeObject | undefined
}

const USAGES = {
  server: { oid: '1.3.6.1.5.5.7.3.1', name: 'serverAuth' },
  client: { oid: '1.3.6.1.5.5.7.3.2', name: 'clientAuth' },
} as const
const KEY_USAGE = '2.5.29.15'
const DIGITAL_SIGNATURE = 0x80
/** The limit on intermediates. It exceeds any real chain, and ends any cycle. */
const CHAIN_MAX = 8
/** Every member reads all trusted CAs in each handshake. */
const TRUSTED_CAS_MAX = 64

/** Reads the one or two Secrets from which a cluster's certificates come. */
export function readProvidedSecrets(secrets: readonly ProvidedSecret[], nowMs: number): Provided {
  const kinds = secrets.map(({ secret }) => kindOf(secret))
  const cas = secrets.map(({ need, secret }) => readProvidedCa(need.secret, secret))
  if (kinds.includes('leaf')) {
    const leaves = secrets.map((one) => [one.need.use, readProvidedLeaf(one, nowMs)] as const)
    return { ca: cas[0]!, leaves: Object.fromEntries(leaves) }
  }
  const [one, other] = cas
  if (other !== undefined && one!.secret !== other.secret && kinds.every(isCa)) {
    const problem = `it holds a CA, and so does ${other.secret}: name one of them for both`
    return { ca: { secret: one!.secret, problem } }
  }
  return { ca: cas.find(({ problem }) => problem !== undefined) ?? one! }
}

type Kind = 'authority' | 'leaf' | 'unknown'

function isCa(kind: Kind): boolean {
  return kind === 'authority'
}

function kindOf(secret: KubeObject | undefined): Kind {
  const certificates = secret === undefined ? [] : readCertificates(secret, 'tls.crt')
  if (certificates.length === 0) return 'unknown'
  // The order does not matter, because the chain of a CA contains only other CAs.
  return certificates.every(({ ca }) => ca) ? 'authority' : 'leaf'
}

/** Reads a provided CA, or describes what is wrong with it. */
export function readProvidedCa(secretName: string, secret: KubeObject | undefined): ProvidedCa {
  const name = { secret: secretName }
  if (secret === undefined) return { ...name, problem: MISSING }
  const read = readTls(secret)
  if (read.pair === undefined) return { ...name, problem: read.problems.join('; ') }
  const { chain, keyPem } = read.pair
  if (!chain[0].ca) return { ...name, problem: 'tls.crt is not a CA certificate' }
  const kind = createPrivateKey(keyPem).asymmetricKeyType
  if (kind !== 'ec' && kind !== 'rsa') {
    return { ...name, problem: 'the key is neither EC nor RSA' }
  }
  return { ...name, certificate: caCertificateFactsOf(chain[0]) }
}

const MISSING = 'there is no such Secret'

/** Reports all problems at once, so that the user needs only one correction. */
function readProvidedLeaf({ need, secret }: ProvidedSecret, nowMs: number): ProvidedLeafFacts {
  const name = { secret: need.secret, trusts: [] }
  if (secret === undefined) return { ...name, problem: MISSING }
  const ca = readField(secret, 'ca.crt')
  const { pair, presented, problems: unreadable } = readTls(secret)
  const trusted = ca?.certificates ?? []
  const bundleProblems = trustProblems(ca)
  if (presented === undefined || bundleProblems.length > 0) {
    return { ...name, problem: [...unreadable, ...bundleProblems].join('; ') }
  }
  const [certificate, ...intermediates] = presented
  const problems = [
    ...unreadable,
    ...certificateProblems(certificate, { need, nowMs }),
    ...chainProblems({ certificate, behind: intermediates, trusted, nowMs }),
  ]
  if (problems.length === 0 && pair !== undefined) {
    // OpenSSL itself rejects some material, such as a short key or an outdated digest.
    const material = { cert: pemOf(pair.chain), key: pair.keyPem, ca: pemOf(trusted) }
    const opensslProblem = contextProblem(material)
    if (opensslProblem !== undefined) problems.push(`tls.crt ${opensslProblem}`)
  }
  if (problems.length > 0) return { ...name, problem: problems.join('; ') }
  return {
    secret: need.secret,
    certificate: factsOf(certificate),
    trusts: trustsOf(trusted),
  }
}

interface TlsFields {
  /** Undefined if there is a problem. */
  readonly pair?: Pair
  /** Present whenever there is a certificate to validate, with or without its key. */
  readonly presented?: Pair['chain']
  readonly problems: readonly string[]
}

/** Reads `tls.crt` and `tls.key`, and describes all their problems. */
function readTls(secret: KubeObject): TlsFields {
  const [file, key] = [readField(secret, 'tls.crt'), readField(secret, 'tls.key')]
  if (file === undefined || key === undefined) {
    const missing = [
      ...(file === undefined ? ['tls.crt'] : []),
      ...(key === undefined ? ['tls.key'] : []),
    ]
    return { problems: missing.map((field) => `${field} is missing`) }
  }
  const read = readPairOf({ file, name: 'tls.crt' }, key)
  if (read.ok) return { pair: read.pair, presented: read.pair.chain, problems: [] }
  const problems = read.problems.map(
    ({ part, reason }) => `${part === 'key' ? 'tls.key' : 'tls.crt'} ${reason}`,
  )
  const leaf = file.certificates.find(({ ca }) => !ca)
  const isKeyAtFault = read.problems.every(({ part }) => part === 'key')
  return isKeyAtFault && leaf !== undefined
    ? { presented: chainFrom(leaf, file.certificates), problems }
    : { problems }
}

/** True if the Secret still holds what was validated. */
export function isAsValidated(secret: KubeObject, validated: ProvidedLeafFacts): boolean {
  const pair = parsePair(secret, 'tls')
  if (pair === undefined || fingerprintOf(pair.chain[0]) !== validated.certificate?.sha256) {
    return false
  }
  return trustsOf(readCertificates(secret, 'ca.crt')).join() === validated.trusts.join()
}

function trustsOf(certificates: readonly X509Certificate[]): readonly string[] {
  return [...new Set(certificates.map(fingerprintOf))]
}

function trustProblems(ca: CredentialFile | undefined): readonly string[] {
  if (ca === undefined) return ['ca.crt is missing: add the certificate of the issuing CA']
  const reason = whyWithout('certificate', ca)
  if (reason !== undefined) return [`ca.crt ${reason}`]
  const isTooLong = ca.certificates.length > TRUSTED_CAS_MAX
  return isTooLong ? [`ca.crt has more than ${TRUSTED_CAS_MAX} certificates`] : []
}

/** Lists the problems of the certificate itself. */
function certificateProblems(
  certificate: X509Certificate,
  { need, nowMs }: { readonly need: ProvidedNeed; readonly nowMs: number },
): string[] {
  const problems: string[] = []
  if (certificate.ca) problems.push('tls.crt is a CA certificate, not a member certificate')
  const [from, to] = [certificate.validFromDate, certificate.validToDate]
  if (to.getTime() <= nowMs) problems.push(`tls.crt expired on ${to.toISOString()}`)
  if (from.getTime() > nowMs) problems.push(`tls.crt is not valid before ${from.toISOString()}`)
  const missing = need.hosts.flatMap(({ pattern, names }) => {
    const uncovered = names.filter((host) => !isValidFor(certificate, host))
    return uncovered.length === names.length ? [pattern] : uncovered
  })
  if (missing.length > 0) problems.push(`tls.crt is not valid for ${missing.join(', ')}`)
  // A certificate without extended key usages allows every usage.
  const allowed = certificate.keyUsage as readonly string[] | undefined
  for (const usage of need.usages) {
    const { oid, name } = USAGES[usage]
    if (allowed?.includes(oid) !== false) continue
    const who = usage === 'server' ? 'servers' : need.use === 'peer' ? 'clients' : 'the operator'
    problems.push(`tls.crt is not usable for ${who} (extended key usage ${name})`)
  }
  if (!maySignHandshakes(certificate)) {
    problems.push('tls.crt may not be used for signatures (key usage digitalSignature)')
  }
  return problems
}

/**
 * Checks that the certificate chains to a trusted CA. Like the members, it follows OpenSSL's rules
 * for a partial chain.
 */
function chainProblems(chain: {
  readonly certificate: X509Certificate
  readonly behind: readonly X509Certificate[]
  readonly trusted: readonly X509Certificate[]
  readonly nowMs: number
}): string[] {
  const { certificate, behind: intermediates, trusted, nowMs } = chain
  const isNow = ({ validFromDate, validToDate }: X509Certificate): boolean =>
    validFromDate.getTime() <= nowMs && nowMs < validToDate.getTime()
  const usable = intermediates.filter((one) => one.ca && isNow(one))
  const anchors = trusted.filter(isNow)
  const reached = new Set([certificate])
  for (let length = 0; length <= CHAIN_MAX; length += 1) {
    if (anchors.some((anchor) => [...reached].some((one) => hasSigned(anchor, one)))) return []
    for (const one of usable) {
      if ([...reached].some((below) => hasSigned(one, below))) reached.add(one)
    }
  }
  const last = [...reached].at(-1)!
  const issuer = last.issuer.replaceAll('\n', ', ')
  const what = trusted.some((anchor) => hasSigned(anchor, last)) ? 'a valid' : 'an'
  return [
    `tls.crt does not chain to ${what} issuer in ca.crt: add the current CA certificate of ${issuer}`,
  ]
}

/** RFC 5280 4.2.1.3; a certificate without the extension may do everything. */
function maySignHandshakes({ raw }: X509Certificate): boolean {
  const [body] = readInside(readOne(raw), TAG.sequence)
  const extensions = readInside(body, TAG.sequence).find(({ tag }) => tag === contextTag(3))
  if (extensions === undefined) return true
  const oid = objectIdentifier(KEY_USAGE)
  for (const item of readInside(readOne(extensions.content), TAG.sequence)) {
    const parts = readInside(item, TAG.sequence)
    if (parts[0]?.bytes.equals(oid) !== true) continue
    const bits = readOne(parts.at(-1)!.content).content
    return ((bits[1] ?? 0) & DIGITAL_SIGNATURE) !== 0
  }
  return true
}
