// /cluster/members lists the members and, at the leader, changes them. Each call is idempotent, so
// it can be repeated after a lost response. It is refused if the membership epoch is not the one
// that the caller expects.

import type { FastifyRequest } from 'fastify'
import { type Static, Type } from 'typebox'
import { defined } from '../../../../../lib/defined.ts'
import { hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import type { MembershipRequest, NodeInfo } from '../../../store/node/types.ts'
import { parsePeerUrl } from '../../../config/address.ts'
import { mustBeAllowed } from '../auth-hooks.ts'
import { parseJsonBodies } from '../body.ts'
import { notLeader } from './cluster.ts'
import {
  AddMemberRequestSchema,
  MEMBER_ID,
  type Membership,
  PromoteRequestSchema,
  ReplaceRequestSchema,
  UpdateRequestSchema,
} from '../../../wire/rest-contract.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { CHANGE_PROBLEMS, CHANGE_QUERY, json, NO_QUERY } from './schemas.ts'
import { invalid } from '../validation.ts'

type MemberId = NodeInfo['id']

/** Without the pattern, the router would also match an empty id. */
const MEMBER_URL = '/cluster/members/:id(.+)'

const MEMBER_PARAMS = Type.Object({
  id: Type.Unsafe<MemberId>(
    Type.String({
      ...MEMBER_ID,
      'x-accepted': '16 hex digits; GET /cluster/members lists ids and names',
    }),
  ),
})

const LIST = {
  operationId: 'getMembers',
  summary: 'Get the voters, the learners and the membership epoch',
  querystring: NO_QUERY,
  response: { 200: json('Membership', 'The membership as known to this member.') },
}

const ADD = {
  operationId: 'addMember',
  summary: 'Add a learner (idempotent; leader only, like all membership changes)',
  querystring: CHANGE_QUERY,
  body: AddMemberRequestSchema,
  response: {
    200: json('Membership', 'The member was added or already existed. `id` is its id.'),
    ...CHANGE_PROBLEMS,
  },
}

const REMOVE = {
  operationId: 'removeMember',
  summary: 'Remove a member; its id is never used again',
  params: MEMBER_PARAMS,
  querystring: CHANGE_QUERY,
  response: {
    200: json('Membership', 'The member was removed or did not exist.'),
    ...CHANGE_PROBLEMS,
  },
}

const UPDATE = {
  operationId: 'updateMember',
  summary: 'Change the peer URLs of a member',
  params: MEMBER_PARAMS,
  querystring: CHANGE_QUERY,
  body: UpdateRequestSchema,
  response: {
    200: json('Membership', 'The other members now connect to the new URLs.'),
    ...CHANGE_PROBLEMS,
  },
}

const PROMOTE = {
  operationId: 'promoteMember',
  summary: 'Promote a learner that has caught up',
  params: MEMBER_PARAMS,
  querystring: CHANGE_QUERY,
  body: PromoteRequestSchema,
  response: { 200: json('Membership', 'The member is a voter.'), ...CHANGE_PROBLEMS },
}

const REPLACE = {
  operationId: 'replaceMember',
  summary: 'Replace a voter with a learner that has caught up, in one change',
  params: MEMBER_PARAMS,
  querystring: CHANGE_QUERY,
  body: ReplaceRequestSchema,
  response: { 200: json('Membership', 'Replaced.'), ...CHANGE_PROBLEMS },
}

export async function memberRoutes(app: TypedApp, services: Services): Promise<void> {
  parseJsonBodies(app, services)

  app.get('/cluster/members', { schema: LIST }, () => membership(services))

  app.post('/cluster/members', { schema: ADD }, (request) => {
    const { name, incarnation = 1 } = request.body
    const peerUrls = request.body.peerUrls.map(peerUrlOf)
    return change(services, request, { type: 'add', name, incarnation, peerUrls })
  })

  app.delete(MEMBER_URL, { schema: REMOVE }, (request) =>
    change(services, request, { type: 'remove', id: request.params.id }),
  )

  app.patch(MEMBER_URL, { schema: UPDATE }, (request) => {
    const peerUrls = request.body.peerUrls.map(peerUrlOf)
    return change(services, request, { type: 'update', id: request.params.id, peerUrls })
  })

  app.post(`${MEMBER_URL}/promote`, { schema: PROMOTE }, (request) => {
    const ids = [...new Set([request.params.id, ...(request.body.together ?? [])])] as MemberId[]
    return change(services, request, { type: 'promote', ids })
  })

  app.post(`${MEMBER_URL}/replace`, { schema: REPLACE }, (request) => {
    const promoted = request.body.by as MemberId
    return change(services, request, { type: 'replace', removed: request.params.id, promoted })
  })
}

function peerUrlOf(url: string): string {
  const parsed = parsePeerUrl(url)
  if (!parsed.ok) throw invalid('peerUrls', 'http://HOST:PORT or https://HOST:PORT')
  return parsed.value
}

async function change(
  services: Services,
  request: FastifyRequest<{ Querystring: Static<typeof CHANGE_QUERY> }>,
  asked: MembershipRequest,
): Promise<Membership> {
  const { node } = services
  const options = {
    ...request.callOptions(),
    ...defined({ expectedEpoch: request.query.expectedEpoch }),
    mustBeAllowed: () => mustBeAllowed(request),
  }
  try {
    const { epoch, id } = await node.mustServe().changeMembership(asked, options)
    return { ...membership(services), epoch, ...defined({ id }) }
  } catch (error) {
    if (hasCode(error, 'NOT_LEADER')) throw notLeader(node, error)
    if (hasCode(error, 'MEMBER_REMOVED')) {
      const details = {
        reason: 'removed',
        field: 'incarnation',
        accepted: 'one that was never used',
      }
      throw new RaftbaseError(
        'MEMBERSHIP_CONFLICT',
        'the id of a removed member cannot be reused',
        {
          details,
          cause: error,
        },
      )
    }
    throw error
  }
}

function membership({ node }: Services): Membership {
  const { membershipEpoch, members } = node.status()
  return {
    epoch: membershipEpoch,
    members: members.map((member) => ({
      ...member,
      peerUrls: [...member.peerUrls],
      clientUrls: [...member.clientUrls],
      apiUrls: [...member.apiUrls],
    })),
  }
}
