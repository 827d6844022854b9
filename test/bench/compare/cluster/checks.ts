// The checks that a cluster must pass after a load for its figures to count.

import { SpoiledRun, WrongResult } from '../errors.ts'
import type { Status, MemberReader } from '../generator/client.ts'
import type { LoadResult } from '../generator/load.ts'

/** Both arguments hold the statuses of all members, in the same order. */
export function checkNoElection(before: readonly Status[], after: readonly Status[]): void {
  const isSame = before.every(
    ({ term, isLeader }, i) => after[i]?.term === term && after[i].isLeader === isLeader,
  )
  if (!isSame) throw new SpoiledRun('an election')
}

export function checkNoFailure(load: LoadResult): void {
  const failed = load.refused + load.unknown
  if (failed > 0)
    throw new SpoiledRun(`${failed} calls failed, the first with ${load.firstFailure}`)
}

/**
 * Each acknowledged write adds one revision. A write with an unknown outcome may add one, and a
 * refused write adds none.
 */
export function checkRevision(
  grownBy: number,
  writes: { readonly acknowledged: number; readonly unknown: number },
): void {
  const { acknowledged, unknown } = writes
  if (grownBy >= acknowledged && grownBy <= acknowledged + unknown) return
  throw new WrongResult(
    `the revision grew by ${grownBy} with ${acknowledged} writes acknowledged and ${unknown} unknown`,
  )
}

/** Returns the status of each member once it has applied everything that was committed. */
export function currentStatuses(
  members: readonly { readonly client: MemberReader }[],
): Promise<readonly Status[]> {
  return Promise.all(
    members.map(async ({ client }) => {
      await client.get(Buffer.from('ready'))
      return client.status()
    }),
  )
}

export async function checkHashes(
  members: readonly { readonly client: MemberReader }[],
): Promise<void> {
  const revision = Math.min(...(await currentStatuses(members)).map((status) => status.revision))
  const hashes = await Promise.all(members.map(({ client }) => client.hash(revision)))
  if (new Set(hashes).size === 1) return
  throw new WrongResult(`the members' hashes differ at revision ${revision}: ${hashes.join(', ')}`)
}
