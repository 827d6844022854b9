// /v1/kv/{key} reads and writes values as raw bytes. The key is the rest of the path,
// percent-decoded.

import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { defined } from '../../../../../lib/defined.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { bodyOf } from '../../../net/budget/responses.ts'
import { SLICE_BYTES, slicesOf } from '../../../net/budget/sliced-writer.ts'
import { conditionFailed, type KeyCondition } from '../../../store/node/key-node.ts'
import type { KeyValue } from '../../../store/node/types.ts'
import { parseBodies, receiveBody } from '../body.ts'
import type { DeleteResult, PutResult } from '../../../wire/rest-contract.ts'
import { afterFirstLevel, EXPIRY_HEADERS, expiryHeaders, ttlSeconds } from '../expiry.ts'
import { REST_LIMITS } from '../limits.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { readWithinBudget } from '../read-within-budget.ts'
import { BINARY, content, json, problems, query, READ_PARAMETERS, timeout } from './schemas.ts'
import { KV_PREFIX, percentDecode } from '../target.ts'

const ETAG_DIGITS = 16

/** Ignoring one of these headers would perform a write that the client wanted to prevent. */
export const REFUSED_WRITE_HEADERS = [
  'if-modified-since',
  'if-unmodified-since',
  'content-range',
] as const

export const KEY_PARAMS = Type.Object({
  '*': Type.String({
    description: `The rest of the path, slashes included, percent-decoded to 1 to ${REST_LIMITS.keyBytesMax} bytes.`,
  }),
})

const GET_KEY = {
  operationId: 'getKey',
  summary: 'Read a value',
  params: KEY_PARAMS,
  querystring: query(READ_PARAMETERS),
  response: {
    200: {
      ...content('application/octet-stream', BINARY, 'The value as it was put.'),
      headers: {
        ETag: Type.String({
          description:
            'The entity tag of this version of the value. It is the same on every member.',
        }),
        'Raftbase-Revision': Type.Integer({
          description: 'The revision of the store at the time of the read.',
        }),
        'Raftbase-Create-Revision': Type.Integer({
          description: 'The revision at which the key was created.',
        }),
        'Raftbase-Mod-Revision': Type.Integer({
          description: 'The revision at which the value was written.',
        }),
        'Raftbase-Version': Type.Integer({ description: 'Puts since the key was created.' }),
        'Raftbase-Lease': Type.String({
          description: 'Id of the lease of the key, in hex; absent without one.',
        }),
        ...EXPIRY_HEADERS,
      },
    },
    304: Type.Null({ description: 'The value still has a tag that If-None-Match names.' }),
    ...problems(404, 410, 413, 500),
  },
}

const PUT_KEY = {
  operationId: 'putKey',
  summary: 'Write the request body as the value, regardless of its content type',
  params: KEY_PARAMS,
  querystring: query({
    ttlSeconds: ttlSeconds(
      'The key expires after this many seconds. A put without it clears the deadline.',
    ),
    timeout,
  }),
  consumes: ['*/*'],
  response: {
    200: json('PutResult', 'The write is committed: a majority has fsynced it.'),
    ...problems(409, 412, 413, 500, 507),
  },
}

const DELETE_KEY = {
  operationId: 'deleteKey',
  summary: 'Delete a key',
  params: KEY_PARAMS,
  querystring: query({ timeout }),
  response: {
    200: json('DeleteResult', 'The key was deleted or did not exist.'),
    ...problems(412, 413, 500, 507),
  },
}

/** Key and value share one size limit, so the body parser decodes both. */
interface Put {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export async function keyRoutes(app: TypedApp, services: Services): Promise<void> {
  const { node, limits, openRequests, gate } = services
  const url = `${KV_PREFIX}*`
  const config = { isQueued: true }

  parseBodies(app, async (request): Promise<Put> => {
    const key = keyOf(request, limits.keyBytesMax)
    const limitBytes = limits.requestBytesMax
    const bodyBytesMax = limitBytes - key.length
    const value = await receiveBody(gate, {
      scope: request.scope,
      openRequests,
      limitBytes,
      bodyBytesMax,
    })
    return { key, value }
  })

  app.get(url, { schema: GET_KEY, config }, async (request, reply) => {
    const read = {
      key: keyOf(request, limits.keyBytesMax),
      consistency: request.query.consistency ?? 'linearizable',
      ...defined({ revision: request.query.revision }),
    }
    node.mustServe().requests.load.countRead(read.key, request.access.caller)
    const { kv, revision } = await readWithinBudget(request.scope, services, {
      read: () => node.mustServe().get(read, request.callOptions()),
      bytesOf: (result) => result.kv?.value.length ?? 0,
    })
    reply.header('raftbase-revision', String(revision))
    if (kv === undefined) {
      throw new RaftbaseError('NOT_FOUND', 'key does not exist', { details: { revision } })
    }
    const headers = valueHeaders(kv)
    reply.headers(headers)
    if (kv.deadlineMs !== undefined) reply.headers(expiryHeaders(kv.deadlineMs, node.mustServe()))
    if (matchesTag(request.headers['if-none-match'], headers.etag)) {
      reply.code(304)
      // Fastify gives every HEAD response a length, which must be that of the value.
      if (request.method === 'GET') return reply.send()
    }
    // The value is copied, because a view would keep a whole slab of the store alive.
    const value = Buffer.from(kv.value)
    if (value.length <= SLICE_BYTES || request.method === 'HEAD') return value
    reply.header('content-length', value.length)
    return bodyOf(slicesOf(value))
  })

  app.put(url, { schema: PUT_KEY, config }, async (request): Promise<PutResult> => {
    refuseConditions(request)
    const put = { ...(request.body as Put), ttlMs: 1000 * (request.query.ttlSeconds ?? 0) }
    if (put.ttlMs !== 0) await afterFirstLevel(node)
    const condition = hasCondition(request)
      ? await conditionOf(request, put.key, services)
      : undefined
    const { revision, version, createRevision } = await (condition === undefined
      ? node.mustServe().put(put, request.callOptions())
      : node.keys.putIf({ ...put, condition }, request.callOptions()))
    return { revision, version, createRevision }
  })

  app.delete(url, { schema: DELETE_KEY, config }, async (request): Promise<DeleteResult> => {
    const key = keyOf(request, limits.keyBytesMax)
    refuseConditions(request)
    if ('if-none-match' in request.headers) throw notAccepted('if-none-match', 'If-Match')
    const condition = await conditionOf(request, key, services)
    const { deleted, revision } = await (condition === undefined
      ? node.mustServe().delete({ key }, request.callOptions())
      : node.keys.deleteIf({ key, condition }, request.callOptions()))
    return { deleted, revision }
  })
}

function valueHeaders(kv: KeyValue) {
  return {
    'content-type': 'application/octet-stream',
    etag: etagOf(kv),
    'raftbase-create-revision': String(kv.createRevision),
    'raftbase-mod-revision': String(kv.modRevision),
    'raftbase-version': String(kv.version),
    ...(kv.lease === '' ? {} : { 'raftbase-lease': kv.lease }),
  }
}

/**
 * The revision alone cannot be the tag: after a restore, the cluster continues from an earlier
 * revision and reuses revisions that clients have seen with other values. If one file is restored
 * twice, only the value itself distinguishes the two clusters.
 */
function etagOf({ modRevision, value }: KeyValue): string {
  return `"${modRevision}-${hash('sha256', value, 'hex').slice(0, ETAG_DIGITS)}"`
}

/**
 * Returns the key's bytes. Throws INVALID_ARGUMENT if it is empty or malformed, and
 * REQUEST_TOO_LARGE if it is too long.
 */
export function keyOf({ params }: FastifyRequest, limitBytes: number): Uint8Array {
  const key = percentDecode((params as { '*': string })['*'], 'key')
  if (key.length === 0) {
    throw new RaftbaseError('INVALID_ARGUMENT', 'key is empty', {
      details: { field: 'key', accepted: `1 to ${limitBytes} bytes` },
    })
  }
  if (key.length > limitBytes) {
    throw new RaftbaseError('REQUEST_TOO_LARGE', 'key exceeds the limit', {
      details: { field: 'key', limitBytes },
    })
  }
  return key
}

function hasCondition({ headers }: FastifyRequest): boolean {
  return headers['if-match'] !== undefined || headers['if-none-match'] !== undefined
}

/**
 * Returns the condition for `If-Match` or `If-None-Match: *`. Throws CONDITION_FAILED if the key's
 * value matches none of the tags. The write itself then checks that the key is still unchanged.
 */
async function conditionOf(
  request: FastifyRequest,
  key: Uint8Array,
  { node }: Services,
): Promise<KeyCondition | undefined> {
  const { 'if-match': match, 'if-none-match': noneMatch } = request.headers
  if (noneMatch !== undefined) {
    if (noneMatch.trim() === '*' && match === undefined) return { type: 'absent' }
    throw notAccepted('if-none-match', '*, without If-Match beside it')
  }
  if (match === undefined) return undefined
  if (match.trim() === '*') return { type: 'present' }
  const read = { key, consistency: 'linearizable' } as const
  const { kv, revision } = await node.mustServe().get(read, request.callOptions())
  const tags = match.split(',').map((tag) => tag.trim())
  if (kv === undefined || !tags.includes(etagOf(kv))) throw conditionFailed(revision)
  return { type: 'unchanged', modRevision: kv.modRevision }
}

function notAccepted(field: string, accepted: string): RaftbaseError {
  return new RaftbaseError('INVALID_ARGUMENT', 'the write does not support this condition', {
    details: { field, accepted },
  })
}

function refuseConditions(request: FastifyRequest): void {
  for (const field of REFUSED_WRITE_HEADERS) {
    if (request.headers[field] === undefined) continue
    throw notAccepted(field, 'If-Match, or If-None-Match: *')
  }
}

/** True if `If-None-Match` names the tag, by weak comparison (RFC 9110 §13.1.2). */
function matchesTag(header: string | undefined, etag: string): boolean {
  if (header === undefined) return false
  return header.split(',').some((item) => {
    const tag = item.trim()
    return tag === '*' || tag === etag || tag === `W/${etag}`
  })
}
