// /v1/kv and /v1/watch: the keys below a prefix, as they are and as they change.

import { Buffer } from 'node:buffer'
import type { KeyList } from './contract.ts'
import { type Answer, jsonAnswer } from './errors.ts'
import { entryJson } from './key-json.ts'
import type { Call, StreamedAnswer } from './route.ts'
import { consistencyOf, malformed, parsePositiveInteger } from './target.ts'

const LIMIT_DEFAULT = 100
const LIMIT_MAX = 1_000

export async function getKeys(call: Call): Promise<Answer> {
  const { query, services } = call
  const [limit, revision, after] = ['limit', 'revision', 'after'].map((name) => query.get(name))
  const request = {
    prefix: prefixOf(call),
    consistency: consistencyOf(query),
    limit: limit === undefined ? LIMIT_DEFAULT : parseLimit(limit),
    ...(revision === undefined ? {} : { revision: parsePositiveInteger(revision, 'revision') }),
    ...(after === undefined ? {} : { after: Buffer.from(after, 'base64url') }),
  }
  const { revision: read, kvs, more } = await services.node.keys.list(request, call.options())
  const last = more ? kvs.at(-1) : undefined
  const next = last === undefined ? {} : { next: Buffer.from(last.key).toString('base64url') }
  return jsonAnswer({ revision: read, keys: kvs.map(entryJson), ...next } satisfies KeyList)
}

/** A browser that comes back says where it was. */
export function watchKeys(call: Call): StreamedAnswer {
  const { query, headers, services, access } = call
  const last = headers['last-event-id']
  const since = typeof last === 'string' && last !== '' ? last : query.get('since')
  const from = since === undefined ? {} : { since: parsePositiveInteger(since, 'since') }
  return {
    stream: services.keyStreams.open({ prefix: prefixOf(call), ...from, caller: access.caller }),
  }
}

function prefixOf({ query }: Call): Uint8Array {
  return Buffer.from(query.get('prefix') ?? '')
}

function parseLimit(text: string): number {
  const limit = parsePositiveInteger(text, 'limit')
  if (limit > LIMIT_MAX) throw malformed('limit', `an integer from 1 to ${LIMIT_MAX}`)
  return limit
}
