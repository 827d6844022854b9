// `transfer-leader` requests a leadership transfer from the member that currently reports being the
// leader.

import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import type { Status, TransferResult } from '../../../member/src/wire/rest-contract.ts'
import { findCluster, podNamed } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import { LOGIN_FLAGS, MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members, noMemberResponds } from '../members/members.ts'
import { plainText } from '../output.ts'

export const TRANSFER_LEADER: Command = {
  name: 'transfer-leader',
  argument: '[NAME]',
  summary: 'Transfer leadership to another member',
  description:
    'Transfers leadership to another member, and exits once the new leader is confirmed. Writes pause briefly; none is lost.',
  examples: ['demo', 'demo --to demo-2'],
  flags: [
    { name: 'to', value: 'MEMBER', help: 'name or ordinal (default: the most up-to-date voter)' },
    OUTPUT_FLAG,
    ...LOGIN_FLAGS,
  ],
  permissions: MEMBER_PERMISSIONS,
  run,
}

async function run({ api, name, flags, output }: Invocation): Promise<number> {
  const cluster = await findCluster(api, name)
  const members = new Members({ api, cluster, flags, purpose: 'cluster' })
  const pods = await members.pods()
  const to = flags.text('to')
  const target = to === undefined ? undefined : podNamed(pods, to, 'to').name
  const leader = leaderAmong([...(await members.statuses(pods)).values()], members.statusHint)
  const result = { previousLeader: leader.name, leader: leader.name }
  if (target !== leader.name) {
    const response = await members.request(podNamed(pods, leader.name, 'to'), {
      method: 'POST',
      path: '/cluster/leader',
      json: { target },
    })
    const done = await members.json<TransferResult>(response)
    result.leader = done.leaderName ?? done.leader
  }
  const format = flags.text('output')
  const how = result.leader === leader.name ? 'already' : `now, after ${leader.name}`
  if (format === undefined) await output.lines([plainText(`${result.leader} leads ${how}`)])
  else await output.data(result, format)
  return EXIT_CLEAN
}

/** A partitioned leader does not know yet that it was replaced, so the highest term wins. */
function leaderAmong(responses: readonly (Status | Failure)[], hint: string): Status {
  const statuses = responses.flatMap((one) => (isFailure(one) ? [] : [one]))
  if (statuses.length === 0)
    throw noMemberResponds(
      responses.filter((one) => isFailure(one)),
      hint,
    )
  const [leader] = statuses
    .filter(({ role }) => role === 'leader')
    .toSorted((left, right) => (right.term ?? 0) - (left.term ?? 0))
  if (leader !== undefined) return leader
  throw new Failure('refused', `no member that answers is the leader: ${hint}`)
}
