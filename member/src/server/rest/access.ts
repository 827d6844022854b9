// Authenticates a REST request and checks it against its row of the permission table. The member
// checks keys again at the moment when it reads or writes them.

import { Buffer } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { prefixEnd } from '../../../../lib/bytes.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { AccessRule } from '../../store/auth/permission-table.ts'
import type { MemberNode } from '../../store/node/facade.ts'
import { verifiedCommonName } from '../../net/tls/common-name.ts'
import {
  type AuthNode,
  COMPACT,
  type Principal,
  type Need,
  OWN_WORK,
  ROOT,
  USER,
} from '../../store/node/auth-node.ts'
import type { CallOptions } from '../../store/node/types.ts'
import { parseAuthorization } from './authorization.ts'
import { hasOperator, presentsOperatorCertificate } from './operator-certificate.ts'
import { percentDecode } from './target.ts'

const FIRST_KEY = new Uint8Array(1)

interface AccessRequest {
  readonly rule: AccessRule
  readonly request: IncomingMessage
  /** The key in the path, still percent-encoded. It is empty for a route without one. */
  readonly encodedKey: string
  /** Throws if the query is malformed. */
  readonly query: () => ReadonlyMap<string, string>
}

/** Identifies the user of a request and checks that user's permissions. */
export class RequestAccess {
  readonly #node: MemberNode
  readonly #target: AccessRequest
  /** Undefined until the request is admitted, and while authentication is off. */
  caller: Principal | undefined

  constructor(node: MemberNode, target: AccessRequest) {
    this.#node = node
    this.#target = target
  }

  /**
   * This is false on a member that has not read its log. Such a member knows no users, but it has
   * no keys or membership to reveal either.
   */
  get needsAuthorization(): boolean {
    return this.#target.rule.needs !== 'nothing' && this.#node.access?.isEnabled === true
  }

  /**
   * Call this only if `needsAuthorization`. Rejects with UNAUTHENTICATED, PERMISSION_DENIED,
   * OVERLOADED or TIMEOUT.
   */
  async admit(options: CallOptions): Promise<void> {
    this.caller = this.#isOperator() ? OWN_WORK : await this.#identify(this.#node.access!, options)
  }

  /**
   * Checks the request against the current users, after it has waited for its body or while its
   * response streams.
   */
  refusal(): RaftbaseError | undefined {
    if (!this.needsAuthorization || this.#isOperator()) return undefined
    const caller = this.caller === undefined ? undefined : { ...this.caller, isPinned: false }
    return this.#node.access!.errorOf(caller, needOf(this.#target))
  }

  /**
   * True if `error` may only mean that the users have changed since the request was admitted. The
   * request had no effect in that case.
   */
  isOutdated(error: unknown): boolean {
    if (!(error instanceof RaftbaseError) || error.code !== 'UNAUTHENTICATED') return false
    return (
      this.needsAuthorization &&
      (this.caller === undefined || error.details['reason'] === 'oldRevision')
    )
  }

  /**
   * Rewords a refusal so that it says what to send instead. Other errors are returned unchanged.
   */
  explained(error: unknown): unknown {
    if (!(error instanceof RaftbaseError)) return error
    const { code, details } = error
    if (code !== 'UNAUTHENTICATED' && code !== 'PERMISSION_DENIED') return error
    const message =
      MESSAGES.get(details['reason']) ??
      (code === 'PERMISSION_DENIED' ? DENIAL_MESSAGES[this.#target.rule.needs] : error.message)
    return new RaftbaseError(code, message, { details, cause: error })
  }

  #isOperator(): boolean {
    const { rule, request } = this.#target
    if (rule.operatorPresents === undefined || !hasOperator(this.#node)) return false
    return rule.operatorPresents === 'nothing' || presentsOperatorCertificate(request.socket)
  }

  #identify(access: AuthNode, options: CallOptions): Promise<Principal | undefined> {
    const { headers, socket } = this.#target.request
    const given = parseAuthorization(headers.authorization)
    const need = needOf(this.#target)
    if (given?.type === 'password') return access.admitByPassword(given, need, options)
    return access.admit({ token: given?.token, commonName: verifiedCommonName(socket) }, need)
  }
}

function needOf({ rule, encodedKey, query }: AccessRequest): Need {
  const { needs } = rule
  if (needs === 'root') return ROOT
  if (needs === 'compact') return COMPACT
  if (needs === 'user' || needs === 'nothing') return USER
  try {
    if (needs === 'readPrefix') {
      const prefix = Buffer.from(query().get('prefix') ?? '')
      const key = prefix.length === 0 ? FIRST_KEY : prefix
      return { type: 'read', key, rangeEnd: prefixEnd(prefix) }
    }
    const key = percentDecode(encodedKey, 'key')
    return key.length === 0 ? USER : { type: needs === 'readKey' ? 'read' : 'write', key }
  } catch {
    // The handler hits the same error, and reports it to an authenticated user.
    return USER
  }
}

const MESSAGES: ReadonlyMap<unknown, string> = new Map([
  [
    'userEmpty',
    'authentication is on: send a password (Basic) or a token (Bearer) in Authorization',
  ],
  ['authFailed', 'the user or the password is wrong'],
  ['noPassword', 'the user has no password: present its certificate, and send no Authorization'],
  ['invalidToken', 'the token is unknown here or has expired: log in again'],
  ['oldRevision', 'users or roles have changed since the login: log in again'],
  ['userNotFound', 'there is no such user: root can add one for the common name of a certificate'],
])

const NO_ROLE = 'no role of the user allows this'

const DENIAL_MESSAGES: Readonly<Record<AccessRule['needs'], string>> = {
  nothing: NO_ROLE,
  user: NO_ROLE,
  root: 'only a user with the role root may do this',
  compact: 'only a user with the role root or, from feature level 5, raftbase-compact may compact',
  readKey: 'no role of the user may read this key: root can grant it',
  writeKey:
    'no role of the user may write this key, or read it for a condition or an increment: root can grant it',
  readPrefix:
    'the user may not read every key with this prefix: give a longer one, or have root grant it',
}
