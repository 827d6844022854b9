// Reads and writes the Secrets of declared users. They are the only objects that the operator
// writes outside a cluster's namespace. Anybody who may create a RaftCluster chooses their names,
// so a Secret is not even read unless its namespace has agreed.

import type { Clock } from '../../../lib/clock.ts'
import { CREDENTIAL_FILES, LOGIN_FILES } from '../../../lib/contracts/user-credentials.ts'
import { defined } from '../../../lib/defined.ts'
import { caSecretName } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { clusterLabels, FIELD_MANAGER, ownersOf } from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { NAMESPACES, SECRETS } from '../api/resource-types.ts'
import {
  ACCEPT_SECRETS_ANNOTATION,
  type DeclaredUser,
  declaredUsers,
  ISSUED_BY_ANNOTATION,
  issuerNameOf,
  secretKeyOf,
} from '../api/users.ts'
import {
  isKubeError,
  isRefusal,
  KubeError,
  type KubeErrorCode,
  serverMessageOf,
} from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import { newPassword, type ProvidedPassword, readPassword, textOf } from '../pki/passwords.ts'
import { encode, parsePair, readCertificates } from '../pki/secret-data.ts'
import { newLeaf, readCa, readLeaf, trustOf } from '../pki/secrets.ts'
import type { UserSecretAction } from './actions.ts'
import { headOf, withoutNulls } from './certificates.ts'
import type { UserSecretFacts } from './observed.ts'

const READ_AGAIN_MS = 30_000
/** The cache lifetime while a person has something to do. */
const READ_WAITING_MS = 10_000
/** A write that the API server has refused is repeated after this time. */
const RETRY_MS = 10_000
/** A write that has timed out waits longer, or it would always come before the others again. */
const RETRY_SLOW_MS = 60_000
/** These failures say nothing about the Secret's namespace, and the next reconcile starts afresh. */
const RACES: ReadonlySet<KubeErrorCode> = new Set([
  'conflict',
  'alreadyExists',
  'notFound',
  'aborted',
  'notLeading',
])
/** The reads of a hundred Secrets must not fill the queue that all clusters share. */
const READS_AT_ONCE = 10
const DETAIL_LENGTH_MAX = 300

interface CacheEntry {
  readonly untilMs: number
  /** The users that the spec gave the Secret to when it was read, with their passwords' sources. */
  readonly specKey: string
  /** The password that the Secret should hold. Facts hold no passwords. */
  readonly login?: { readonly user: string; readonly password: string }
  readonly facts: Omit<UserSecretFacts, 'refusal'>
  readonly refusal?: Omit<NonNullable<UserSecretFacts['refusal']>, 'isRecent'> & { untilMs: number }
}

interface Reading {
  readonly cluster: RaftCluster
  readonly signal: AbortSignal
  /** Several Secrets may share a namespace, which is then read once. */
  readonly consents: Map<string, Promise<boolean>>
}

export class UserSecrets {
  readonly #api: KubeApi
  readonly #clock: Clock
  /** The keys are the UID of the RaftCluster, and then `NAMESPACE/NAME` of the Secret. */
  readonly #caches = new Map<string, Map<string, CacheEntry>>()

  constructor({ api, clock }: { readonly api: KubeApi; readonly clock: Clock }) {
    this.#api = api
    this.#clock = clock
  }

  /** The operator cannot list Secrets, so the status tells it which ones former users had. */
  async observe(
    cluster: RaftCluster,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, UserSecretFacts> | undefined> {
    const users = new Map<string, readonly DeclaredUser[]>()
    for (const { secret } of cluster.status.users ?? []) if (secret) users.set(secret, [])
    for (const user of declaredUsers(cluster)) {
      if (user.secret) users.set(user.secret, [...(users.get(user.secret) ?? []), user])
    }
    const before = this.#caches.get(cluster.metadata.uid)
    this.forget(cluster.metadata.uid)
    if (users.size === 0) return undefined
    const cache = new Map([...(before ?? [])].filter(([secret]) => users.has(secret)))
    this.#caches.set(cluster.metadata.uid, cache)
    const due = [...users].filter(([secret, entries]) => {
      const known = cache.get(secret)
      return known?.specKey !== specKeyOf(entries) || this.#nowMs() >= known.untilMs
    })
    const reading = { cluster, signal, consents: new Map() }
    for (let first = 0; first < due.length; first += READS_AT_ONCE) {
      const reads = due.slice(first, first + READS_AT_ONCE).map(async ([secret, entries]) => {
        const known = cache.get(secret)
        const { found, ...ofSecret } = await this.#read(secret, known?.facts.live, reading)
        const user = entries.find(({ name }) => name === ofSecret.live?.user) ?? entries[0]
        const own = ofSecret.live?.isOurs === true ? found : undefined
        const { login, ...ofPassword } = user ? await this.#readLogin(user, own, reading) : {}
        const facts = { ...ofSecret, ...ofPassword }
        const isSettled = own !== undefined && facts.passwordProblem === undefined
        const untilMs = this.#nowMs() + (isSettled ? READ_AGAIN_MS : READ_WAITING_MS)
        const specKey = specKeyOf(entries)
        const isSame = known?.specKey === specKey && known.facts.live === facts.live
        const refusal = isSame ? known.refusal : undefined
        cache.set(secret, { untilMs, specKey, facts, ...defined({ login, refusal }) })
      })
      await Promise.all(reads)
    }
    return new Map(Array.from(cache, ([secret, entry]) => [secret, this.#factsOf(entry)]))
  }

  /** Returns the passwords that declared users should have, as far as `observe` has found them. */
  passwordsOf(uid: string): ReadonlyMap<string, string> {
    const entries = [...(this.#caches.get(uid)?.values() ?? [])]
    // The copy of a supplied password is not enforced, because others can write it.
    const usable = entries.filter(({ facts }) => facts.passwordProblem === undefined)
    return new Map(usable.flatMap(({ login }) => (login ? [[login.user, login.password]] : [])))
  }

  /**
   * A refusal is remembered for the status and returned, because a quota or a policy in one
   * application's namespace must not hold up the cluster or another user. Other failures throw,
   * and a timeout is remembered too.
   */
  async write(
    action: UserSecretAction,
    cluster: RaftCluster,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const cache = this.#caches.get(cluster.metadata.uid)
    const { specKey = '', facts = {}, login } = cache?.get(action.secret) ?? {}
    const outdated = { specKey, facts, untilMs: -Infinity }
    cache?.set(action.secret, outdated)
    try {
      await this.#write(action, login?.password, { cluster, signal, consents: new Map() })
      return undefined
    } catch (error) {
      if (!isKubeError(error) || RACES.has(error.code)) throw error
      const detail = detailOf(error)
      const reason = error.refusal === 'permissionMissing' ? 'Forbidden' : 'Rejected'
      const untilMs = this.#nowMs() + (isRefusal(error) ? RETRY_MS : RETRY_SLOW_MS)
      cache?.set(action.secret, { ...outdated, refusal: { reason, detail, untilMs } })
      if (!isRefusal(error)) throw error
      return detail
    }
  }

  forget(uid: string): void {
    this.#caches.delete(uid)
  }

  async #write(
    action: UserSecretAction,
    known: string | undefined,
    reading: Reading,
  ): Promise<void> {
    const { cluster, signal } = reading
    const key = secretKeyOf(action.secret)
    // The consent that the plan saw may be half a minute old.
    if (!(await this.#isAccepted(key.namespace, reading))) return
    if (action.type === 'deleteUserSecret') {
      await this.#api.delete(SECRETS, key, { preconditions: action.over, signal })
      return
    }
    const { name, namespace } = cluster.metadata
    const ca = await this.#api.get(SECRETS, { namespace, name: caSecretName(name) }, { signal })
    if (ca === undefined || readCa(ca) === undefined) {
      throw new KubeError('conflict', "the cluster's CA is missing")
    }
    const user = declaredUsers(cluster).find((one) => one.name === action.leaf.commonName)
    const password = known ?? (isGenerated(user) ? newPassword() : undefined)
    const data = {
      ...newLeaf(ca, action.leaf, this.#clock.wallMs()),
      ...trustOf(ca),
      [CREDENTIAL_FILES.endpoints]: encode(action.endpoints),
      [CREDENTIAL_FILES.user]: encode(action.leaf.commonName),
      [LOGIN_FILES.username]: encode(action.leaf.commonName),
      [LOGIN_FILES.password]: password === undefined ? null : encode(password),
    }
    const annotations = { [ISSUED_BY_ANNOTATION]: issuerNameOf(cluster) }
    if (action.over !== undefined) {
      const options = { fieldManager: FIELD_MANAGER, preconditions: action.over, signal }
      await this.#api.patch(SECRETS, key, { metadata: { annotations }, data }, options)
      return
    }
    // An owner must be in the same namespace, or the garbage collector deletes the Secret at once.
    const ownerReferences = key.namespace === namespace ? ownersOf(cluster) : []
    const metadata = { ...key, labels: clusterLabels(name, 'user'), annotations, ownerReferences }
    const secret = { apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', metadata }
    await this.#api.create(SECRETS, { ...secret, data: withoutNulls(data) }, { signal })
  }

  /**
   * The user's own Secret is the only record of a generated password, so one that outlives its
   * cluster stays in force. It also keeps the last supplied password while the source is unusable.
   */
  async #readLogin(
    user: DeclaredUser,
    own: KubeObject | undefined,
    reading: Reading,
  ): Promise<
    Pick<CacheEntry, 'login'> & Pick<UserSecretFacts, 'isPasswordOutdated' | 'passwordProblem'>
  > {
    const { name } = user
    // A renamed user must not inherit the password, because a leak is the reason to rename.
    const isSameUser = own !== undefined && textOf(own, CREDENTIAL_FILES.user) === name
    const stored = isSameUser
      ? readPassword(name, secretKeyOf(user.secret ?? ''), own).password
      : undefined
    const supplied = await this.#readSupplied(user, reading)
    const password = user.password && (supplied?.password ?? stored)
    const isMissing = password === undefined && isGenerated(user)
    return defined({
      login: password === undefined ? undefined : { user: name, password },
      isPasswordOutdated: isMissing || password !== stored || undefined,
      passwordProblem: supplied?.problem,
    })
  }

  async #readSupplied(
    user: DeclaredUser,
    { cluster, signal }: Reading,
  ): Promise<ProvidedPassword | undefined> {
    if (user.password?.secretRef === undefined) return undefined
    const key = { namespace: cluster.metadata.namespace, name: user.password.secretRef.name }
    try {
      return readPassword(user.name, key, await this.#api.get(SECRETS, key, { signal }))
    } catch (error) {
      if (!isKubeError(error, 'forbidden')) throw error
      const message = `the operator may not read Secret ${key.name} (${detailOf(error)}): add ${key.namespace} to rbac.secrets.namespaces of its chart`
      return { problem: { reason: 'SecretMissing', message } }
    }
  }

  async #read(
    secret: string,
    before: UserSecretFacts['live'],
    reading: Reading,
  ): Promise<Pick<UserSecretFacts, 'barrier' | 'live'> & { readonly found?: KubeObject }> {
    const { cluster, signal } = reading
    const key = secretKeyOf(secret)
    try {
      if (!(await this.#isAccepted(key.namespace, reading))) {
        return { barrier: { reason: 'SecretNotAccepted', detail: '' } }
      }
      const found = await this.#api.get(SECRETS, key, { signal })
      if (found === undefined) return {}
      const { uid, resourceVersion } = found.metadata
      const isSame = before?.uid === uid && before?.resourceVersion === resourceVersion
      return { found, live: before !== undefined && isSame ? before : liveOf(found, cluster) }
    } catch (error) {
      if (!isKubeError(error, 'forbidden')) throw error
      return { barrier: { reason: 'Forbidden', detail: detailOf(error) } }
    }
  }

  #isAccepted(name: string, { cluster, signal, consents }: Reading): Promise<boolean> {
    if (name === cluster.metadata.namespace) return Promise.resolve(true)
    const consent =
      consents.get(name) ??
      this.#api.get(NAMESPACES, { namespace: '', name }, { signal }).then((namespace) => {
        const listed = namespace?.metadata.annotations?.[ACCEPT_SECRETS_ANNOTATION] ?? ''
        return listed.split(/[\s,]+/).includes(issuerNameOf(cluster))
      })
    consents.set(name, consent)
    return consent
  }

  #factsOf({ facts, refusal }: CacheEntry): UserSecretFacts {
    if (refusal === undefined) return facts
    const { reason, detail, untilMs } = refusal
    return { ...facts, refusal: { reason, detail, isRecent: this.#nowMs() < untilMs } }
  }

  #nowMs(): number {
    return this.#clock.monotonicMs()
  }
}

function specKeyOf(users: readonly DeclaredUser[]): string {
  return JSON.stringify(users.map(({ name, password }) => [name, password]))
}

function isGenerated(user: DeclaredUser | undefined): boolean {
  return user?.password !== undefined && user.password.secretRef === undefined
}

function liveOf(secret: KubeObject, cluster: RaftCluster): NonNullable<UserSecretFacts['live']> {
  const head = headOf(secret, cluster)
  const { namespace, annotations } = secret.metadata
  const isIssuedHere = annotations?.[ISSUED_BY_ANNOTATION] === issuerNameOf(cluster)
  const isOurs = isIssuedHere && (head.isOurs || namespace !== cluster.metadata.namespace)
  if (!isOurs) return { ...head, isOurs, facts: { hosts: [], trusts: [] } }
  try {
    const user = textOf(secret, CREDENTIAL_FILES.user)
    const certificate = parsePair(secret, 'tls')?.chain[0]
    return defined({
      ...head,
      isOurs,
      facts: readLeaf(secret, readCertificates(secret, CREDENTIAL_FILES.ca)),
      user: certificate?.subject === `CN=${user}` ? user : undefined,
      endpoints: textOf(secret, CREDENTIAL_FILES.endpoints),
    })
  } catch (error) {
    // Other people can write this Secret. If its contents could fail a reconcile, they would stop
    // all work on the cluster, even the removal of their own user. So it is issued again.
    const problem = `it cannot be read (${String(error)})`
    return { ...head, isOurs, facts: { hosts: [], trusts: [], problem } }
  }
}

function detailOf(error: KubeError): string {
  return serverMessageOf(error).slice(0, DETAIL_LENGTH_MAX)
}
