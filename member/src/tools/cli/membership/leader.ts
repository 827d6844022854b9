// `raftbase leader transfer`.

import { CommandError, type Printed, runClientCommand } from '../client/command.ts'
import type { ClusterClient } from '../../../client/rest-client/cluster-client.ts'
import type { Command } from '../command.ts'
import { readEpoch } from './membership.ts'

/** Returns the exit code. */
export function runTransfer(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags) => ({ target: flags.words[0], ...readEpoch(flags) }),
    run: transfer,
  })
}

/**
 * The request names the leader to replace, so a retry after a lost response does not transfer
 * leadership a second time.
 */
async function transfer(
  cluster: ClusterClient,
  {
    target,
    expectedEpoch,
  }: { readonly target: string | undefined; readonly expectedEpoch: number | undefined },
): Promise<Printed> {
  const { nodes } = await cluster.nodes()
  if (target !== undefined) await mustVote(cluster, target)
  const from = nodes.find(({ status }) => status === 'leader')?.id
  const response = await cluster.change({
    method: 'POST',
    path: '/cluster/leader',
    body: target === undefined ? { from } : { target },
    expectedEpoch,
    // Each attempt delays writes, so a failed one is reported and not retried.
    isTriedOnce: true,
  })
  const { leader, leaderName } = response
  return { json: response, text: `${String(leaderName ?? leader)} leads\n` }
}

/** Refuses a learner, because members may mistake an unreachable one for a voter. */
async function mustVote(cluster: ClusterClient, target: string): Promise<void> {
  const { members } = await cluster.membership()
  const meant = members.filter(({ id, name }) => id === target || name === target)
  if (meant.length === 0 || meant.some(({ role }) => role === 'voter')) return
  const remedy = `promote it first: raftbase member promote ${target} --wait`
  throw new CommandError(`${target} is a learner and has no vote; ${remedy}`)
}
