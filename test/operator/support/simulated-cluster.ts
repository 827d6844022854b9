// A simulated RaftCluster behind the fake API server, for real operator processes. The crash
// suite's Kubernetes and members advance on a real timer and respond over real HTTP. Each member
// listens on its own loopback address, at the port that the operator uses. `hasMemberPort` reports
// if that is not possible.

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { withDefaults } from '../../../operator/src/api/defaults.ts'
import { PORTS } from '../../../operator/src/api/names.ts'
import type { RaftClusterStatus } from '../../../operator/src/api/crd-types.gen.ts'
import type {
  ChangeResponse,
  ChangeRequest,
} from '../../../operator/src/member-client/member-client.ts'
import type { Json } from '../../support/fake-api-json.ts'
import type { FakeApiStore, StoredObject } from '../../support/fake-api-store.ts'
import { unavailable } from '../../support/tools.ts'
import { CLUSTER, KEY } from '../crash/scene.ts'
import { SimKubernetes } from '../crash/sim-kubernetes.ts'
import { SimMembers } from '../crash/sim-members.ts'

const STEP_MS = 50
const ORDINALS = [0, 1, 2, 3, 4] as const
const PODS = 'v1/pods'

/** A membership change that a member received. */
export interface RequestedChange {
  readonly request: ChangeRequest
  readonly epoch: number
  readonly answer: ChangeResponse
}

/** The fields of all request bodies. Each request has only those that it needs. */
interface AskedBody {
  readonly name: string
  readonly incarnation: number
  readonly peerUrls: readonly string[]
  readonly together?: readonly string[]
  readonly by: string
  readonly target: string
  readonly level: number
}

/** True if members can be simulated here. Each needs the same port on its own loopback address. */
export async function hasMemberPort(what: string): Promise<boolean> {
  const server = createServer()
  const address = `${randomLoopbackNetwork()}.1`
  const problem = await new Promise<string | undefined>((resolve) => {
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message))
    server.listen(PORTS.api, address, () => resolve(undefined))
  })
  if (problem === undefined) {
    await new Promise<void>((resolve) => server.close(() => resolve()))
    return true
  }
  return unavailable(what, `run on Linux, with port ${PORTS.api} free on ${address} (${problem})`)
}

export class SimulatedCluster {
  readonly store: FakeApiStore
  readonly kubernetes: SimKubernetes
  readonly members: SimMembers
  readonly changes: RequestedChange[] = []
  /** Descriptions of the invariant violations so far. */
  readonly violations: string[] = []
  readonly #network = randomLoopbackNetwork()
  readonly #servers: Server[] = []
  readonly #streams = new Set<ServerResponse>()
  readonly #timer: NodeJS.Timeout
  readonly #stopWatching: () => void
  #lastState = ''
  #hold: { readonly type: ChangeRequest['type']; readonly release: Promise<void> } | undefined
  #heldCount = 0

  private constructor(store: FakeApiStore) {
    this.store = store
    this.kubernetes = new SimKubernetes(store, this.#network)
    this.members = new SimMembers(store, this.kubernetes)
    this.#stopWatching = store.onChange(({ type, collection, object, before }) => {
      const isAsked = type === 'MODIFIED' && object.metadata.deletionTimestamp !== undefined
      if (collection !== PODS || !isAsked) return
      if (before?.metadata.deletionTimestamp === undefined) this.#checkDisruption(object)
    })
    this.#timer = setInterval(() => this.#step(), STEP_MS)
  }

  static async start(store: FakeApiStore): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(store)
    for (const ordinal of ORDINALS) await cluster.#listen(ordinal)
    return cluster
  }

  create(spec: Readonly<Record<string, unknown>> = {}): void {
    this.store.create(CLUSTER, {
      apiVersion: 'raftbase.io/v1alpha1',
      kind: 'RaftCluster',
      metadata: { name: KEY.name },
      spec: structuredClone(withDefaults({ version: '0.1.0', ...spec })) as unknown as Json,
    })
  }

  change(spec: Readonly<Record<string, Json>>): void {
    this.store.patch(CLUSTER, { spec })
  }

  get status(): RaftClusterStatus {
    return (this.store.find(CLUSTER)?.['status'] ?? {}) as unknown as RaftClusterStatus
  }

  /** True if no operation is running and the cluster is healthy at this size. */
  isSettledAt(replicas: number): boolean {
    const { phase, operation, votingMembers, members } = this.status
    const isWhole = votingMembers === replicas && members?.length === replicas
    return isWhole && phase === 'Healthy' && operation === undefined
  }

  /**
   * Holds the next request of this type back from its member until `release` is called, like a slow
   * network.
   */
  holdNext(type: ChangeRequest['type']): { readonly release: () => void } {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#hold = { type, release: promise }
    return { release: resolve }
  }

  /** The number of requests that are being held. */
  get heldCount(): number {
    return this.#heldCount
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    this.#stopWatching()
    for (const server of this.#servers) {
      server.closeAllConnections()
      await new Promise<void>((resolve) => server.close(() => resolve()))
    }
  }

  #step(): void {
    for (const step of this.kubernetes.steps) step()
    this.members.step()
    const { raft, formedCount } = this.members
    this.violations.push(...(raft?.violations.splice(0) ?? []))
    if (formedCount > 1) this.violations.push(`${formedCount} clusters have formed`)
    const state = JSON.stringify([
      raft?.leader,
      raft?.term,
      raft?.configuration.epoch,
      this.#pods(),
    ])
    if (state === this.#lastState) return
    this.#lastState = state
    for (const stream of this.#streams) stream.write('event: status\ndata: {}\n\n')
  }

  #pods(): readonly string[] {
    return this.kubernetes.pods().map(({ metadata }) => metadata.uid)
  }

  /** Checks that a serving pod is deleted only if a majority of the voters remains. */
  #checkDisruption({ metadata }: StoredObject): void {
    const { members } = this
    if (!members.isVoting(metadata.name)) return
    const pods = this.kubernetes.pods()
    const left = pods.filter(
      (pod) =>
        pod.metadata.name !== metadata.name &&
        pod.metadata.deletionTimestamp === undefined &&
        members.isVoting(pod.metadata.name),
    ).length
    const voters = members.raft?.voters.length ?? 0
    if (left > voters / 2) return
    this.violations.push(`${metadata.name} is taken away with ${left} of ${voters} left`)
  }

  async #listen(ordinal: number): Promise<void> {
    const server = createServer((request, response) => {
      this.#answer(ordinal, request, response).catch((error: unknown) => {
        response.destroy(error instanceof Error ? error : new Error(String(error)))
      })
    })
    this.#servers.push(server)
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(PORTS.api, `${this.#network}.${ordinal + 1}`, resolve)
    })
  }

  async #answer(
    ordinal: number,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const url = new URL(request.url ?? '/', `http://${this.#network}.${ordinal + 1}`)
    if (url.pathname === '/v1/status/stream') {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
      this.#streams.add(response)
      response.once('close', () => this.#streams.delete(response))
      return
    }
    const answer = await this.members.status(url.href)
    if (answer.kind === 'silent') {
      request.socket.resetAndDestroy()
      return
    }
    if (url.pathname === '/v1/status') {
      response.end(JSON.stringify(answer.status))
      return
    }
    const asked = requestOf(request.method ?? '', url.pathname, await bodyOf(request))
    await this.#held(asked)
    const epoch = Number(url.searchParams.get('expectedEpoch'))
    const outcome = this.members.change(url.href, asked, epoch)
    this.changes.push({ request: asked, epoch, answer: outcome })
    if (outcome.kind === 'done') {
      response.end('{}')
      return
    }
    response.writeHead(409, { 'content-type': 'application/problem+json' })
    response.end(JSON.stringify({ ...outcome, outcome: outcome.kind }))
  }

  async #held({ type }: ChangeRequest): Promise<void> {
    const hold = this.#hold
    if (hold?.type !== type) return
    this.#hold = undefined
    this.#heldCount += 1
    await hold.release
    this.#heldCount -= 1
  }
}

/**
 * Returns the first three octets of a random loopback network, on which no other process is likely
 * to listen.
 */
export function randomLoopbackNetwork(): string {
  const [first, second] = [Math.random(), Math.random()].map((share) => 2 + Math.floor(share * 250))
  return `127.${first}.${second}`
}

function requestOf(
  method: string,
  path: string,
  body: Readonly<Record<string, unknown>>,
): ChangeRequest {
  const [, , what, id = '', verb] = path.split('/')
  const asked = body as unknown as AskedBody
  const { name, incarnation, peerUrls, together = [], by, target, level } = asked
  if (what === 'finalize') return { type: 'finalize', level }
  if (what === 'leader') return { type: 'transfer', target }
  if (verb === 'promote') return { type: 'promote', ids: [id, ...together] }
  if (verb === 'replace') return { type: 'replace', removed: id, promoted: by }
  if (method === 'DELETE') return { type: 'remove', id }
  return { type: 'add', name, incarnation, peerUrls }
}

async function bodyOf(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  let text = ''
  for await (const chunk of request) text += String(chunk)
  return text === '' ? {} : (JSON.parse(text) as Readonly<Record<string, unknown>>)
}
