// Users and roles of a test's cluster, managed through etcd's JSON gateway as root.

import { prefixEnd } from '../../lib/bytes.ts'
import { eventually } from './eventually.ts'

export const ROOT_LOGIN = { user: 'root', password: 'root-secret' } as const

export interface Login {
  readonly user: string
  readonly password: string
}

/** `key` alone, or every key that begins with `prefix`. */
export type Grant = { readonly may: 'READ' | 'WRITE' | 'READWRITE' } & (
  | { readonly key: string }
  | { readonly prefix: string }
)

export class UserAdmin {
  readonly #url: string
  #isOn = false

  /** `url` is a client URL without TLS. */
  constructor(url: string) {
    this.#url = url
  }

  /** Waits until the cluster can have users: each of its members has to have started. */
  async addRoot(): Promise<void> {
    const add = { name: 'root', password: ROOT_LOGIN.password }
    let last: unknown
    const tryToAdd = (): Promise<true | undefined> =>
      this.call('user/add', add).then(
        () => true,
        (error: unknown) => {
          last = error
          return String(error).includes('already exists') || undefined
        },
      )
    const patience = { everyMs: 50, explain: () => String(last) }
    await eventually('a user root', tryToAdd, patience)
    await this.call('role/add', { name: 'root' })
    await this.call('user/grant', { user: 'root', role: 'root' })
  }

  async turn(to: 'on' | 'off'): Promise<void> {
    await this.call(to === 'on' ? 'enable' : 'disable', {})
    this.#isOn = to === 'on'
  }

  /** With a role of the same name. */
  async addUser(user: string, grants: readonly Grant[]): Promise<Login> {
    const password = `${user}: pä$$ word`
    await this.call('user/add', { name: user, password })
    await this.call('role/add', { name: user })
    for (const grant of grants) await this.grant(user, grant)
    await this.call('user/grant', { user, role: user })
    return { user, password }
  }

  async grant(role: string, grant: Grant): Promise<void> {
    const key = Buffer.from('key' in grant ? grant.key : grant.prefix)
    const end = Buffer.from('key' in grant ? [] : prefixEnd(key))
    const range = { key: key.toString('base64'), range_end: end.toString('base64') }
    await this.call('role/grant', { name: role, perm: { permType: grant.may, ...range } })
  }

  /** Invalidates all of the user's tokens, even if the password stays the same. */
  async setPassword({ user, password }: Login): Promise<void> {
    await this.call('user/changepw', { name: user, password })
  }

  async tokenOf({ user, password }: Login): Promise<string> {
    const answer = await this.#post('authenticate', { name: user, password }, {})
    return (answer as { readonly token: string }).token
  }

  /**
   * Logs in again for each call, because the last change may have invalidated the previous token.
   */
  async call(path: string, body: object): Promise<unknown> {
    const headers = this.#isOn ? { authorization: await this.tokenOf(ROOT_LOGIN) } : {}
    return this.#post(path, body, headers)
  }

  async #post(path: string, body: object, headers: Record<string, string>): Promise<unknown> {
    const request = { method: 'POST', headers, body: JSON.stringify(body) }
    const response = await fetch(`${this.#url}/v3/auth/${path}`, request)
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response.json()
  }
}

export function basic({ user, password }: Login): { readonly authorization: string } {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
}
