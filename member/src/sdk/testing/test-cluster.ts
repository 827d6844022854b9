// A running test cluster. It is itself a client of all members, so its methods keep working while
// any minority is stopped.

import { type ClientDependencies, closedError } from '../../client/rpc-client.ts'
import { dial } from '../../client/dial.ts'
import { ConnectedCluster } from '../connect.ts'
import type { EmbeddedMember } from '../embed/member.ts'
import type { TestClock } from './test-clock.ts'
import type { TestMembers } from './test-members.ts'
import type { TimedWork } from './timed-work.ts'

interface ClusterParts {
  readonly members: TestMembers
  readonly clock: TestClock
  readonly work: TimedWork
  readonly dependencies: ClientDependencies
  readonly directory: string
  /** Stops the members, and releases their directory and ports. */
  readonly remove: () => Promise<void>
}

export class TestCluster extends ConnectedCluster {
  readonly clock: TestClock
  /** The client URLs of all members, for `connect` and etcd's clients. A restart keeps them. */
  readonly endpoints: readonly string[]
  /** The URLs of the members' REST APIs. */
  readonly apiUrls: readonly string[]
  /** The temporary directory with the members' data. */
  readonly directory: string
  readonly #parts: ClusterParts
  readonly #clients: ConnectedCluster[] = []
  #closing: Promise<void> | undefined

  /** @internal */
  constructor(parts: ClusterParts) {
    const { configs } = parts.members
    const endpoints = configs.flatMap((config) => config.advertiseClientUrls)
    super(dial(endpoints, {}, parts.dependencies), {})
    this.#parts = parts
    this.clock = parts.clock
    this.endpoints = endpoints
    this.apiUrls = configs.flatMap((config) => config.advertiseApiUrls)
    this.directory = parts.directory
  }

  /**
   * Returns a running member: n1 (the default), n2 or n3.
   * @example
   * await testCluster.member('n2').kv.put('greeting', 'hello')
   */
  member(name = 'n1'): EmbeddedMember {
    return this.#parts.members.member(name)
  }

  /**
   * Returns another client, which follows the test clock and is closed with the cluster.
   * @example
   * const otherInstance = testCluster.connect()
   */
  connect(): ConnectedCluster {
    if (this.#closing !== undefined) throw closedError(undefined, 'the test cluster')
    const client = new ConnectedCluster(dial(this.endpoints, {}, this.#parts.dependencies), {})
    this.#clients.push(client)
    return client
  }

  /**
   * Shuts a member down, and keeps its data and ports.
   * @example
   * await testCluster.stop('n2')
   */
  async stop(name = 'n1'): Promise<void> {
    await this.#parts.members.stop(name)
  }

  /**
   * Starts a member on its data, after stopping it if it runs. Resolves with the new object for it,
   * once it is ready or, without a majority, once it is listening.
   * @example
   * const member = await testCluster.restart('n2')
   */
  async restart(name = 'n1'): Promise<EmbeddedMember> {
    return this.#parts.members.restart(name)
  }

  /**
   * Closes the machines, the clients and the members, and deletes the directory.
   * @example
   * await testCluster.close()
   */
  override close(): Promise<void> {
    this.#parts.work.closeMachines()
    this.#closing ??= this.#close(super.close())
    return this.#closing
  }

  async #close(ownClient: Promise<void>): Promise<void> {
    await Promise.all([ownClient, ...this.#clients.map((client) => client.close())])
    await this.#parts.remove()
  }
}
