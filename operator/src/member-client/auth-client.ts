// A client for a member's etcd Auth service. It uses gRPC, because the JSON gateway rejects a
// certificate with a common name while auth is on. A change is sent only if this operator process
// is the leader at that moment.

import { unreachable } from '../../../lib/assert.ts'
import type { Timers } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import type { Reply } from '../../../member/src/client/channel.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { CODES } from '../../../member/src/net/grpc/status.ts'
import * as wire from '../../../member/src/wire/auth.gen.ts'
import type { Grant } from '../api/users.ts'
import { CallTimeout } from '../call-timeout.ts'
import { RESPONSE_BYTES_MAX, noResponseOf } from './connections.ts'
import {
  AUTH_READS,
  type AuthResponse,
  type AuthCaller,
  type AuthRefusal,
  type AuthRequest,
} from './member-client.ts'
import type { MemberTrust } from './trust.ts'

/** This is short because a reconcile waits for it, as it does for a member's status. */
const STATUS_TIMEOUT_MS = 2000
/** A member with little CPU needs a while to hash a password. */
const TIMEOUT_MS = 8000

/** After these, the change may still happen. */
const UNKNOWN_STATUSES: ReadonlySet<number> = new Set([
  CODES.canceled,
  CODES.deadlineExceeded,
  CODES.unavailable,
])

/** etcd's clients tell its errors apart by their texts, so these never change. */
const REFUSALS: ReadonlyMap<string, AuthRefusal> = new Map([
  ['etcdserver: user name already exists', 'exists'],
  ['etcdserver: role name already exists', 'exists'],
  ['etcdserver: user name not found', 'noUser'],
  ['etcdserver: authentication failed, invalid user ID or password', 'wrongPassword'],
  ['auth: authentication failed, password was given for no password user', 'noPassword'],
])

/** In etcd's API, the range from a zero byte to a zero byte covers every key. */
const ALL_KEYS = {
  permType: wire.PermissionType.READWRITE,
  key: Uint8Array.of(0),
  rangeEnd: Uint8Array.of(0),
}

/** These are in the order of their numbers on the wire. */
const ACCESSES = ['read', 'write', 'readWrite'] as const

interface AuthClientOptions {
  readonly timers: Timers
  readonly trust: MemberTrust
  /** Throws if this process is not the leader. It is called right before each change. */
  readonly mustLead: () => void
  readonly timeoutMs?: number | undefined
}

export class AuthClient implements AuthCaller {
  readonly #options: AuthClientOptions
  readonly #seriesChannels = new WeakMap<AbortSignal, Http2Channel>()

  constructor(options: AuthClientOptions) {
    this.#options = options
  }

  async call(
    baseUrl: string,
    request: AuthRequest,
    { token, signal, series }: Parameters<AuthCaller['call']>[2],
  ): Promise<AuthResponse> {
    const usualMs = request.type === 'status' ? STATUS_TIMEOUT_MS : TIMEOUT_MS
    const { timers, mustLead, timeoutMs = usualMs } = this.#options
    const [method, message] = callOf(request)
    signal.throwIfAborted()
    if (!AUTH_READS.has(request.type)) mustLead()
    const timeout = new CallTimeout({ timers, timeoutMs, signal })
    let channel: Http2Channel | undefined
    // Closing the channel ends the call, and leaves no connection to a member that hangs.
    timeout.signal.addEventListener('abort', () => channel?.close())
    try {
      const url = new URL(baseUrl)
      channel = series === undefined ? this.#channelTo(url) : this.#channelOf(series, url)
      const reply = await channel.call(`/etcdserverpb.Auth/${method}`, message, { token })
      signal.throwIfAborted()
      if (timeout.hasPassed) return { kind: 'unknown', detail: 'no answer in time' }
      return responseOf(request, reply)
    } catch (error) {
      if (signal.aborted) throw error
      return { kind: 'unknown', detail: noResponseOf(error).detail }
    } finally {
      timeout.cancel()
      if (series === undefined) channel?.close()
    }
  }

  #channelOf(series: AbortSignal, url: URL): Http2Channel {
    const known = this.#seriesChannels.get(series)
    if (known !== undefined) return known
    const channel = this.#channelTo(url)
    this.#seriesChannels.set(series, channel)
    series.addEventListener('abort', () => channel.close())
    return channel
  }

  /** No connection outlasts a call or a series: they are rare, and certificates rotate. */
  #channelTo(url: URL): Http2Channel {
    const { timers, trust } = this.#options
    return new Http2Channel({
      endpoints: [url.origin],
      first: 0,
      credentials: url.protocol === 'https:' ? trust.of(url) : {},
      timers,
      requiresLeader: false,
      messageBytesMax: RESPONSE_BYTES_MAX,
    })
  }
}

function callOf(request: AuthRequest): readonly [method: string, message: Uint8Array] {
  switch (request.type) {
    case 'status':
      return ['AuthStatus', wire.encodeAuthStatusRequest({})]
    case 'login':
      return ['Authenticate', wire.encodeAuthenticateRequest(accountOf(request))]
    case 'getUser':
      return ['UserGet', wire.encodeAuthUserGetRequest({ name: request.user })]
    case 'getRole':
      return ['RoleGet', wire.encodeAuthRoleGetRequest(request)]
    case 'listUsers':
      return ['UserList', wire.encodeAuthUserListRequest({})]
    case 'listRoles':
      return ['RoleList', wire.encodeAuthRoleListRequest({})]
    case 'deleteRole':
      return ['RoleDelete', wire.encodeAuthRoleDeleteRequest(request)]
    case 'grant': {
      const grant = { name: request.role, perm: permissionOf(request.grant) }
      return ['RoleGrantPermission', wire.encodeAuthRoleGrantPermissionRequest(grant)]
    }
    case 'revoke': {
      const range = { role: request.role, ...permissionOf(request.grant) }
      return ['RoleRevokePermission', wire.encodeAuthRoleRevokePermissionRequest(range)]
    }
    case 'addCertificateUser': {
      const user = wire.newAuthUserAddRequest({ name: request.user, options: { noPassword: true } })
      return ['UserAdd', wire.encodeAuthUserAddRequest(user)]
    }
    case 'revokeRole': {
      const { user: name, role } = request
      return ['UserRevokeRole', wire.encodeAuthUserRevokeRoleRequest({ name, role })]
    }
    case 'addRole':
      return ['RoleAdd', wire.encodeAuthRoleAddRequest({ name: request.role })]
    case 'grantAllKeys':
      return [
        'RoleGrantPermission',
        wire.encodeAuthRoleGrantPermissionRequest({ name: request.role, perm: ALL_KEYS }),
      ]
    case 'addUser':
      return ['UserAdd', wire.encodeAuthUserAddRequest(accountOf(request))]
    case 'deleteUser':
      return ['UserDelete', wire.encodeAuthUserDeleteRequest({ name: request.user })]
    case 'setPassword':
      return ['UserChangePassword', wire.encodeAuthUserChangePasswordRequest(accountOf(request))]
    case 'clearPassword': {
      // An empty password sets an empty hash, which no password matches.
      const account = accountOf({ user: request.user, password: '' })
      return ['UserChangePassword', wire.encodeAuthUserChangePasswordRequest(account)]
    }
    case 'grantRole':
      return ['UserGrantRole', wire.encodeAuthUserGrantRoleRequest(request)]
    case 'enable':
      return ['AuthEnable', wire.encodeAuthEnableRequest({})]
    case 'disable':
      return ['AuthDisable', wire.encodeAuthDisableRequest({})]
    default:
      return unreachable(request)
  }
}

function accountOf({ user, password }: { readonly user: string; readonly password: string }) {
  return wire.newAuthUserAddRequest({ name: user, password })
}

function permissionOf({ access, key, rangeEnd }: Grant): wire.Permission {
  return {
    permType: ACCESSES.indexOf(access),
    key: bytesOf(key),
    rangeEnd: bytesOf(rangeEnd),
  }
}

function grantOf({ permType, key, rangeEnd }: wire.Permission): Grant {
  return {
    access: ACCESSES[permType] ?? 'write',
    key: charactersOf(key),
    rangeEnd: charactersOf(rangeEnd),
  }
}

function bytesOf(characters: string): Uint8Array {
  return Uint8Array.from(characters, (character) => character.charCodeAt(0))
}

function charactersOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')
}

/** Throws when the message cannot be decoded. */
function responseOf({ type }: AuthRequest, { status, message, cause }: Reply): AuthResponse {
  if (cause !== undefined) return { kind: 'unknown', detail: noResponseOf(cause).detail }
  if (status.code !== CODES.ok) {
    const detail = status.message || 'it gave no reason'
    if (UNKNOWN_STATUSES.has(status.code)) return { kind: 'unknown', detail }
    return { kind: 'refused', detail, ...defined({ reason: REFUSALS.get(detail) }) }
  }
  if (message === undefined) return { kind: 'unknown', detail: 'its response has no message' }
  switch (type) {
    case 'status': {
      const { enabled, authRevision } = wire.decodeAuthStatusResponse(message)
      return { kind: 'done', isEnabled: enabled, revision: authRevision }
    }
    case 'login':
      return { kind: 'done', token: wire.decodeAuthenticateResponse(message).token }
    case 'getUser':
      return { kind: 'done', roles: wire.decodeAuthUserGetResponse(message).roles }
    case 'listRoles':
      return { kind: 'done', roles: wire.decodeAuthRoleListResponse(message).roles }
    case 'listUsers':
      return { kind: 'done', users: wire.decodeAuthUserListResponse(message).users }
    case 'getRole':
      return { kind: 'done', grants: wire.decodeAuthRoleGetResponse(message).perm.map(grantOf) }
    default:
      return { kind: 'done' }
  }
}
