// Converts etcd's database into the state of a member: keys with their history, leases, users and
// roles. Each member of a new cluster converts the file by itself, so the result must depend only
// on the file, in later versions of raftbase too.

import { systemTimers } from '../../../../../lib/clock.ts'
import { quoteGiven } from '../../../../../lib/config/config.ts'
import { toLease, toPermission } from '../../../store/apply/request.ts'
import { LEASES_MAX, StateMachine } from '../../../store/apply/state-machine.ts'
import {
  AUTH_BYTES_MAX,
  type AuthState,
  isValidRange,
  sorted,
} from '../../../store/auth/auth-store.ts'
import type { LeaseGrant } from '../../../store/lease/lessor.ts'
import { StoreImporter } from '../../../store/mvcc/importer.ts'
import type { Store } from '../../../store/mvcc/store.ts'
import { decodeStoredLease, decodeStoredRole, decodeStoredUser } from '../../../wire/backend.gen.ts'
import { decodeAlarmMember } from '../../../wire/maintenance.gen.ts'
import { decodeKeyValue } from '../../../wire/mvcc.gen.ts'
import { isMalformed } from '../../../wire/reader.ts'
import { damaged } from './bolt.ts'
import { type EtcdDatabase, parseRevision, unsupported } from './database.ts'

/**
 * This is the level of the first version that reads etcd's files. It must not follow newer ones.
 */
const IMPORT_LEVEL = 2
const RECORDS_PER_TURN = 4096
const CORRUPT_ALARM = 2
const MEMBERS_LISTED_MAX = 100

export interface ImportOptions {
  /** True if the file has a matching hash, which proves that etcd wrote exactly these bytes. */
  readonly isVerified: boolean
  readonly warn: (text: string) => void
  readonly signal?: AbortSignal | undefined
}

/** The state has no members yet. Rejects with SNAPSHOT_CORRUPT or SNAPSHOT_REFUSED. */
export async function importState(
  database: EtcdDatabase,
  options: ImportOptions,
): Promise<StateMachine> {
  for (const { key } of database.entries('alarm')) {
    if (decode(decodeAlarmMember, key, 'an alarm').alarm !== CORRUPT_ALARM) continue
    options.warn('etcd had raised the alarm CORRUPT, so its members may have held different data')
    break
  }
  return new StateMachine({
    members: [],
    confState: { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
    restored: {
      // A snapshot needs a position above 0, and etcd 3.4 does not record the term.
      index: Math.max(1, database.getNumber('meta', 'consistent_index')),
      term: Math.max(1, database.getNumber('meta', 'term')),
      membershipEpoch: 0,
      removed: [],
      level: IMPORT_LEVEL,
      leases: importLeases(database),
      auth: importAuth(database, options),
      store: await importKeys(database, options),
    },
  })
}

/** The names are only displayed. A member that never published its name appears under its id. */
export function memberNames(database: EtcdDatabase): readonly string[] {
  const names: string[] = []
  for (const { key, value } of database.entries('members')) {
    if (names.length === MEMBERS_LISTED_MAX) break
    names.push(/"name":"([\w.-]{1,253})"/.exec(value.toString())?.[1] ?? key.toString())
  }
  return sorted(names)
}

/** Lets the process handle signals and requests for its progress during a long import. */
export async function yieldTurn(signal: AbortSignal | undefined): Promise<void> {
  await new Promise<void>((resolve) => systemTimers.endOfTurn(resolve))
  signal?.throwIfAborted()
}

async function importKeys(database: EtcdDatabase, options: ImportOptions): Promise<Store> {
  // etcd completes an interrupted compaction when it starts, so a scheduled one counts as done.
  const compactions = ['finishedCompactRev', 'scheduledCompactRev'].map((name) => {
    const value = database.get('meta', name)
    return value === undefined ? -1 : parseRevision(value).main
  })
  const compactRevision = Math.max(...compactions)
  const importer = new StoreImporter()
  let revision = 1
  let nextSub = 0
  let count = 0
  for (const entry of database.entries('key')) {
    const { main, sub, isTombstone } = parseRevision(entry.key)
    const follows =
      main === revision
        ? sub === nextSub
        : sub === 0 && main === Math.max(revision, compactRevision) + 1
    if (!follows && main > compactRevision && !options.isVerified) {
      throw damaged(`changes are missing before revision ${main}`)
    }
    revision = main
    nextSub = sub + 1
    // `etcdutl snapshot restore --bump-revision` leaves an empty record to carry the revision.
    if (entry.value.length === 0 && !isTombstone && main <= compactRevision) continue
    const stored = decode(decodeKeyValue, entry.value, 'a key')
    const agrees = isTombstone
      ? stored.version === 0
      : stored.version > 0 && stored.modRevision === main
    const problem = agrees
      ? importer.add({ ...stored, modRevision: main, lease: toLease(stored.lease) }, sub)
      : 'does not match its revision'
    if (problem !== undefined) {
      const what = `the change at revision ${main} ${problem}`
      throw options.isVerified ? unsupported(what) : damaged(what)
    }
    if (++count % RECORDS_PER_TURN === 0) await yieldTurn(options.signal)
  }
  return importer.finish({ revision, compactRevision })
}

function importLeases(database: EtcdDatabase): readonly LeaseGrant[] {
  const leases: LeaseGrant[] = []
  for (const { key, value } of database.entries('lease')) {
    const stored = decode(decodeStoredLease, value, 'a lease')
    const id = toLease(stored.id)
    if (id !== key.toString('hex') || !Number.isSafeInteger(stored.ttl))
      throw damaged('a lease is malformed')
    if (leases.length === LEASES_MAX) throw unsupported(`it has more than ${LEASES_MAX} leases`)
    leases.push({ id, ttlSeconds: Math.max(1, stored.ttl) })
  }
  return leases
}

export function importAuth(
  database: EtcdDatabase,
  { warn }: Pick<ImportOptions, 'warn'>,
): AuthState | undefined {
  let bytes = 0
  const recordsOf = <Named extends { readonly name: string }>(
    bucket: 'authUsers' | 'authRoles',
    decoder: (bytes: Uint8Array) => Named,
  ): Named[] =>
    Array.from(database.entries(bucket), ({ key, value }) => {
      bytes += key.length + value.length
      if (bytes > AUTH_BYTES_MAX)
        throw unsupported(`its users and roles take more than ${AUTH_BYTES_MAX} bytes`)
      const record = decode(decoder, Uint8Array.from(value), 'a user or a role')
      if (record.name !== key.toString())
        throw damaged('a user or a role is stored under another name')
      return record
    })
  const storedRevision = database.getNumber('auth', 'authRevision')
  // A member takes auth revision 1 to mean that there is nothing to store.
  const revision = Math.max(2, storedRevision)
  const users = recordsOf('authUsers', decodeStoredUser).map((user) => ({
    name: user.name,
    passwordHash: user.passwordHash,
    hasNoPassword: user.options?.noPassword === true,
    passwordRevision: revision,
    roles: sorted(user.roles),
  }))
  const roles = recordsOf('authRoles', decodeStoredRole).map(({ name, permissions: stored }) => {
    // Older versions of etcd accept ranges that newer versions and raftbase refuse.
    const permissions = stored.flatMap((one) => toPermission(one) ?? []).filter(isValidRange)
    if (permissions.length < stored.length) {
      warn(
        `role ${quoteGiven(name)} loses its permissions that have an empty key or an invalid range`,
      )
    }
    return { name, permissions }
  })
  const flag = database.get('auth', 'authEnabled')?.toString('hex') ?? '00'
  if (flag !== '00' && flag !== '01') throw damaged('its authEnabled is malformed')
  const isEnabled = flag === '01'
  if (bytes === 0 && storedRevision <= 1 && !isEnabled) return undefined
  return { isEnabled, revision, disabledRevision: 0, users, roles }
}

function decode<T>(decoder: (bytes: Uint8Array) => T, bytes: Uint8Array, what: string): T {
  try {
    return decoder(bytes)
  } catch (cause) {
    if (!isMalformed(cause)) throw cause
    throw damaged(`${what} is malformed: ${(cause as Error).message}`, cause)
  }
}
