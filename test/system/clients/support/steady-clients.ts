// Clients that write all the time and never retry, with the habits of other people's programs. The
// nightly tier adds etcd's real Go client.

import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import { type ClientHttp2Session, connect, constants } from 'node:http2'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { TestProcess } from '../../../support/test-process.ts'

const GO_STEADY = join(
  import.meta.dirname,
  '../../../../node_modules/.cache/raftbase-clients/go-steady',
)
/** A gRPC message that puts the key "a". */
const PUT = Buffer.from([0, 0, 0, 0, 3, 10, 1, 97])
const PAUSE_MS = 5

export function clientUrl({ clientPort }: MemberProcess): string {
  return `http://127.0.0.1:${clientPort}`
}

/** Returns "0", the message of a failure, or undefined if HTTP/2 says that nothing was sent. */
export async function grpcCall(
  session: ClientHttp2Session,
  path: string,
  message: Buffer = PUT,
): Promise<string | undefined> {
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' }
  const call = session.request(headers)
  const seen: Record<string, string> = {}
  for (const event of ['response', 'trailers']) call.on(event, (got) => Object.assign(seen, got))
  await new Promise((resolve) => {
    call.on('error', (error) => (seen['grpc-message'] ??= error.message)).on('close', resolve)
    call.end(message).resume()
  })
  if (call.rstCode === constants.NGHTTP2_REFUSED_STREAM) return undefined
  return seen['grpc-status'] === '0' ? '0' : decodeURIComponent(seen['grpc-message'] ?? 'no status')
}

export class SteadyClients {
  /** The member to which the Service sends new connections. Open connections stay where they are. */
  routedTo: MemberProcess
  readonly #failures: string[] = []
  readonly #written = new Map<MemberProcess, number>()
  readonly #sessions = new Set<ClientHttp2Session>()
  readonly #loops: readonly Promise<void>[]
  readonly #go: TestProcess | undefined
  #isRunning = true

  constructor(members: readonly MemberProcess[]) {
    this.routedTo = members[0]!
    this.#loops = [...members.map((member) => this.#writeByGrpc(member)), this.#writeJson()]
    if (IS_NIGHTLY) this.#go = new TestProcess(GO_STEADY, [members.map(clientUrl).join()])
    onTestFinished(async () => {
      this.#isRunning = false
      for (const session of this.#sessions) session.destroy()
      await this.#go?.kill()
    })
  }

  /** Resolves once this member has served ten more gRPC writes. */
  async servedBy(member: MemberProcess): Promise<void> {
    const count = (): number => this.#written.get(member) ?? 0
    const goal = count() + 10
    await eventually(`writes at ${member.name}`, () => count() >= goal || undefined, {
      explain: () => this.#failures.join('\n'),
    })
  }

  /** Returns the distinct failures. */
  async finish(): Promise<readonly string[]> {
    this.#isRunning = false
    this.#go?.child.stdin!.end()
    await Promise.all(this.#loops)
    const { code = 0, stdout = '', stderr = '' } = (await this.#go?.result()) ?? {}
    const ofGo = (code === 0 ? stdout : stdout + stderr).split('\n').filter((line) => line !== '')
    return [...new Set([...this.#failures, ...ofGo])]
  }

  /** Like Go's round robin, this writes to a member from its handshake until its GOAWAY. */
  async #writeByGrpc(member: MemberProcess): Promise<void> {
    while (this.#isRunning) {
      const session = connect(clientUrl(member))
      // A connection that fails costs no call. One that fails under a call fails that call.
      session.on('error', () => undefined)
      this.#sessions.add(session)
      let hasHandshake = false
      session.once('remoteSettings', () => (hasHandshake = true))
      do {
        if (hasHandshake) this.#count(member, await grpcCall(session, '/etcdserverpb.KV/Put'))
        await sleep(PAUSE_MS)
      } while (this.#isRunning && !session.closed && !session.destroyed)
      session.destroy()
      this.#sessions.delete(session)
    }
  }

  #count(member: MemberProcess, result: string | undefined): void {
    if (result === '0') this.#written.set(member, (this.#written.get(member) ?? 0) + 1)
    else if (result !== undefined) this.#failures.push(`gRPC at ${member.name}: ${result}`)
  }

  async #writeJson(): Promise<void> {
    const agent = new Agent({ keepAlive: true })
    agent.createConnection = () => createConnection(this.routedTo.clientPort, '127.0.0.1')
    while (this.#isRunning) {
      try {
        const sent = request({ agent, host: '127.0.0.1', method: 'POST', path: '/v3/kv/put' })
        const [response] = (await once(sent.end('{"key":"YQ=="}'), 'response')) as [IncomingMessage]
        const body = Buffer.concat(await response.toArray())
        if (response.statusCode !== 200) this.#failures.push(`JSON: ${String(body)}`)
      } catch (error) {
        this.#failures.push(`JSON: ${String(error)}`)
      }
    }
    agent.destroy()
  }
}
