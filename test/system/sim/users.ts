// An administrator turns authentication on and off, and changes passwords and permissions, through
// any member while faults come and go. Meanwhile users log in, put, read and watch. All other
// clients of such a run have every permission.

import type { Prng } from '../../../lib/prng.ts'
import { AUTH_METHODS } from '../../../member/src/server/etcd-api/services/auth.ts'
import { put, range } from '../../../member/src/server/etcd-api/services/kv.ts'
import type { Method } from '../../../member/src/server/etcd-api/service-context.ts'
import { watch } from '../../../member/src/server/etcd-api/services/watch.ts'
import * as auth from '../../../member/src/wire/auth.gen.ts'
import * as kv from '../../../member/src/wire/kv.gen.ts'
import * as watching from '../../../member/src/wire/watch.gen.ts'
import { USER_KEYS, type UsersObeyed } from './checkers/users-obeyed.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import type { FrontEnd } from '../../../member/src/simulator/front-end.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'

const NAMES = ['ann', 'bob']
const WATCH_MS = 4000

type Change = readonly [method: string, request: Uint8Array]

interface UsersOptions {
  readonly cluster: SimCluster
  readonly prng: Prng
  readonly frontEnd: FrontEnd
  readonly checker: UsersObeyed
}

/** A user who has logged in, or tried to. */
interface Session {
  /** `name:password` */
  readonly login: string
  readonly token: string
}

export class Users {
  readonly #options: UsersOptions
  /** The last password that was sent for each user. No password is used twice. */
  readonly #passwords = new Map(NAMES.map((name) => [name, '0']))
  #passwordCount = 0
  #isStopped = false

  constructor(options: UsersOptions) {
    this.#options = options
  }

  start(): void {
    const { world } = this.#options.cluster
    for (const task of [this.#administer(), ...NAMES.map((name) => this.#use(name))]) {
      task.catch((error: unknown) => world.fail(error))
    }
  }

  stop(): void {
    this.#isStopped = true
  }

  /**
   * Repeats each setup step until it is acknowledged or found done, and then makes random changes.
   */
  async #administer(): Promise<void> {
    const { cluster, prng, frontEnd } = this.#options
    const steps = firstSteps()
    for (;;) {
      await cluster.world.sleep(1 + prng.next(steps.length > 0 ? 100 : 1500))
      if (this.#isStopped) return
      const [method, request] = steps[0] ?? this.#someChange()
      const { status } = await frontEnd.unary(this.#via(), AUTH_METHODS[method]!, request)
      if (status?.code === 0 || status?.message.endsWith('already exists') === true) steps.shift()
    }
  }

  #someChange(): Change {
    const { prng } = this.#options
    const name = NAMES[prng.next(NAMES.length)]!
    const rangeEnd = prng.next(3) === 0 ? Buffer.from(USER_KEYS.at(-1)!) : Buffer.alloc(0)
    const keys = { key: this.#key(), rangeEnd }
    const dice = prng.next(20)
    if (dice === 0) return ['AuthDisable', auth.encodeAuthDisableRequest({})]
    if (dice < 5) return ['AuthEnable', auth.encodeAuthEnableRequest({})]
    if (dice < 7) {
      const password = String(++this.#passwordCount)
      this.#passwords.set(name, password)
      const request = { name, password, hashedPassword: '' }
      return ['UserChangePassword', auth.encodeAuthUserChangePasswordRequest(request)]
    }
    if (dice < 14) {
      const request = { role: name, ...keys }
      return ['RoleRevokePermission', auth.encodeAuthRoleRevokePermissionRequest(request)]
    }
    const perm = { ...keys, permType: prng.next(3) }
    return ['RoleGrantPermission', auth.encodeAuthRoleGrantPermissionRequest({ name, perm })]
  }

  async #use(name: string): Promise<void> {
    const { cluster, prng } = this.#options
    let session: Session = { login: 'nobody:', token: 'none' }
    for (;;) {
      await cluster.world.sleep(1 + prng.next(300))
      if (this.#isStopped) return
      const dice = prng.next(10)
      if (dice < 2) session = (await this.#logIn(name)) ?? session
      else if (dice < 4) this.#watch(session)
      else if (dice < 6) await this.#read(session)
      else {
        const request = kv.newPutRequest({ key: this.#key(), value: Buffer.from(session.login) })
        await this.#ask(session, put, kv.encodePutRequest(request))
      }
    }
  }

  async #logIn(name: string): Promise<Session | undefined> {
    const password = this.#passwords.get(name)!
    const request = auth.encodeAuthenticateRequest({ name, password })
    const method = AUTH_METHODS['Authenticate']!
    const { response } = await this.#options.frontEnd.unary(this.#via(), method, request)
    if (response === undefined) return undefined
    return { login: `${name}:${password}`, token: auth.decodeAuthenticateResponse(response).token }
  }

  async #read(session: Session): Promise<void> {
    const { prng, checker } = this.#options
    const key = this.#key()
    const request = kv.newRangeRequest({ key, serializable: prng.next(2) === 0 })
    const answer = await this.#ask(session, range, kv.encodeRangeRequest(request))
    if (answer === undefined) return
    checker.checkRead(
      session.login,
      key.toString(),
      kv.decodeRangeResponse(answer).header!.revision,
    )
  }

  #watch({ login, token }: Session): void {
    const { cluster, frontEnd, checker } = this.#options
    const key = this.#key()
    const message = (bytes: Uint8Array): void => {
      const { header, events } = watching.decodeWatchResponse(bytes)
      if (events.length > 0) checker.checkRead(login, key.toString(), header!.revision)
    }
    const call = frontEnd.open({ via: this.#via(), method: watch, token }, { message, ended() {} })
    if (call === undefined) return
    const value = watching.newWatchCreateRequest({ key })
    call.request(watching.encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }))
    cluster.world.schedule({ delayMs: WATCH_MS, run: () => cluster.world.act(() => call.cancel()) })
  }

  async #ask({ token }: Session, method: Method, request: Uint8Array) {
    return (await this.#options.frontEnd.unary(this.#via(), method, request, token)).response
  }

  #via(): SimMember {
    const { cluster, prng } = this.#options
    return cluster.members[prng.next(cluster.members.length)]!
  }

  #key(): Buffer {
    return Buffer.from(USER_KEYS[this.#options.prng.next(USER_KEYS.length)]!)
  }
}

/** Each user has a role of its own name. */
function firstSteps(): Change[] {
  const steps = ['root', ...NAMES].flatMap((name): Change[] => [
    ['UserAdd', auth.encodeAuthUserAddRequest(auth.newAuthUserAddRequest({ name, password: '0' }))],
    ['RoleAdd', auth.encodeAuthRoleAddRequest({ name })],
    ['UserGrantRole', auth.encodeAuthUserGrantRoleRequest({ user: name, role: name })],
  ])
  return [...steps, ['AuthEnable', auth.encodeAuthEnableRequest({})]]
}
