// A gRPC client with or without a token. Requests and responses use the JSON gateway's format,
// except that keys and values are plain text.

import { fromJson, toJson } from '../../../../member/src/server/client-url/json-messages.ts'
import { Refused, refusalOf } from './etcd-client.ts'
import type { GrpcCall, GrpcClient } from './grpc-client.ts'

export const ACCEPTED = 'accepted'
export const DENIED = '7 etcdserver: permission denied'
export const USER_EMPTY = '3 etcdserver: user name is empty'
export const BAD_TOKEN = '16 etcdserver: invalid auth token'
export const OLD_REVISION = '3 etcdserver: revision of auth store is old'
export const WRONG_PASSWORD = '3 etcdserver: authentication failed, invalid user ID or password'
export const ROOT_PASSWORD = 'the pässword of root'

export type Answer = Readonly<Record<string, unknown>>
export type Grant = readonly [type: 'READ' | 'WRITE' | 'READWRITE', key: string, end?: string]

const PACKAGES: Readonly<Record<string, string>> = { Lock: 'v3lockpb', Election: 'v3electionpb' }
const MESSAGES: Readonly<Record<string, string>> = {
  Compact: 'Compaction',
  Observe: 'Leader',
  RangeStream: 'Range',
}
const BYTES = new Set(['key', 'range_end', 'value'])

/** A streaming call. */
export interface Stream {
  readonly call: GrpcCall
  send(request: object): void
  next(): Promise<Answer>
}

export class Login {
  readonly grpc: GrpcClient
  readonly token: string | undefined

  constructor(grpc: GrpcClient, token?: string) {
    this.grpc = grpc
    this.token = token
  }

  get metadata(): Readonly<Record<string, string>> {
    return this.token === undefined ? {} : { token: this.token }
  }

  /** Returns a login with the same token on another member. */
  at({ grpc }: { readonly grpc: GrpcClient }): Login {
    return new Login(grpc, this.token)
  }

  /**
   * Calls `method`, which has the form `Service/Method`. Rejects with Refused if the call fails.
   */
  async ask(method: string, request: object = {}): Promise<Answer> {
    const { path, encode, decode } = codecOf(method)
    const reply = await this.grpc.ask(path, encode(request), this.metadata)
    if (reply.code !== 0) throw new Refused(reply)
    return method === 'KV/RangeStream' ? {} : decode(reply.bytes!)
  }

  /** Returns ACCEPTED, or the error as `code message`. */
  try(method: string, request: object = {}): Promise<string> {
    return refusalOf(this.ask(method, request))
  }

  open(method: string): Stream {
    const { path, encode, decode } = codecOf(method)
    const call = this.grpc.open(path, this.metadata)
    return {
      call,
      send: (request) => call.send(encode(request)),
      next: async () => decode(await call.next()),
    }
  }

  async logIn(name: string, password = name): Promise<Login> {
    const { token } = await new Login(this.grpc).ask('Auth/Authenticate', { name, password })
    return new Login(this.grpc, String(token))
  }

  /** Adds a user whose password is its name, with a role of that name. */
  async addUser(name: string, grants: readonly Grant[] = []): Promise<void> {
    await this.ask('Auth/UserAdd', { name, password: name })
    await this.ask('Auth/RoleAdd', { name })
    await this.ask('Auth/UserGrantRole', { user: name, role: name })
    for (const grant of grants) await this.grant(name, grant)
  }

  async grant(name: string, [permType, key, end = '']: Grant): Promise<void> {
    await this.ask('Auth/RoleGrantPermission', { name, perm: { permType, key, range_end: end } })
  }

  /** Turns authentication on if it is off, and logs in as root. */
  async asRoot(): Promise<Login> {
    if ((await this.ask('Auth/AuthStatus'))['enabled'] !== true) {
      await this.try('Auth/UserAdd', { name: 'root', password: ROOT_PASSWORD })
      await this.ask('Auth/UserGrantRole', { user: 'root', role: 'root' })
      await this.ask('Auth/AuthEnable')
    }
    return this.logIn('root', ROOT_PASSWORD)
  }
}

export function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

function codecOf(name: string) {
  const [service = '', method = ''] = name.split('/')
  const scope = PACKAGES[service] ?? 'etcdserverpb'
  const isPrefixed = service === 'Auth' && !method.startsWith('Auth')
  const messages = `${scope}.${isPrefixed ? `Auth${method}` : (MESSAGES[method] ?? method)}`
  return {
    path: `/${scope}.${name}`,
    encode: (request: object) => fromJson(`${messages}Request`, JSON.stringify(request, toWire)),
    decode: (bytes: Uint8Array) =>
      JSON.parse(toJson(`${messages}Response`, bytes), fromWire) as Answer,
  }
}

function toWire(field: string, value: unknown): unknown {
  return BYTES.has(field) && typeof value === 'string' ? base64(value) : value
}

function fromWire(field: string, value: unknown): unknown {
  if (!BYTES.has(field) || typeof value !== 'string') return value
  return Buffer.from(value, 'base64').toString()
}
