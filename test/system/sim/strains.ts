// The last liveness check of a run: a cluster that has converged meets one condition under which a
// majority can still commit, and must do so. The conditions are a burst of large writes on narrow
// links, and a slow disk in a bare majority.
//
// The leader must stay through `burst`, which lasts four election timeouts, and through
// `slowLeader`, in which its fsync outlasts the election timeout. In `slowSurvivor` it crashes, and
// a bare majority that includes such a disk must replace it.

import type { Prng } from '../../../lib/prng.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { pick, type Strain } from '../../../member/src/simulator/plan.ts'
import type { Workload } from '../../../member/src/simulator/workload.ts'

const BURST_PUTS = 8
const BURST_VALUE_BYTES = 7000
/** One member's part of the burst occupies its link for this many election timeouts. */
const BURST_ELECTIONS = 4
/**
 * Writes must be acknowledged within this many election timeouts, although each needs several slow
 * steps.
 */
const WRITES_ELECTIONS = 60
const WRITES = 3

export interface StrainOptions {
  readonly cluster: SimCluster
  readonly workload: Workload
  readonly prng: Prng
}

/** Returns true if the cluster was in a state to be tested. It is healthy again afterwards. */
export async function demandProgressUnder(
  strain: Strain,
  options: StrainOptions,
): Promise<boolean> {
  const { cluster } = options
  const { leader } = cluster
  if (leader === undefined) return false
  const { voters, votersOutgoing } = leader.member!.driver.raft.confState
  const followers = cluster.members.filter(
    ({ id, member }) => id !== leader.id && voters.includes(id) && member?.isReady() === true,
  )
  const majority = Math.floor(voters.length / 2) + 1
  const needed = strain === 'slowSurvivor' ? majority : majority - 1
  if (votersOutgoing.length > 0 || voters.length === 1 || followers.length < needed) return false
  cluster.log(`STRAIN ${strain}`)
  const { term } = leader.member!.driver.raft
  if (strain === 'burst') await burst([leader, ...followers], options)
  else if (strain === 'slowLeader') await slowDisk([leader, ...followers.slice(0, needed)], options)
  else await slowDisk(followers.slice(0, needed), options)
  const raft = leader.member?.driver.raft
  if (strain !== 'slowSurvivor' && (raft?.role !== 'leader' || raft.term !== term)) {
    throw new CheckFailure('liveness', `${leader.name} could commit and lost its lead (${strain})`)
  }
  return true
}

/** The burst arrives at the leader, which comes first, or at every follower. */
async function burst(voters: readonly SimMember[], options: StrainOptions): Promise<void> {
  const { cluster, workload, prng } = options
  const { electionMs } = cluster.plan
  cluster.network.bytesPerMs = (BURST_PUTS * BURST_VALUE_BYTES) / (BURST_ELECTIONS * electionMs)
  const targets = prng.next(3) === 0 ? voters.slice(0, 1) : voters.slice(1)
  for (const via of targets) {
    for (let i = 0; i < BURST_PUTS; i++) {
      const client = `burst-${via.name}-${i}`
      void workload.put(via, client, WRITES_ELECTIONS * electionMs, BURST_VALUE_BYTES)
    }
  }
  await demandWrites(voters.at(-1)!, options)
  cluster.network.bytesPerMs = Infinity
}

/** All other members crash, and each fsync of the first survivor outlasts the election timeout. */
async function slowDisk(survivors: readonly SimMember[], options: StrainOptions): Promise<void> {
  const { cluster, prng } = options
  const crashed = cluster.members.filter((member) => member.isUp && !survivors.includes(member))
  for (const member of crashed) member.crash(undefined)
  const { disk } = survivors[0]!
  disk.fsyncDelayMs = pick(prng, [1.2, 2, 3]) * cluster.plan.electionMs
  await demandWrites(survivors.at(-1)!, options)
  disk.fsyncDelayMs = 0
  for (const member of crashed) member.start()
}

async function demandWrites(via: SimMember, { cluster, workload }: StrainOptions): Promise<void> {
  const { world, plan } = cluster
  const limitMs = WRITES_ELECTIONS * plan.electionMs
  const untilMs = world.nowMs + limitMs
  let count = 0
  while (count < WRITES && world.nowMs < untilMs) {
    let outcome: string | undefined
    void workload.put(via, `strain-${via.name}`, limitMs).then(({ type }) => (outcome = type))
    await world.run(untilMs, () => outcome !== undefined)
    if (outcome === 'done') count++
    else await world.run(world.nowMs + plan.electionMs / 4)
    if (world.failure !== undefined) throw world.failure
  }
  if (count === WRITES) return
  const what = `${count} of ${WRITES} writes through ${via.name} within ${limitMs} ms`
  throw new CheckFailure('liveness', `${what}, although a majority can commit`)
}
