// /v1/kv lists the keys below a prefix, and /v1/watch streams their changes.

import { Buffer } from 'node:buffer'
import { Type } from 'typebox'
import { defined } from '../../../../../lib/defined.ts'
import { bodyOf } from '../../../net/budget/responses.ts'
import { SLICE_BYTES, slicesOfTexts } from '../../../net/budget/sliced-writer.ts'
import type { ListResult } from '../../../store/node/key-node.ts'
import { positiveInteger } from '../../../wire/rest-contract.ts'
import { entryBytes, entryJson } from '../key-json.ts'
import { KeyStreams } from '../key-streams.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { readWithinBudget } from '../read-within-budget.ts'
import { events, json, problems, query, READ_PARAMETERS } from './schemas.ts'
import { parsePositiveInteger } from '../target.ts'

const LIMIT_DEFAULT = 100
const LIMIT_MAX = 1_000

const PREFIX = Type.String({
  default: '',
  description: 'The key prefix. The default is all keys.',
})

const GET_KEYS = {
  operationId: 'getKeys',
  summary: 'List the keys below a prefix, with their values',
  querystring: query({
    prefix: PREFIX,
    after: Type.String({
      description: 'Return only keys after this one. Pass `next` from the previous page.',
    }),
    limit: Type.Integer({
      ...positiveInteger('The maximum number of keys to return.', LIMIT_MAX),
      default: LIMIT_DEFAULT,
    }),
    ...READ_PARAMETERS,
  }),
  response: {
    200: json('KeyList', 'A page of at most `limit` keys and 4 MiB.'),
    ...problems(410, 500),
  },
}

const WATCH_KEYS = {
  operationId: 'watchKeys',
  summary: 'Watch a prefix: each change is delivered once and in order, as a server-sent event',
  querystring: query({
    prefix: PREFIX,
    since: positiveInteger(
      'Send changes after this revision. The default is the current one. `Last-Event-ID` takes precedence.',
    ),
  }),
  response: {
    200: events(
      'KeyEntry',
      'A `put` event carries a KeyEntry, and a `delete` event carries the key and `modRevision`. A `compacted` event closes the stream: list the keys again. The event id is the revision, for use in `Last-Event-ID` or `since`.',
    ),
    ...problems(410),
  },
}

export async function prefixRoutes(app: TypedApp, services: Services): Promise<void> {
  const { node, timers, limits, budget } = services
  const streams = new KeyStreams({
    keys: node.keys,
    timers,
    budget,
    streamsMax: limits.keyStreamsMax,
  })
  app.addHook('preClose', async () => streams.close())

  app.get('/v1/kv', { schema: GET_KEYS, config: { isQueued: true } }, async (request, reply) => {
    const {
      prefix = '',
      consistency = 'linearizable',
      limit = LIMIT_DEFAULT,
      after,
    } = request.query
    const range = {
      prefix: Buffer.from(prefix),
      consistency,
      limit,
      ...defined({ revision: request.query.revision }),
      ...(after === undefined ? {} : { after: Buffer.from(after, 'base64url') }),
    }
    node.mustServe().requests.load.countRead(range.prefix, request.access.caller)
    const list = await readWithinBudget(request.scope, services, {
      read: () => node.keys.list(range, request.callOptions()),
      bytesOf: listBytes,
    })
    reply.type('application/json')
    const slices = slicesOfTexts(listJson(list))
    return listBytes(list) > SLICE_BYTES ? bodyOf(slices) : Buffer.concat([...slices])
  })

  app.get('/v1/watch', { schema: WATCH_KEYS, exposeHeadRoute: false }, (request, reply) => {
    // A browser that reconnects sends the id of the last event that it received.
    const last = String(request.headers['last-event-id'] ?? '')
    const since = last === '' ? request.query.since : parsePositiveInteger(last, 'since')
    const prefix = Buffer.from(request.query.prefix ?? '')
    const watched = { prefix, ...defined({ since }), caller: request.access.caller }
    const begin = streams.open(watched, request.scope.share?.user)
    begin(reply.hijack().raw)
  })
}

function listBytes({ kvs }: ListResult): number {
  return kvs.reduce((sum, kv) => sum + entryBytes(kv), 0)
}

/** Yields the JSON of a KeyList. */
function* listJson({ revision, kvs, more }: ListResult): Generator<string, void> {
  yield `{"revision":${revision},"keys":[`
  for (const [i, kv] of kvs.entries()) {
    if (i > 0) yield ','
    yield* entryJson(kv)
  }
  const last = more ? kvs.at(-1) : undefined
  yield last === undefined ? ']}' : `],"next":"${Buffer.from(last.key).toString('base64url')}"}`
}
