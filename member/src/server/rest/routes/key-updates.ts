// /v1/touch/{key} moves a key's deadline, and /v1/increment/{key} adds to a counter. The operation
// comes before the key in the path, because any suffix could be part of a key.

import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { parseBodies, receiveBody } from '../body.ts'
import type { Expiry, IncrementResult } from '../../../wire/rest-contract.ts'
import { afterFirstLevel, expiryOf, ttlSeconds } from '../expiry.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { invalidArgument } from '../target.ts'
import { KEY_PARAMS, keyOf, REFUSED_WRITE_HEADERS } from './kv.ts'
import { json, problems, query, timeout } from './schemas.ts'

const CONDITION_HEADERS = ['if-match', 'if-none-match', ...REFUSED_WRITE_HEADERS]

const TOUCH_KEY = {
  operationId: 'touchKey',
  summary: 'Give a key a new time to live, without rewriting its value',
  params: KEY_PARAMS,
  querystring: Type.Object(
    {
      ttlSeconds: ttlSeconds('The key expires this many seconds from now.'),
      timeout: Type.Optional(timeout),
    },
    { additionalProperties: false },
  ),
  response: {
    200: json('Expiry', 'The new deadline is committed.'),
    ...problems(404, 409, 413, 500),
  },
}

const INCREMENT_KEY = {
  operationId: 'incrementKey',
  summary: 'Add to a counter atomically, which needs permission to read the key too',
  params: KEY_PARAMS,
  querystring: query({
    by: Type.Integer({
      minimum: Number.MIN_SAFE_INTEGER,
      maximum: Number.MAX_SAFE_INTEGER,
      default: 1,
      description: 'The number to add, which may be negative.',
      'x-accepted': `an integer from ${Number.MIN_SAFE_INTEGER} to ${Number.MAX_SAFE_INTEGER}`,
    }),
    ttlSeconds: ttlSeconds(
      'If the counter has no deadline or lease yet, it expires after this many seconds.',
    ),
    timeout,
  }),
  response: {
    200: json('IncrementResult', 'The increment is committed.'),
    ...problems(409, 413, 500, 507),
  },
}

export async function keyUpdateRoutes(app: TypedApp, services: Services): Promise<void> {
  const { node, limits, openRequests, gate } = services
  const config = { isQueued: true }

  // Ignoring a body such as {"by":5} would write a wrong count.
  parseBodies(app, async ({ scope }) => {
    const limitBytes = limits.jsonBytesMax
    const body = await receiveBody(gate, {
      scope,
      openRequests,
      limitBytes,
      bodyBytesMax: limitBytes,
    })
    if (body.length === 0) return body
    const details = { field: 'body', accepted: 'no body, with the parameters in the query' }
    throw invalidArgument('the request does not take a body', details)
  })

  app.post('/v1/touch/*', { schema: TOUCH_KEY, config }, async (request): Promise<Expiry> => {
    const key = keyOf(request, limits.keyBytesMax)
    refuseConditions(request)
    await afterFirstLevel(node)
    const touch = { key, ttlMs: 1000 * request.query.ttlSeconds }
    const { revision, deadlineMs, timeMs } = await node.keys.touch(touch, request.callOptions())
    if (deadlineMs !== 0) return expiryOf(deadlineMs, timeMs)
    throw new RaftbaseError('NOT_FOUND', 'key does not exist', { details: { revision } })
  })

  const route = { schema: INCREMENT_KEY, config }
  app.post('/v1/increment/*', route, async (request): Promise<IncrementResult> => {
    const key = keyOf(request, limits.keyBytesMax)
    refuseConditions(request)
    await afterFirstLevel(node)
    const { by = 1, ttlSeconds: seconds = 0 } = request.query
    const { value, revision, deadlineMs, timeMs } = await node.keys.increment(
      { key, by, ttlMs: 1000 * seconds },
      request.callOptions(),
    )
    return { value, revision, ...(deadlineMs === 0 ? {} : expiryOf(deadlineMs, timeMs)) }
  })
}

function refuseConditions({ headers }: FastifyRequest): void {
  const field = CONDITION_HEADERS.find((name) => headers[name] !== undefined)
  if (field === undefined) return
  const details = { field, accepted: 'no condition; use PUT /v1/kv/{key} for a conditional write' }
  throw invalidArgument('the write does not support this condition', details)
}
