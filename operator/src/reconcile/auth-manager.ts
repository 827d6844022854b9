// Observes and executes what `spec.auth` needs: it reads the two Secrets, queries the leader and
// writes the record. Passwords stay in this module, and a plan sees only whether they work.
// Observations are cached for half a minute, unless this process makes a change.

import { unreachable } from '../../../lib/assert.ts'
import type { Clock } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import { AUTH_LEVEL, authRecordName, OPERATOR_USER, type RecordState } from '../api/auth.ts'
import { conditionOf } from '../api/conditions.ts'
import { clusterLabels, FIELD_MANAGER, ownersOf } from '../api/labels.ts'
import { memberBaseUrl } from '../api/member-url.ts'
import { PORTS } from '../api/names.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { SECRETS } from '../api/resource-types.ts'
import { managesUsers } from '../api/users.ts'
import { isKubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import type { AuthCaller } from '../member-client/member-client.ts'
import {
  appliedRecord,
  begunRecord,
  changingRecord,
  endedRecord,
  operatorPasswordIn,
  readRootPassword,
  rootRecordIn,
} from '../pki/passwords.ts'
import { type Action, type AuthAction, describeAction } from './actions.ts'
import { queryAuth, changeAuth, passwordOf, type Passwords, tryPassword } from './auth-calls.ts'
import { headOf, withoutNulls } from './certificates.ts'
import { userDifferences } from './facts/users.ts'
import type {
  AuthObserved,
  AuthReport,
  Observed,
  PodFacts,
  Refusal,
  UsersReport,
} from './observed.ts'
import { PasswordChecks } from './password-checks.ts'

const READ_AGAIN_MS = 30_000
/** The cache lifetime while the operator or the user still has something to do. */
const READ_WAITING_MS = 3000
/** The cache lifetime while declared users differ from the spec. */
const READ_CHANGING_MS = 1000
/**
 * The cache lifetime after a member did not respond, because each such request delays a reconcile.
 */
const READ_SILENT_MS = 10_000
/**
 * How long the last report substitutes for a missing one. An election does not change the users.
 */
const REPORT_TTL_MS = 90_000
/** After a rejection, auth changes pause for this long so that other work can proceed. */
const HELD_MS = 5000
const REFUSAL_TTL_MS = 60_000

type Seen = Pick<Observed, 'cluster' | 'pods' | 'statusCache'> & {
  /** The passwords that declared users should have, by user. */
  readonly userPasswords: ReadonlyMap<string, string>
}

interface Found {
  readonly facts: AuthObserved
  readonly passwords: Passwords
}

interface CacheEntry extends Found {
  /** The serialized `spec.auth` for which this was read. */
  readonly specKey: string
  readonly untilMs: number
  /** When a member sent `facts.report`. Undefined once this process has made a change. */
  readonly reportedAtMs: number | undefined
}

/** The values that a reconcile has read from the Secrets. */
interface AuthSecrets {
  readonly found: Found
  /** `USER:PASSWORD` for the REST API. Without it, the operator relies on its certificate. */
  readonly login: string | undefined
  /** The cached observation of an earlier reconcile, if nothing had to be read. */
  readonly remembered: CacheEntry | undefined
}

interface AuthManagerOptions {
  readonly api: KubeApi
  readonly caller: AuthCaller
  readonly clock: Clock
}

export class AuthManager {
  readonly #options: AuthManagerOptions
  /** These maps are keyed by the UID of the RaftCluster. */
  readonly #cache = new Map<string, CacheEntry>()
  readonly #refusals = new Map<string, Refusal & { readonly atMs: number }>()
  readonly #checks = new Map<string, PasswordChecks>()

  constructor(options: AuthManagerOptions) {
    this.#options = options
  }

  /**
   * Call this before any request to members. Returns undefined for a cluster without `spec.auth`,
   * once auth is off again.
   */
  async read(cluster: RaftCluster, signal: AbortSignal): Promise<AuthSecrets | undefined> {
    const { uid } = cluster.metadata
    const { auth } = cluster.spec
    const isReported = conditionOf(cluster.status.conditions, 'AuthReady') !== undefined
    if (auth === undefined && !isReported && !managesUsers(cluster)) {
      this.forget(uid)
      return undefined
    }
    const known = this.#cache.get(uid)
    const isFresh = known?.specKey === specKeyOf(cluster) && this.#nowMs() < known.untilMs
    const found = isFresh ? known : await this.#readIfAllowed(cluster, signal)
    const { operator } = found.passwords
    const login = operator === undefined ? undefined : `${OPERATOR_USER}:${operator}`
    return { found, login, remembered: isFresh ? known : undefined }
  }

  async observe(secrets: AuthSecrets, seen: Seen, signal: AbortSignal): Promise<AuthObserved> {
    const { cluster } = seen
    const { uid } = cluster.metadata
    let known = secrets.remembered
    const { userPasswords: users } = seen
    if (known === undefined || !areSame(users, known.passwords.users)) {
      const { forbidden, problem, record } = secrets.found.facts
      const facts = defined({ forbidden, problem, record })
      const passwords = { ...secrets.found.passwords, users }
      const found = await this.#withReport({ facts, passwords }, seen, signal)
      const untilMs = this.#nowMs() + cacheTtlOf(cluster, found)
      known = { ...found, specKey: specKeyOf(cluster), untilMs }
      this.#cache.set(uid, known)
    }
    return { ...known.facts, ...defined({ refusal: this.#refusalOf(uid) }) }
  }

  /** Returns undefined on success, and otherwise why the change failed. */
  async change(
    action: AuthAction,
    { metadata: { uid } }: RaftCluster,
    { clients, signal }: { readonly clients: Passwords['clients']; readonly signal: AbortSignal },
  ): Promise<string | undefined> {
    const { caller } = this.#options
    const passwords = defined({ ...this.invalidate(uid), clients })
    const message = await changeAuth(action, { caller, baseUrl: action.baseUrl, passwords, signal })
    if (message !== undefined) {
      this.#refusals.set(uid, { what: describeAction(action), message, atMs: this.#nowMs() })
      return message
    }
    this.#refusals.delete(uid)
    for (const one of action.change.type === 'changeUsers' ? action.change.changes : []) {
      if (one.type !== 'putPassword') continue
      this.#checksOf(uid).noteSet(one.user, passwords.users!.get(one.user)!)
    }
    return undefined
  }

  /** Throws a KubeError if the write fails. */
  async record(
    { secret: name, state, over }: Extract<Action, { type: 'recordAuth' }>,
    cluster: RaftCluster,
    signal: AbortSignal,
  ): Promise<void> {
    const { api } = this.#options
    const { namespace, uid } = cluster.metadata
    const data = recordOf(state, this.invalidate(uid))
    if (over !== undefined) {
      const options = { fieldManager: FIELD_MANAGER, preconditions: over, signal }
      await api.patch(SECRETS, { namespace, name }, { data }, options)
      return
    }
    const labels = clusterLabels(cluster.metadata.name, 'auth')
    const metadata = { name, namespace, labels, ownerReferences: ownersOf(cluster) }
    const secret = { apiVersion: 'v1', kind: 'Secret', type: 'Opaque', metadata }
    await api.create(SECRETS, { ...secret, data: withoutNulls(data) }, { signal })
  }

  /**
   * Invalidates the cache for the next reconcile, and returns the passwords for which the current
   * plan was made.
   */
  invalidate(uid: string): Passwords {
    const known = this.#cache.get(uid)
    if (known === undefined) return {}
    this.#cache.set(uid, { ...known, untilMs: -Infinity, reportedAtMs: undefined })
    return known.passwords
  }

  forget(uid: string): void {
    this.#cache.delete(uid)
    this.#refusals.delete(uid)
    this.#checks.delete(uid)
  }

  async #readIfAllowed(cluster: RaftCluster, signal: AbortSignal): Promise<Found> {
    try {
      return await this.#read(cluster, signal)
    } catch (error) {
      if (!isKubeError(error, 'forbidden')) throw error
      return { facts: { forbidden: error.message }, passwords: {} }
    }
  }

  async #read(cluster: RaftCluster, signal: AbortSignal): Promise<Found> {
    const { namespace, name } = cluster.metadata
    const get = (secret: string) =>
      this.#options.api.get(SECRETS, { namespace, name: secret }, { signal })
    // Read the record first, because a password that was read before it could be mistaken for a new
    // one.
    const secret = await get(authRecordName(name))
    const reference = cluster.spec.auth?.rootCredentialsSecretRef?.name
    const { password: root, problem } =
      reference === undefined
        ? {}
        : readRootPassword({ name: reference, namespace }, await get(reference))
    if (secret === undefined) return { facts: defined({ problem }), passwords: defined({ root }) }
    const head = headOf(secret, cluster)
    const operator = head.isOurs ? operatorPasswordIn(secret) : undefined
    const isBegun = operator !== undefined
    const record = {
      ...head,
      isBegun,
      root: isBegun ? rootRecordIn(secret, root) : 'none',
    } as const
    return { facts: defined({ problem, record }), passwords: defined({ root, operator }) }
  }

  async #withReport(
    { facts, passwords }: Found,
    seen: Seen,
    signal: AbortSignal,
  ): Promise<Found & Pick<CacheEntry, 'reportedAtMs'>> {
    const { spec, metadata } = seen.cluster
    const known = this.#cache.get(metadata.uid)
    const isNeeded =
      spec.auth?.enabled === true || facts.record?.isBegun === true || managesUsers(seen.cluster)
    const pod = isNeeded ? leaderOf(seen) : undefined
    const baseUrl = pod === undefined ? undefined : memberBaseUrl(pod, PORTS.client)
    const isSame =
      known?.passwords.root === passwords.root && known?.passwords.operator === passwords.operator
    const reportedAtMs = isSame ? known?.reportedAtMs : undefined
    const before = reportedAtMs === undefined ? undefined : known?.facts.report
    let silence: string | undefined
    const checks = this.#checksOf(metadata.uid)
    const { userPasswords } = seen
    if (pod !== undefined && baseUrl !== undefined) {
      // The passwords of root and of declared users are never sent without TLS.
      const sent: Passwords =
        pod.isSecure === true ? passwords : defined({ operator: passwords.operator })
      const { caller } = this.#options
      const context = { caller, baseUrl, passwords: sent, signal }
      const response = await queryAuth(context, before)
      if ('isEnabled' in response) {
        const wanted = sent.users ?? new Map<string, string>()
        silence = await checks.refresh(wanted, response, (one) => tryPassword(one, context))
        const { featureLevel } =
          seen.statusCache.find(({ name }) => name === pod.name)?.report ?? {}
        const report = withUsers(
          response,
          defined({ passwords: checks.resultsFor(wanted), featureLevel }),
        )
        const withReport = { ...facts, asked: pod.name, report, ...defined({ silence }) }
        return { facts: withReport, passwords, reportedAtMs: this.#nowMs() }
      }
      silence = `${pod.name}: ${response.silence}`
    }
    const isReusable = reportedAtMs !== undefined && this.#nowMs() - reportedAtMs < REPORT_TTL_MS
    const report =
      isReusable && before
        ? withUsers(before, { passwords: checks.resultsFor(userPasswords) })
        : undefined
    return {
      facts: { ...facts, ...defined({ report, silence }) },
      passwords,
      reportedAtMs: isReusable ? reportedAtMs : undefined,
    }
  }

  #checksOf(uid: string): PasswordChecks {
    const checks = this.#checks.get(uid) ?? new PasswordChecks()
    this.#checks.set(uid, checks)
    return checks
  }

  #refusalOf(uid: string): AuthObserved['refusal'] {
    const refusal = this.#refusals.get(uid)
    if (refusal === undefined) return undefined
    const { what, message, atMs } = refusal
    const ageMs = this.#nowMs() - atMs
    return ageMs < REFUSAL_TTL_MS ? { what, message, isRecent: ageMs < HELD_MS } : undefined
  }

  #nowMs(): number {
    return this.#options.clock.monotonicMs()
  }
}

function withUsers(report: AuthReport, added: Partial<UsersReport>): AuthReport {
  return report.users === undefined ? report : { ...report, users: { ...report.users, ...added } }
}

function areSame(left: Seen['userPasswords'], right: Passwords['users']): boolean {
  return left.size === right?.size && [...left].every(([user, one]) => right.get(user) === one)
}

function specKeyOf({ spec }: RaftCluster): string {
  return JSON.stringify(spec.auth ?? {})
}

/**
 * Returns the pod whose member reports in this reconcile that it leads, is ready and supports auth.
 */
function leaderOf({ pods, statusCache }: Seen): PodFacts | undefined {
  const leading = statusCache
    .filter(({ ageSeconds, report }) => ageSeconds === 0 && report?.role === 'leader')
    .filter(({ report }) => report?.ready === true && (report.featureLevel ?? 0) >= AUTH_LEVEL)
    .toSorted((left, right) => (right.report?.term ?? 0) - (left.report?.term ?? 0))
  return pods.find(({ name }) => name === leading[0]?.name)
}

function cacheTtlOf(cluster: RaftCluster, { facts, passwords }: Found): number {
  const { record, report, silence } = facts
  const { spec } = cluster
  // A user that was removed during an election must lose its access soon after it.
  const differences = report?.users && userDifferences(cluster, report.users)
  if (differences?.some(({ changes }) => changes.length > 0) === true) return READ_CHANGING_MS
  if (silence !== undefined) return READ_SILENT_MS
  if (differences === undefined && managesUsers(cluster)) return READ_WAITING_MS
  if ((report?.users?.passwords?.size ?? 0) < (passwords.users?.size ?? 0)) return READ_WAITING_MS
  const isAsWanted =
    spec.auth?.enabled === true
      ? report?.root === 'accepted' && report.operator === 'accepted' && record?.root === 'same'
      : record?.isBegun !== true
  return isAsWanted ? READ_AGAIN_MS : READ_WAITING_MS
}

function recordOf(state: RecordState, passwords: Passwords) {
  switch (state) {
    case 'begun':
      return begunRecord()
    case 'changing':
      return changingRecord()
    case 'applied':
      return appliedRecord({
        root: passwordOf(passwords, 'root'),
        operator: passwordOf(passwords, 'operator'),
      })
    case 'ended':
      return endedRecord()
    default:
      return unreachable(state)
  }
}
