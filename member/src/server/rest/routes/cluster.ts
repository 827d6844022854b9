// The routes below /cluster that describe the members and the leader, transfer leadership, finalize
// an upgrade and activate a state machine.

import { ACTIVATE_MACHINE_PATH } from '../../../../../lib/contracts/application.ts'
import { defined } from '../../../../../lib/defined.ts'
import { RaftbaseError, hasCode } from '../../../../../lib/errors.ts'
import type { NodeInfo } from '../../../store/node/types.ts'
import type { MemberNode } from '../../../store/node/facade.ts'
import { parseJsonBodies } from '../body.ts'
import {
  ActivateMachineRequestSchema,
  type Cluster,
  FinalizeRequestSchema,
  type FinalizeResult,
  type Nodes,
  TransferRequestSchema,
  type TransferResult,
} from '../../../wire/rest-contract.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { CHANGE_PROBLEMS, CHANGE_QUERY, json, NO_QUERY, problems } from './schemas.ts'
import { invalid } from '../validation.ts'

const GET_CLUSTER = {
  operationId: 'getCluster',
  summary: 'Get the ids, term, leader and revision',
  querystring: NO_QUERY,
  response: { 200: json('Cluster', 'The cluster as this member sees it.') },
}

const GET_NODES = {
  operationId: 'getNodes',
  summary: 'List the members known to this member',
  querystring: NO_QUERY,
  response: { 200: json('Nodes', 'The members, by name.') },
}

const TRANSFER = {
  operationId: 'transferLeader',
  summary: 'Transfer leadership and wait for the new leader (leader only)',
  querystring: CHANGE_QUERY,
  body: TransferRequestSchema,
  response: { 200: json('TransferResult', 'The new leader.'), ...CHANGE_PROBLEMS },
}

const FINALIZE = {
  operationId: 'finalize',
  summary: "Raise the cluster's feature level, which rules out a rollback to an older version",
  querystring: CHANGE_QUERY,
  body: FinalizeRequestSchema,
  response: {
    200: json(
      'FinalizeResult',
      'The cluster is at this level or higher. The request is idempotent.',
    ),
    ...CHANGE_PROBLEMS,
    ...problems(507),
  },
}

const ACTIVATE_MACHINE = {
  operationId: 'activateMachine',
  summary: "Activate new rules of a state machine through this member's program",
  querystring: CHANGE_QUERY,
  body: ActivateMachineRequestSchema,
  response: {
    200: json(
      'ActivateMachineResult',
      'These rules or newer ones are active. The request is idempotent.',
    ),
    ...CHANGE_PROBLEMS,
    ...problems(507),
  },
}

export async function clusterRoutes(app: TypedApp, services: Services): Promise<void> {
  const { node, application } = services
  parseJsonBodies(app, services)

  app.get('/cluster', { schema: GET_CLUSTER }, () => clusterOf(node))

  app.get('/cluster/nodes', { schema: GET_NODES, config: { isProbe: true } }, () => nodesOf(node))

  app.post('/cluster/leader', { schema: TRANSFER }, async (request): Promise<TransferResult> => {
    const options = request.callOptions()
    const { target, from } = request.body
    const chosen = target === undefined ? undefined : findVoter(node.nodes(), target)
    mustBeEpoch(node, request.query.expectedEpoch)
    const { leader, memberId } = node.status()
    // If this member leads in place of `from`, the transfer has already happened.
    const isDone = target === undefined && from !== undefined && from !== memberId
    if (isDone && leader !== undefined && leader === memberId) return leaderFields(node, leader)
    try {
      return leaderFields(node, await node.mustServe().transferLeader(chosen?.id, options))
    } catch (error) {
      throw hasCode(error, 'NOT_LEADER') ? notLeader(node, error) : error
    }
  })

  app.post('/cluster/finalize', { schema: FINALIZE }, async (request): Promise<FinalizeResult> => {
    const parameters = defined({
      level: request.body.level,
      expectedEpoch: request.query.expectedEpoch,
    })
    const { level, epoch } = await node.mustServe().finalize(parameters, request.callOptions())
    return { featureLevel: level, epoch }
  })

  app.post(ACTIVATE_MACHINE_PATH, { schema: ACTIVATE_MACHINE }, async (request) => {
    const { timeoutMs } = request.callOptions()
    if (application === undefined) {
      throw invalid('name', 'a machine under application in /v1/status, and this member has none')
    }
    node.mustServe()
    mustBeEpoch(node, request.query.expectedEpoch)
    return { activeVersion: await application.activate(request.body, timeoutMs) }
  })
}

function nodesOf(member: MemberNode): Nodes {
  const nodes = member.nodes().map((node) => ({
    id: node.id,
    name: node.name,
    status: node.status,
    peerUrls: [...node.peerUrls],
    clientUrls: [...node.clientUrls],
    apiUrls: [...node.apiUrls],
    version: node.version,
  }))
  return { nodes }
}

function clusterOf(node: MemberNode): Cluster {
  const { clusterId, memberId, name, term, leader, revision, state } = node.status()
  if (clusterId === undefined || memberId === undefined) {
    const details = { reason: state }
    throw new RaftbaseError('NOT_READY', 'member does not know its cluster yet', { details })
  }
  return {
    clusterId,
    memberId,
    name,
    term,
    ...(leader === undefined ? {} : leaderFields(node, leader)),
    revision,
  }
}

/** An ID takes precedence, because a member's name may equal another member's ID. */
function findVoter(nodes: readonly NodeInfo[], target: string): NodeInfo {
  const found = nodes.find(({ id }) => id === target) ?? nodes.find(({ name }) => name === target)
  if (found === undefined || found.status === 'learner') {
    const voters = nodes.filter(({ status }) => status !== 'learner').map(({ name }) => name)
    throw invalid('target', `the id or the name of a voting member: ${voters.join(', ')}`)
  }
  return found
}

function leaderFields(node: MemberNode, leader: string) {
  const name = node.nodes().find(({ id }) => id === leader)?.name
  return name === undefined ? { leader } : { leader, leaderName: name }
}

function mustBeEpoch(node: MemberNode, expectedEpoch: number | undefined): void {
  const { membershipEpoch: epoch } = node.status()
  if (expectedEpoch === undefined || expectedEpoch === epoch) return
  throw new RaftbaseError(
    'MEMBERSHIP_CONFLICT',
    'the membership has changed since the expected epoch',
    {
      details: { expectedEpoch, epoch },
    },
  )
}

/** Returns a NOT_LEADER error that names the member to contact instead. */
export function notLeader(node: MemberNode, cause: unknown): RaftbaseError {
  const { leader } = node.status()
  const info = node.nodes().find(({ id }) => id === leader)
  const details = leader === undefined ? {} : leaderFields(node, leader)
  return new RaftbaseError('NOT_LEADER', 'only the leader does this', {
    details: { ...details, leaderApiUrls: info?.apiUrls ?? [] },
    cause,
  })
}
