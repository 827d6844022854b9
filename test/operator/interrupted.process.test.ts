// Interrupts an operation with two operator processes. The leader is frozen, or reaches its members
// but not the API server, and the other finishes the operation. Requests that the first still has
// in flight must change nothing (F56). CI runs one case of each kind, and the nightly run combines
// every operation with each.

import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { FakeApiServer } from '../support/fake-api-server.ts'
import type { ParsedRequest } from '../support/fake-api-request.ts'
import { IS_NIGHTLY } from '../support/nightly.ts'
import { SimulatedCluster, hasMemberPort } from './support/simulated-cluster.ts'
import { OperatorProcess, plainKubeconfig } from './support/operator-process.ts'
import { tagsOf } from './crash/sim-kubernetes.ts'

const WHAT = 'operators that are cut off in the middle of an operation'
const CAN_RUN = await hasMemberPort(WHAT)
/**
 * A leader must have time to exit between its deadline and the end of the Lease, even on a busy
 * machine.
 */
const QUICK = ['-lease-duration', '6s', '-renew-deadline', '4s', '-retry-period', '300ms']
const TEST_MS = 180_000

let server: FakeApiServer
let cluster: SimulatedCluster
let kubeconfig: { path: string; remove: () => void }
let operators: OperatorProcess[]

interface Operation {
  readonly name: string
  readonly begin: () => void
  /**
   * True once the operation is partly done, so that both the finished and the remaining steps
   * matter.
   */
  readonly isHalfWay: () => boolean
  readonly isOver: () => boolean
}

const OPERATIONS: readonly Operation[] = [
  {
    name: 'growing from three to five',
    begin: () => cluster.change({ replicas: 5 }),
    isHalfWay: () => (cluster.members.raft?.configuration.members.size ?? 0) > 3,
    isOver: () => cluster.isSettledAt(5),
  },
  {
    name: 'replacing a member whose disk is lost',
    begin: () => cluster.kubernetes.lose('demo-1', { withVolume: true }),
    isHalfWay: () => cluster.status.operation?.type === 'Replace',
    isOver: () => cluster.isSettledAt(3) && incarnationOf('demo-1') === 2,
  },
  {
    name: 'rolling out another version',
    begin: () => cluster.change({ version: '0.1.1' }),
    isHalfWay: () => tagsOf(cluster.kubernetes.pods()).includes('0.1.1'),
    isOver: () => cluster.isSettledAt(3) && tagsOf(cluster.kubernetes.pods()).join() === '0.1.1',
  },
]

beforeEach(async () => {
  if (!CAN_RUN) return
  server = await FakeApiServer.start()
  cluster = await SimulatedCluster.start(server.store)
  kubeconfig = plainKubeconfig(server.url)
  operators = []
})

afterEach(async () => {
  if (!CAN_RUN) return
  for (const operator of operators) await operator.end()
  kubeconfig.remove()
  await cluster.stop()
  await server.stop()
})

function incarnationOf(name: string): number | undefined {
  return cluster.status.members?.find((member) => member.name === name)?.incarnation
}

function start(name: string): OperatorProcess {
  const operator = new OperatorProcess({ name, kubeconfig: kubeconfig.path, args: QUICK })
  operators.push(operator)
  return operator
}

/** Starts a healthy cluster of three and two ready operators, of which the first leads. */
async function startAll(): Promise<readonly [OperatorProcess, OperatorProcess]> {
  const one = start('one')
  await eventually('one leads', () => one.isLeading)
  const two = start('two')
  await two.hasStarted()
  cluster.create({ update: { minHealthySeconds: 2 } })
  await eventually('the cluster is healthy', () => cluster.isSettledAt(3))
  return [one, two]
}

/** Returns the operator's write requests, except those for the Lease. */
function changesBy({ identity }: OperatorProcess, from: number): string[] {
  return server.requests
    .slice(from)
    .filter(({ headers }) => (headers['user-agent'] ?? '').includes(identity))
    .filter(({ method, url }) => method !== 'GET' && !url.includes('/leases'))
    .map(({ method, url }) => `${method} ${url}`)
}

function expectUnharmed(): void {
  expect(cluster.violations).toEqual([])
  expect(cluster.members.formedCount).toBe(1)
}

/** Cuts the operator off from the API server. It still reaches every member. */
function cutOff({ identity }: OperatorProcess): void {
  const isOwn = (request: ParsedRequest) => (request.headers['user-agent'] ?? '').includes(identity)
  server.fail(isOwn, { kind: 'hang' })
  server.cutWatches('reset')
}

describe.runIf(CAN_RUN)(
  'two operators, one of which is interrupted during an operation (F56)',
  () => {
    const cut = IS_NIGHTLY ? OPERATIONS : OPERATIONS.slice(2)
    test.each(cut)(
      'a leader cut off from the API server while $name exits before the other operator continues',
      async ({ begin, isHalfWay, isOver }) => {
        const [one, two] = await startAll()
        begin()
        await eventually('it is half-way', isHalfWay)
        cutOff(one)
        await eventually('two leads', () => two.isLeading)
        expect(one.log.findLast(({ level }) => level === 'fatal')?.['err']).toMatchObject({
          code: 'notLeading',
        })
        await eventually('one exits with 1', () => one.exit === 1)
        await eventually('it is over', isOver)
        expectUnharmed()
        expect(two.exit).toBeUndefined()
      },
      TEST_MS,
    )

    // The last test freezes one, too.
    const frozen = IS_NIGHTLY ? OPERATIONS : []
    test.each(frozen)(
      'a leader frozen while $name changes nothing and exits when it resumes after the other has finished',
      async ({ begin, isHalfWay, isOver }) => {
        const [one, two] = await startAll()
        begin()
        await eventually('it is half-way', isHalfWay)
        one.signal('SIGSTOP')
        await eventually('two leads', () => two.isLeading)
        await eventually('it is over', isOver)
        const [requests, changes] = [server.requests.length, cluster.changes.length]
        one.signal('SIGCONT')
        expect(await one.exited).toBe(1)
        expect(changesBy(one, requests)).toEqual([])
        expect(cluster.changes.slice(changes)).toEqual([])
        expectUnharmed()
        expect(two.exit).toBeUndefined()
      },
      TEST_MS,
    )

    test(
      'a membership change that was in flight when its operator froze is refused for its stale epoch',
      async () => {
        const [one, two] = await startAll()
        const held = cluster.holdNext('add')
        cluster.change({ replicas: 5 })
        await eventually('one asks for a learner', () => cluster.heldCount === 1)
        one.signal('SIGSTOP')
        await eventually('two leads', () => two.isLeading)
        const isJoining = () => (cluster.members.raft?.configuration.members.size ?? 0) > 3
        await eventually('two has added it', isJoining)
        cluster.change({ replicas: 3 })
        const isBack = () => cluster.isSettledAt(3) && cluster.members.raft?.removed.size !== 0
        await eventually('two has taken it back', isBack)

        const before = structuredClone(cluster.members.raft!.configuration)
        const count = cluster.changes.length
        held.release()
        await eventually('it arrives', () => cluster.changes.length > count)
        expect(cluster.changes[count]).toMatchObject({
          request: { type: 'add', name: 'demo-3', incarnation: 1 },
          epoch: 0,
          answer: { kind: 'refused', code: 'MEMBERSHIP_CONFLICT' },
        })
        // The epoch causes the refusal. The member does not even check that this ID has been used.
        expect(cluster.changes[count]!.answer).not.toHaveProperty('reason')
        expect(cluster.members.raft!.configuration).toEqual(before)
        one.signal('SIGCONT')
        expect(await one.exited).toBe(1)
        expect(cluster.changes.length).toBe(count + 1)
        expectUnharmed()
      },
      TEST_MS,
    )
  },
)
