// Keeps a managed client connected while its certificates, its account and the voters change. New
// certificates and endpoints apply to the next connection, so they interrupt no call.

import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { whyUnreadable } from '../../../../lib/config/text-file.ts'
import { type FileContents, WatchedFiles } from '../../../../lib/config/watched-files.ts'
import type { ClientSettings, ClientStatus } from '../../../../lib/contracts/client-pod.ts'
import { defined } from '../../../../lib/defined.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { systemPrng } from '../../../../lib/prng.ts'
import {
  RpcClient,
  closedError,
  SYSTEM_DEPENDENCIES,
  SYSTEM_RUNNING_TIMES,
} from '../../client/rpc-client.ts'
import { type Credentials, credentialsIn } from '../../client/credentials.ts'
import type { Access } from '../../client/dial.ts'
import { Http2Channel } from '../../client/http2-channel.ts'
import { type Account, withLogin } from '../../client/login.ts'
import { RotatingLogin } from '../../client/rotating-login.ts'
import { WARNING_CODES } from '../../client/warning-codes.ts'
import { TlsHolder } from '../../net/tls/holder.ts'
import type { MemberLogger } from '../embed/logger.ts'
import { listMembers } from '../membership.ts'
import { isHttpUrl } from './client-settings.ts'

const VOTERS_PERIOD_MS = 10_000
const ATTEMPT_MS = 2000
const RETRY_MS = 500
/** Members that start together with the client need a while, which is no reason for a warning. */
const QUIET_MS = 10_000
const ACCOUNT_BYTES_MAX = 4096
/** Every length of the list of endpoints up to ten divides this, so clients spread evenly. */
const FIRST_ENDPOINT_RANGE = 2520

export class ClusterLink implements Access {
  readonly rpc: RpcClient
  /** The reason why the cluster has not been reached yet. It stays undefined once it has been. */
  problem: string | undefined = 'the program is connecting to the cluster'
  readonly currentEndpoints = (): readonly string[] => this.#settings.endpoints
  readonly #settings: ClientSettings
  readonly #log: MemberLogger
  readonly #tls: TlsHolder
  readonly #accountFiles: WatchedFiles
  readonly #ownAccount: Account | undefined
  readonly #channel: Http2Channel
  readonly #login: RotatingLogin | undefined
  readonly #stopped = new AbortController()

  /** `ownAccount` replaces the account in the files. Rejects with CONFIG_INVALID. */
  static async open(
    settings: ClientSettings,
    ownAccount: Account | undefined,
    log: MemberLogger,
  ): Promise<ClusterLink> {
    const { caFile: authorities, certFile: clientCertificate, keyFile: clientKey } = settings
    const unused = { certificate: undefined, key: undefined, revocations: undefined }
    const files = { authorities, clientCertificate, clientKey, ...unused }
    const polling = { clock: systemClock, timers: systemTimers }
    const tls = await TlsHolder.open({ use: 'client', files, isMutual: false, log, ...polling })
    const paths = [settings.userFile, settings.passwordFile].filter((path) => path !== undefined)
    let link: ClusterLink | undefined
    const accountFiles = new WatchedFiles({
      paths: ownAccount === undefined ? paths : [],
      bytesMax: ACCOUNT_BYTES_MAX,
      onChange: (contents) => {
        if (link !== undefined) link.#offerAccount(contents)
      },
      ...polling,
    })
    try {
      await accountFiles.start()
      link = new ClusterLink(settings, { tls, accountFiles, ownAccount, log })
      return link
    } catch (error) {
      tls.stop()
      accountFiles.stop()
      throw error
    }
  }

  private constructor(
    settings: ClientSettings,
    parts: {
      readonly tls: TlsHolder
      readonly accountFiles: WatchedFiles
      readonly ownAccount: Account | undefined
      readonly log: MemberLogger
    },
  ) {
    this.#settings = settings
    this.#log = parts.log
    this.#tls = parts.tls
    this.#accountFiles = parts.accountFiles
    this.#ownAccount = parts.ownAccount
    const channel = new Http2Channel({
      endpoints: settings.endpoints,
      credentials: this.credentials,
      timers: SYSTEM_RUNNING_TIMES.timers,
      first: systemPrng().next(FIRST_ENDPOINT_RANGE),
      areCredentialsRenewed: true,
    })
    this.#channel = channel
    this.#tls.subscribe(() => channel.redirect({ credentials: this.credentials }))
    const account = accountIn(parts.accountFiles.contents)
    this.#login = account && new RotatingLogin(channel, account, SYSTEM_DEPENDENCIES)
    const asUser = this.#login ?? withLogin(channel, parts.ownAccount, SYSTEM_DEPENDENCIES)
    this.rpc = new RpcClient(asUser, SYSTEM_DEPENDENCIES)
  }

  get credentials(): Credentials {
    return credentialsIn(this.#tls.material)
  }

  get account(): Account | undefined {
    return this.#login?.account ?? this.#ownAccount
  }

  get status(): Pick<ClientStatus, 'tls' | 'user'> {
    const client = this.#tls.status
    const tls = Object.keys(client).length === 0 ? undefined : { client }
    return defined({ tls, user: this.account?.name })
  }

  /** Resolves once the cluster has answered, however long that takes. Rejects after `stop`. */
  async reach(): Promise<void> {
    const { signal } = this.#stopped
    const quietUntilMs = systemClock.monotonicMs() + QUIET_MS
    let logged: string | undefined
    for (;;) {
      const failure = await this.#learnVoters()
      signal.throwIfAborted()
      if (failure === undefined) break
      this.problem = `the cluster cannot be reached: ${failure.message}`
      if (this.problem !== logged && systemClock.monotonicMs() >= quietUntilMs) {
        this.#log.warn({ code: WARNING_CODES.noCluster, err: failure }, 'waiting for the cluster')
        logged = this.problem
      }
      await this.rpc.pause(RETRY_MS, signal)
    }
    this.problem = undefined
    void this.#followVoters()
  }

  stop(): void {
    this.#stopped.abort(closedError())
    this.#tls.stop()
    this.#accountFiles.stop()
  }

  async #followVoters(): Promise<void> {
    const { signal } = this.#stopped
    while (!signal.aborted) {
      await this.rpc.pause(VOTERS_PERIOD_MS, signal)
      const err = await this.#learnVoters()
      if (err !== undefined && !signal.aborted)
        this.#log.debug({ err }, 'voters could not be listed')
    }
  }

  /** Resolves with the error, if any. The given endpoints stay, in case every known voter is gone. */
  async #learnVoters(): Promise<Error | undefined> {
    try {
      const call = { timeoutMs: ATTEMPT_MS, signal: this.#stopped.signal }
      const members = await listMembers(this.rpc, call)
      const urls = members.flatMap(({ isLearner, clientUrls }) => (isLearner ? [] : clientUrls))
      const { endpoints } = this.#settings
      // A client that was given https must not send its password in plain text.
      const scheme = new URL(endpoints[0]!).protocol
      const usable = urls.filter((url) => isHttpUrl(url) && url.startsWith(scheme))
      this.#channel.redirect({ endpoints: [...new Set([...usable, ...endpoints])] })
      return undefined
    } catch (error) {
      return error as Error
    }
  }

  #offerAccount(contents: FileContents): void {
    try {
      const account = accountIn(contents)
      if (account !== undefined) this.#login?.offer(account)
      this.#log.info({ user: account?.name }, 'new credentials read')
    } catch (err) {
      this.#log.warn(
        { code: WARNING_CODES.badCertificate, err },
        'new credentials cannot be used, keeping the previous ones',
      )
    }
  }
}

/** `contents` has the user's file and then the password's, or nothing. Throws CONFIG_INVALID. */
function accountIn(contents: FileContents): Account | undefined {
  const [name, password] = Array.from(contents, ([path, { bytes, error }]) => {
    if (bytes !== undefined && bytes.length > 0) return bytes.toString('utf8')
    const reason = error === undefined ? 'is empty' : whyUnreadable(error)
    throw new RaftbaseError('CONFIG_INVALID', `the credentials file ${path} ${reason}`)
  })
  return name === undefined || password === undefined ? undefined : { name, password }
}
