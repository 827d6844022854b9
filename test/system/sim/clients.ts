// All clients of a run, as its plan selects them: single-key readers and writers, applications,
// compactions, lease holders, watchers and odd requests. Each has its own random stream.

import { SeededPrng } from '../../../lib/prng.ts'
import { Alarms } from './alarms.ts'
import { Applications } from './applications.ts'
import type { Chronicle } from './checkers/chronicle.ts'
import type { Deadlines } from './checkers/deadlines.ts'
import type { UsersObeyed } from './checkers/users-obeyed.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import { Compactions } from './compactions.ts'
import { ExpiringKeys } from './expiring-keys.ts'
import { FrontEnd } from '../../../member/src/simulator/front-end.ts'
import { LeaseHolders } from './lease-holders.ts'
import { OddRequests } from './odd-requests.ts'
import { Trims } from './trims.ts'
import { Users } from './users.ts'
import { Watchers } from './watchers.ts'
import { Workload } from '../../../member/src/simulator/workload.ts'

interface Client {
  start(): void
  /** Stops sending new requests. */
  stop(): void
}

export class Clients {
  readonly workload: Workload
  readonly applications: Applications
  readonly watchers: Watchers
  readonly trims: Trims
  readonly #busy: readonly Client[]

  constructor(
    cluster: SimCluster,
    chronicle: Chronicle,
    checker: UsersObeyed,
    deadlines: Deadlines,
  ) {
    const { world, plan, history } = cluster
    const { seed, applicationsRestMs, compacts, leases, watches, isOdd } = plan
    const members = (): SimCluster['members'] => cluster.members
    const stream = (number: number): SeededPrng => new SeededPrng(seed + number)
    this.workload = new Workload({
      world,
      prng: cluster.fork(),
      profile: plan.workload,
      history,
      members,
      onResponse: (answer) => cluster.onResponse(answer),
    })
    const compactions = new Compactions({ world, prng: stream(2 ** 45), members })
    this.applications = new Applications({
      world,
      prng: stream(2 ** 49),
      restMs: applicationsRestMs ?? 0,
      members,
    })
    const frontEnd = new FrontEnd({ world, prng: stream(2 ** 50), electionMs: plan.electionMs })
    const leaseHolders = new LeaseHolders({
      world,
      prng: stream(2 ** 50 + 2 ** 49),
      frontEnd,
      members,
      onLease: (news) => cluster.onLease(news),
    })
    this.watchers = new Watchers({
      world,
      prng: stream(2 ** 51),
      frontEnd,
      chronicle,
      keepsHistory: !compacts && plan.trims !== true,
      members,
    })
    const oddRequests = new OddRequests({
      world,
      prng: stream(2 ** 51 + 2 ** 50),
      requestBytesMax: plan.settings.requestBytesMax,
      compacts,
      hasDeadlines: plan.deadlines === true,
      members,
    })
    this.trims = new Trims(cluster, stream(2 ** 48 + 2 ** 44))
    this.#busy = [
      this.workload,
      ...(compacts ? [compactions] : []),
      ...(applicationsRestMs === undefined ? [] : [this.applications]),
      ...(leases ? [leaseHolders] : []),
      ...(watches ? [this.watchers] : []),
      ...(isOdd ? [oddRequests] : []),
      ...(plan.trims === true ? [this.trims] : []),
      ...(plan.deadlines === true
        ? [new ExpiringKeys(cluster, stream(2 ** 47 + 2 ** 45), deadlines)]
        : []),
      // Alarms need the feature level of leases.
      ...(isOdd && leases ? [new Alarms(cluster, stream(2 ** 46 + 2 ** 44))] : []),
      ...(plan.hasUsers
        ? [new Users({ cluster, prng: stream(2 ** 47 + 2 ** 44), frontEnd, checker })]
        : []),
    ]
  }

  start(): void {
    for (const client of this.#busy) client.start()
  }

  stop(): void {
    for (const client of this.#busy) client.stop()
  }
}
