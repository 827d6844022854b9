// Reads a cluster's TLS Secrets and writes the certificates that a plan orders. Secrets are read
// individually by name, and never listed. They are cached for half a minute, unless this process
// writes one.

import type { Clock } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import {
  caSecretName,
  providedCaSecret,
  providedNeeds,
  issuerOf,
  leafName,
  leavesOf,
  type LeafUse,
} from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import {
  CERTIFICATES_SINCE_ANNOTATION,
  belongsTo,
  clusterLabels,
  FIELD_MANAGER,
  isOwnerless,
  OLD_EXPIRIES_ANNOTATION,
  ownersOf,
  ROTATE_ANNOTATION,
  TAKEN_FROM_ANNOTATION,
} from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { SECRETS } from '../api/resource-types.ts'
import { isKubeError, KubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import { readProvidedCa, readProvidedSecrets } from '../pki/provided.ts'
import { ParsedSecrets } from '../pki/parsed-secrets.ts'
import { certificateRequest } from '../resources/certificate-request.ts'
import type { PlannedEvent } from './actions.ts'
import {
  basisOf,
  type CertificateAction,
  contentOf,
  eventsOf,
  isOutdated,
  sourceOf,
  type Written,
} from './certificate-content.ts'
import { observeFormerRequest, observeRequest } from './certificate-request.ts'
import type { SecretFacts, TlsObserved } from './observed.ts'

const READ_AGAIN_MS = 30_000
/** The cache lifetime while the operator waits for the user or cert-manager. */
const READ_WAITING_MS = 3000

interface CacheEntry {
  readonly atMs: number
  /** Identifies the Secrets that were read, because a changed spec may need others. */
  readonly names: string
  /** Certificates are parsed and validated once, not in every reconcile. */
  readonly found: CertificatesFound
}

interface CertificatesFound {
  readonly facts: TlsObserved
  readonly credentials: MemberCredentials | undefined
}

/**
 * The certificate that the operator presents to a cluster's members, and the CAs that it trusts.
 */
interface MemberCredentials {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

interface CertificatesOptions {
  readonly api: KubeApi
  readonly clock: Clock
}

export class Certificates {
  readonly #options: CertificatesOptions
  /** Keyed by the UID of the RaftCluster. */
  readonly #cache = new Map<string, CacheEntry>()
  /** Keyed by the UID of the RaftCluster. */
  readonly #parsed = new Map<string, ParsedSecrets>()
  /** The cert-manager Certificate that was last seen or requested, by the UID of its RaftCluster. */
  readonly #requests = new Map<string, KubeObject>()

  constructor(options: CertificatesOptions) {
    this.#options = options
  }

  /** Returns undefined for a cluster without certificates. */
  async observe(
    cluster: RaftCluster,
    options: {
      /**
       * True if any pod uses TLS. The operator then needs its certificate, whatever the spec says
       * now.
       */
      readonly hasTlsPods: boolean
      readonly signal: AbortSignal
    },
  ): Promise<CertificatesFound | undefined> {
    const uses = usesOf(cluster, options)
    const { uid } = cluster.metadata
    if (uses.length === 0 && !this.#requests.has(uid)) return undefined
    const known = this.#cache.get(uid)
    const isNew = known !== undefined && this.#nowMs() - known.atMs < cacheTtlOf(known.found)
    const isSame = known?.names === namesOf(cluster, uses)
    if (isNew && isSame) return known.found
    const found = await this.#readIfAllowed(cluster, uses, options.signal)
    this.#cache.set(uid, { atMs: this.#nowMs(), names: namesOf(cluster, uses), found })
    return found
  }

  /** Makes the next reconcile read again. The last Certificate stays known, or it could be left over. */
  invalidate(uid: string): void {
    this.#cache.delete(uid)
  }

  forget(uid: string): void {
    this.#cache.delete(uid)
    this.#parsed.delete(uid)
    this.#requests.delete(uid)
  }

  /** Returns the events to emit. Throws a KubeError if the write fails. */
  async write(
    action: CertificateAction,
    cluster: RaftCluster,
    signal: AbortSignal,
  ): Promise<readonly PlannedEvent[]> {
    const { clock } = this.#options
    const { namespace, name, uid } = cluster.metadata
    this.#cache.delete(uid)
    // The basis is often the CA's Secret. It is read once, so that the version that is checked is the one that is used.
    const names = [caSecretName(name), sourceOf(action), basisOf(action)]
    const distinct = [...new Set(names)].filter((secret) => secret !== undefined)
    const secrets = await this.#readEach(namespace, distinct, signal)
    const [caSecret, given, basis] = names.map((secret) =>
      secret === undefined ? undefined : secrets.get(secret),
    )
    const found = { cluster, caSecret, given, basis, nowMs: clock.wallMs() }
    if (isOutdated(action, found)) {
      throw new KubeError('conflict', 'the certificates have changed in the meantime')
    }
    const written = contentOf(action, found)
    if (action.over === undefined) await this.#create(action.secret, written, { cluster, signal })
    else {
      await this.#options.api.patch(
        SECRETS,
        { namespace, name: action.secret },
        { metadata: { annotations: written.annotations }, data: written.data },
        { fieldManager: FIELD_MANAGER, preconditions: action.over, signal },
      )
    }
    return eventsOf(action)
  }

  async #create(
    name: string,
    { data, annotations }: Written,
    { cluster, signal }: { readonly cluster: RaftCluster; readonly signal: AbortSignal },
  ): Promise<void> {
    const { namespace } = cluster.metadata
    await this.#options.api.create(
      SECRETS,
      {
        apiVersion: 'v1',
        kind: 'Secret',
        type: 'kubernetes.io/tls',
        metadata: {
          name,
          namespace,
          labels: clusterLabels(cluster.metadata.name, 'certificates'),
          annotations: withoutNulls(annotations),
          ownerReferences: ownersOf(cluster),
        },
        data,
      },
      { signal },
    )
  }

  /**
   * A missing permission to read Secrets is reported on the cluster and does not fail the
   * reconcile.
   */
  async #readIfAllowed(
    cluster: RaftCluster,
    uses: readonly LeafUse[],
    signal: AbortSignal,
  ): Promise<CertificatesFound> {
    try {
      return await this.#read(cluster, uses, signal)
    } catch (error) {
      if (!isKubeError(error, 'forbidden')) throw error
      return { facts: { forbidden: error.message, leaves: {} }, credentials: undefined }
    }
  }

  async #read(
    cluster: RaftCluster,
    uses: readonly LeafUse[],
    signal: AbortSignal,
  ): Promise<CertificatesFound> {
    const { namespace, name, uid } = cluster.metadata
    const { api, clock } = this.#options
    const get = (secret: string) => this.#get(namespace, secret, signal)
    const needs = providedNeeds(cluster)
    const wanted = issuerOf(cluster) === undefined ? undefined : providedCaSecret(cluster)
    const [request, caSecret, issued, secrets, ...leaves] = await Promise.all([
      observeRequest(cluster, { api, signal }),
      get(caSecretName(name)),
      wanted === undefined ? undefined : get(wanted),
      this.#readEach(namespace, [...new Set(needs.map(({ secret }) => secret))], signal),
      ...uses.map(async (use) => [use, await get(leafName(name, use))] as const),
    ])
    const seen = this.#requests.get(uid)
    const former = await observeFormerRequest(cluster, { caSecret, seen }, { api, signal })
    // A requested Certificate may be created before the next read.
    const last = request ? (request.live ?? certificateRequest(cluster)) : former
    if (last === undefined) this.#requests.delete(uid)
    else this.#requests.set(uid, last)
    const given =
      needs.length === 0
        ? undefined
        : readProvidedSecrets(
            needs.map((need) => ({ need, secret: secrets.get(need.secret) })),
            clock.wallMs(),
          )
    const providedCa = wanted === undefined ? given?.ca : readProvidedCa(wanted, issued)
    const existing = leaves.flatMap(([use, secret]) =>
      secret === undefined ? [] : [[use, secret] as const],
    )
    const own = existing.find(([use]) => use === 'operator')?.[1]
    const parsed = this.#parsed.get(uid) ?? new ParsedSecrets()
    this.#parsed.set(uid, parsed)
    return {
      facts: {
        ...(caSecret === undefined ? {} : { ca: caFactsOf(caSecret, cluster, parsed) }),
        ...defined({ request, formerRequest: former, given: providedCa }),
        ...(given?.leaves === undefined ? {} : { givenLeaves: given.leaves }),
        leaves: Object.fromEntries(
          existing.map(([use, secret]) => [
            use,
            {
              ...headOf(secret, cluster),
              ...takenFrom(secret),
              facts: parsed.leaf(secret, caSecret),
            },
          ]),
        ),
      },
      credentials: own === undefined ? undefined : parsed.credentials(own),
    }
  }

  #get(namespace: string, name: string, signal: AbortSignal): Promise<KubeObject | undefined> {
    return this.#options.api.get(SECRETS, { namespace, name }, { signal })
  }

  async #readEach(
    namespace: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, KubeObject | undefined>> {
    const found = await Promise.all(
      names.map(async (name) => [name, await this.#get(namespace, name, signal)] as const),
    )
    return new Map(found)
  }

  #nowMs(): number {
    return this.#options.clock.monotonicMs()
  }
}

/**
 * Lists the certificates to read. Pods can outlive a spec with TLS, and the operator then reaches
 * them with its existing certificate.
 */
function usesOf(cluster: RaftCluster, { hasTlsPods }: { readonly hasTlsPods: boolean }) {
  const uses = leavesOf(cluster).map(({ use }) => use)
  return hasTlsPods && !uses.includes('operator') ? [...uses, 'operator' as const] : uses
}

function cacheTtlOf({ facts }: CertificatesFound): number {
  const { forbidden, given, givenLeaves = {}, request } = facts
  const leaf = Object.values(givenLeaves).find(({ problem }) => problem !== undefined)
  const anyProblem = forbidden ?? (facts.givenLeaves ? leaf : given)?.problem ?? request?.problem
  return anyProblem === undefined ? READ_AGAIN_MS : READ_WAITING_MS
}

function namesOf(cluster: RaftCluster, uses: readonly LeafUse[]): string {
  return JSON.stringify([providedNeeds(cluster), issuerOf(cluster), uses])
}

function caFactsOf(
  secret: KubeObject,
  cluster: RaftCluster,
  parsed: ParsedSecrets,
): NonNullable<TlsObserved['ca']> {
  const facts = parsed.ca(secret)
  const { annotations } = secret.metadata
  const rotatedFor = annotations?.[ROTATE_ANNOTATION]
  const oldExpiries = annotations?.[OLD_EXPIRIES_ANNOTATION]?.split(',')
  return {
    ...headOf(secret, cluster),
    ...defined({ facts, rotatedFor, oldExpiries }),
    ...takenFrom(secret),
  }
}

/** Drops the removals, which are meaningless in a new object. */
export function withoutNulls(fields: Written['annotations']): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
  )
}

function takenFrom({ metadata }: KubeObject): { readonly takenFrom?: string } {
  const name = metadata.annotations?.[TAKEN_FROM_ANNOTATION]
  return name === undefined ? {} : { takenFrom: name }
}

export function headOf(secret: KubeObject, cluster: RaftCluster): SecretFacts {
  const { uid = '', resourceVersion, annotations } = secret.metadata
  const since = annotations?.[CERTIFICATES_SINCE_ANNOTATION]
  return {
    uid,
    ...defined({ resourceVersion }),
    isOurs: belongsTo(secret, cluster.metadata),
    ...(isOwnerless(secret) ? { isOwnerless: true } : {}),
    ...defined({ since }),
  }
}
